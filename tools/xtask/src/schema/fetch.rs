//! Download of upstream's Go modules.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, bail};

use super::definitions::{self, Definitions};

/// The Go modules that define the types, with the prefix of their names in OpenAPI.
const MODULES: [(&str, &str); 4] = [
    ("api", "io.k8s.api"),
    ("apimachinery", "io.k8s.apimachinery"),
    ("apiextensions-apiserver", "io.k8s.apiextensions-apiserver"),
    ("kube-aggregator", "io.k8s.kube-aggregator"),
];

/// A Go module's directory, and the prefix of its types' definition names.
pub struct Module {
    pub root: PathBuf,
    pub prefix: &'static str,
}

pub fn definitions(release: &str) -> anyhow::Result<Definitions> {
    definitions::read(&download("kubernetes", release)?.join("api/openapi-spec/swagger.json"))
}

pub fn modules(release: &str) -> anyhow::Result<Vec<Module>> {
    let version = release.replacen("v1.", "v0.", 1);
    MODULES
        .into_iter()
        .map(|(name, prefix)| Ok(Module { root: download(name, &version)?, prefix }))
        .collect()
}

/// The directory of a module of `k8s.io` in Go's cache.
fn download(name: &str, version: &str) -> anyhow::Result<PathBuf> {
    let module = format!("k8s.io/{name}@{version}");
    // Outside any module, so that no go.sum changes.
    let dir = tempfile::tempdir()?;
    output(Command::new("go").args(["mod", "download", &module]).current_dir(&dir))?;
    let cache = output(Command::new("go").args(["env", "GOMODCACHE"]))?;
    Ok(PathBuf::from(cache.trim()).join(module))
}

fn output(command: &mut Command) -> anyhow::Result<String> {
    let output = command.output().with_context(|| format!("cannot run {command:?}"))?;
    if !output.status.success() {
        bail!("{command:?} failed: {}", String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(String::from_utf8(output.stdout)?)
}
