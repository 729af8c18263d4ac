//! `kind load` and `kind export logs`, as `coracle image import` and `coracle bundle`.

use std::path::Path;

use anyhow::{Context, ensure};
use local::process::{coracle, output, own_binary};

use super::arguments::Loading;
use super::command::Call;

/// The engine that `load docker-image` reads.
pub(super) fn engine() -> &'static str {
    let provider = std::env::var_os("KIND_EXPERIMENTAL_PROVIDER");
    if provider.is_some_and(|provider| provider == "podman") { "podman" } else { "docker" }
}

pub(super) fn load_archives(call: &Call, archives: &Loading) -> anyhow::Result<()> {
    // `image import` would take the name of a missing file for that of an image.
    for archive in &archives.sources {
        std::fs::metadata(archive).with_context(|| format!("cannot read {archive}"))?;
    }
    load(call, archives, &[])
}

/// `flags` are further ones of `coracle image import`.
pub(super) fn load(call: &Call, loading: &Loading, flags: &[&str]) -> anyhow::Result<()> {
    let name = loading.name.get();
    call.require(name)?;
    let known = call.nodes(&[name.to_owned()])?;
    for node in &loading.nodes {
        ensure!(
            known.contains(node),
            "unknown node: {node:?}; the cluster has {}",
            known.join(", ")
        );
    }
    if !loading.nodes.is_empty() && !known.iter().all(|node| loading.nodes.contains(node)) {
        eprintln!("warning: all nodes get the images, whatever --nodes says: they share one store");
    }
    let mut import = coracle(&own_binary(), &["image", "import", "--cluster", name]);
    // An archive may be /dev/stdin.
    import.args(flags).arg("--").args(&loading.sources).stdin(std::process::Stdio::inherit());
    call.say(&output(&mut import).context("failed to load image")?);
    Ok(())
}

pub(super) fn export_logs(call: &Call, name: &str, directory: Option<&Path>) -> anyhow::Result<()> {
    let cluster = call.require(name)?;
    let directory = match directory {
        Some(directory) => directory.to_owned(),
        None => tempfile::tempdir().context("cannot create a temporary directory")?.keep(),
    };
    operate::inspect::bundle::write_directory(&cluster.local, &directory)?;
    call.say(&format!("Exporting logs for cluster {name:?} to:"));
    println!("{}", directory.display());
    Ok(())
}
