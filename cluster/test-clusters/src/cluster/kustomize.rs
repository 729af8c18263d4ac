//! Manifests of a test cluster, whose directories may be kustomizations.

use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, bail, ensure};
use objects::fields::items;
use serde_json::Value;
use settings::manifests::{self, Manifest, kustomization};

/// Fields that change no object. `configurations` only steers the others.
const PLAIN_FIELDS: [&str; 4] = ["apiVersion", "kind", "resources", "configurations"];
const BUILDERS: [[&str; 2]; 2] = [["kustomize", "build"], ["kubectl", "kustomize"]];
/// Kustomizations can form a circle.
const MAX_DEPTH: usize = 16;

/// As [`manifests::read`].
pub fn read(paths: &[PathBuf]) -> anyhow::Result<Vec<Manifest>> {
    if paths.iter().all(|path| kustomization(path).is_none()) {
        return Ok(manifests::read(paths)?);
    }
    let mut all = Vec::new();
    for path in paths {
        all.extend(read_below(path, 0)?);
    }
    manifests::sort(&mut all);
    Ok(all)
}

/// A kustomization that only lists files needs no other program.
fn read_below(path: &Path, depth: usize) -> anyhow::Result<Vec<Manifest>> {
    let Some(file) = kustomization(path) else { return Ok(manifests::read(&[path.to_owned()])?) };
    ensure!(depth < MAX_DEPTH, "{} is more than {MAX_DEPTH} kustomizations deep", path.display());
    let document = crate::rules::read(&file)?;
    let is_plain = |(name, value): (&String, &Value)| {
        PLAIN_FIELDS.contains(&name.as_str())
            || value.is_null()
            || value.as_array().is_some_and(Vec::is_empty)
    };
    let resources = items(&document, "resources")
        .iter()
        .map(|name| Some(path.join(name.as_str()?)).filter(|it| it.exists()));
    match resources.collect::<Option<Vec<_>>>() {
        Some(resources)
            if document.as_object().is_some_and(|fields| fields.iter().all(is_plain)) =>
        {
            let read: anyhow::Result<Vec<_>> =
                resources.iter().map(|one| read_below(one, depth + 1)).collect();
            Ok(read?.concat())
        }
        Some(_) | None => build(path),
    }
}

fn build(directory: &Path) -> anyhow::Result<Vec<Manifest>> {
    let shown = directory.display();
    for [program, verb] in BUILDERS {
        // An absolute path cannot pass for a flag.
        let built = match Command::new(program)
            .arg(verb)
            .arg(std::path::absolute(directory)?)
            .stdin(Stdio::null())
            .output()
        {
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            built => built.with_context(|| format!("cannot run {program}"))?,
        };
        ensure!(
            built.status.success(),
            "`{program} {verb} {shown}` has failed: {}",
            String::from_utf8_lossy(&built.stderr).trim()
        );
        let mut file = tempfile::NamedTempFile::new()
            .context("cannot create a temporary file; check TMPDIR")?;
        file.write_all(&built.stdout)?;
        let all = manifests::read(&[file.path().to_owned()])
            .with_context(|| format!("in the output of {shown}"))?;
        return Ok(all
            .into_iter()
            .map(|one| Manifest { file: directory.to_owned(), ..one })
            .collect());
    }
    bail!(
        "the kustomization {shown} does more than list files; put kustomize or kubectl into PATH to build it"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_listed_files_are_read_and_a_circle_ends() {
        let root = tempfile::tempdir().expect("a directory");
        let write =
            |name: &str, text: &str| std::fs::write(root.path().join(name), text).expect("written");
        write("a.yaml", "{apiVersion: v1, kind: Secret, metadata: {name: a}}");
        write("kustomizeconfig.yaml", "nameReference: []");
        write(
            manifests::KUSTOMIZATIONS[0],
            "resources: [a.yaml]\npatches:\nconfigurations: [kustomizeconfig.yaml]",
        );
        assert_eq!(read(&[root.path().to_owned()]).expect("read").len(), 1);
        write(manifests::KUSTOMIZATIONS[0], "resources: [.]");
        assert!(
            read(&[root.path().to_owned()]).is_err_and(|error| error.to_string().contains("deep"))
        );
    }
}
