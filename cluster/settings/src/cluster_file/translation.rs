//! The flags that a file stands for.

use std::io::IsTerminal;
use std::path::Path;

use clap::FromArgMatches;
use findings::Refusals;
use local::exit::Usage;
use objects::fields::text;
use serde_json::Value;

use super::flags::{Flags, Target};
use super::{kind, native};
use crate::cluster::options::Options;
use crate::documents::decode_all;

const STANDARD_INPUT: &str = "-";

#[derive(Debug, Default)]
pub struct Translation {
    /// Name of the cluster, if the file has one. It is not among the flags.
    pub name: Option<String>,
    /// Flags of `coracle up`, each one word (`--nodes=3`), with absolute paths.
    pub flags: Vec<String>,
    /// Settings that have no effect here, for the caller to print after `warning: `.
    pub warnings: Vec<String>,
}

/// Reads a file of either kind; `-` is standard input. The error lists all mistakes.
pub fn read(path: &Path) -> Result<Translation, Usage> {
    translate(&source(path)?, path, Flags::new(Target::Up))
}

/// The text of a file; `-` is standard input.
pub fn source(path: &Path) -> Result<String, Usage> {
    let read = if path != Path::new(STANDARD_INPUT) {
        base::textfile::read(path)
    } else if std::io::stdin().is_terminal() {
        return Err(Usage(
            "--config - reads standard input, which is a terminal; pipe the file into it"
                .to_owned(),
        ));
    } else {
        base::textfile::read_from(std::io::stdin(), label(path))
    };
    read.map_err(|error| Usage(base::error::chain(&error)))
}

fn label(path: &Path) -> String {
    if path == Path::new(STANDARD_INPUT) {
        "standard input".to_owned()
    } else {
        path.display().to_string()
    }
}

/// True unless the text is kubeadm's, or is no YAML.
pub fn is_cluster_file(source: &str) -> bool {
    let first = decode_all(source).ok().and_then(|all| all.into_iter().next());
    first.is_some_and(|first| !is_kubeadms(&first.object))
}

fn is_kubeadms(document: &Value) -> bool {
    text(document, "kind").ends_with("Configuration")
        || text(document, "apiVersion").starts_with("kubeadm.")
}

pub(super) fn translate(source: &str, path: &Path, mut flags: Flags) -> Result<Translation, Usage> {
    let refused = |refusals: Refusals| Usage(format!("{}: {refusals}", label(path)));
    let document = only_document(source, &mut flags).map_err(refused)?;
    let is_kinds = text(&document, "apiVersion").starts_with("kind.");
    // kind takes paths from the working directory, and its users' files rely on that.
    let directory = if is_kinds { Path::new(".") } else { base::file::parent(path) };
    let directory =
        std::path::absolute(directory).map_err(|error| refused(Refusals::of("", error)))?;
    flags.set_directory(directory);
    let version = if is_kinds { kind::API_VERSION } else { native::API_VERSION };
    for (field, expected) in [("apiVersion", version), ("kind", "Cluster")] {
        if text(&document, field) != expected {
            flags.findings.refuse(field, format!("write `{field}: {expected}`"));
        }
    }
    let name = name(&document["name"], &mut flags);
    match is_kinds {
        true => kind::translate(&document, &mut flags),
        false => native::translate(&document, &mut flags),
    }
    if ["runtime", "container-runtime-endpoint"].iter().all(|name| flags.value(name).is_none()) {
        flags.add("runtime", "runtime", "containers");
    }
    let (flags, verdict) = flags.finish();
    let warnings = verdict.map_err(refused)?;
    Ok(Translation {
        name,
        flags: flags.into_iter().map(|(_, word)| word).collect(),
        warnings: warnings.iter().map(|text| format!("{}: {text}", label(path))).collect(),
    })
}

fn only_document(source: &str, flags: &mut Flags) -> Result<Value, Refusals> {
    let all = decode_all(source).map_err(|error| Refusals::of("", error))?;
    let version = native::API_VERSION;
    let fault = match &all[..] {
        [] => format!("it is empty; begin it with `apiVersion: {version}` and `kind: Cluster`"),
        [first, ..] if is_kubeadms(&first.object) => format!(
            "a Cluster is expected, not a {}; kubeadm's files are for `coracle init --config`, and a kubelet's for --kubelet-config",
            text(&first.object, "kind")
        ),
        [only] if only.object.is_object() => {
            for field in &only.duplicate_fields {
                flags.findings.refuse(field, "it is given twice; keep one");
            }
            return Ok(only.object.clone());
        }
        [_] => format!("a map is expected that begins with `apiVersion: {version}`"),
        _ => "it has several documents; keep the Cluster, and give manifests to --apply".to_owned(),
    };
    Err(Refusals::of("", fault))
}

fn name(value: &Value, flags: &mut Flags) -> Option<String> {
    let name = flags.scalar("name", value).filter(|name| !name.is_empty())?;
    flags.findings.check("name", local::choice::parse_name(&name))
}

/// Makes the checks of a start that need no cluster, and prints the command that the file stands for.
pub fn validate(source: &str, path: &Path) -> anyhow::Result<()> {
    let Translation { name, flags, warnings } = translate(source, path, Flags::new(Target::Up))?;
    for warning in warnings {
        eprintln!("warning: {warning}");
    }
    check(&flags).map_err(|error| Usage(format!("{}: {error:#}", label(path))))?;
    let words = name.map(|name| format!("--cluster={name}")).into_iter().chain(flags);
    let words: Vec<String> = words.map(|word| local::quote(&word)).collect();
    println!("ok\ncoracle up {}", words.join(" "));
    Ok(())
}

pub(super) fn check(flags: &[String]) -> anyhow::Result<()> {
    let parsed = Target::Up.command().try_get_matches_from(flags);
    let mut options =
        parsed.and_then(|matches| Options::from_arg_matches(&matches)).map_err(|error| {
            let message = error.to_string();
            Usage(
                message
                    .trim_start_matches("error: ")
                    .split("\n\n")
                    .next()
                    .unwrap_or_default()
                    .to_owned(),
            )
        })?;
    options.harden()?;
    options.check()?;
    options.parts.scheduler()?;
    options.preload.manifests()?;
    Ok(())
}
