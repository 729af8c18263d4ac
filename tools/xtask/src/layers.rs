//! Check of the allowed dependencies between the workspace's crates.
//!
//! Only dependencies of the product are checked; a crate's tests may use any crate.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use anyhow::{Context, bail};
use serde::Deserialize;

/// Each crate with the workspace crates that it may use. `ARCHITECTURE.md` gives the reasons.
const MAY_USE: &[(&str, &[&str])] = &[
    ("textfile", &[]),
    ("api", &[]),
    ("cel", &["api"]),
    ("store-proto", &[]),
    ("base2histogram", &[]),
    ("display-more", &[]),
    ("rust-criu", &[]),
    ("zstd", &[]),
    ("store", &["certs", "http-server", "store-proto", "textfile"]),
    ("certs", &["textfile"]),
    ("http-server", &["certs"]),
    ("certs-tool", &["certs", "http-server", "store-proto", "textfile"]),
    ("network", &[]),
    ("client", &["api", "certs", "textfile"]),
    ("apiserver", &["api", "cel", "certs", "http-server", "store", "textfile"]),
    ("dns", &["certs", "client", "http-server", "textfile"]),
    ("pod-network", &["certs", "client", "network", "store", "textfile"]),
    ("controller-manager", &["api", "cel", "certs", "client"]),
    ("scheduler", &["api", "cel", "client"]),
    ("kubelet-lite", &["api", "certs", "client", "http-server", "network", "textfile"]),
    ("proxy", &["api", "certs", "client", "http-server", "network"]),
    ("ctl", &["certs", "store-proto", "textfile"]),
    ("lifecycle", &["api", "certs", "client", "store", "textfile"]),
    (
        "coracle",
        &[
            "api",
            "apiserver",
            "certs",
            "certs-tool",
            "client",
            "controller-manager",
            "ctl",
            "dns",
            "http-server",
            "kubelet-lite",
            "lifecycle",
            "network",
            "pod-network",
            "proxy",
            "scheduler",
            "store",
            "textfile",
        ],
    ),
    ("tests", &[]),
    ("bench", &["certs", "store", "store-proto"]),
    ("robustness", &["certs", "store", "store-proto"]),
    ("xtask", &[]),
];

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
}

#[derive(Default, Deserialize)]
struct Package {
    name: String,
    dependencies: Vec<Dependency>,
    manifest_path: String,
    targets: Vec<Target>,
}

#[derive(Deserialize)]
struct Target {
    kind: Vec<String>,
}

#[derive(Deserialize)]
struct Dependency {
    name: String,
    /// `dev` or `build`; `None` for a normal dependency.
    kind: Option<String>,
    path: Option<String>,
}

pub fn run() -> anyhow::Result<()> {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--format-version", "1", "--no-deps"])
        .output()
        .context("cannot run cargo metadata")?;
    if !output.status.success() {
        bail!("cargo metadata failed: {}", String::from_utf8_lossy(&output.stderr));
    }
    let metadata: Metadata = serde_json::from_slice(&output.stdout)?;
    let mut faults = faults(&metadata);
    faults.extend(further_programs(&metadata));
    if !faults.is_empty() {
        bail!("the workspace breaks its own layers:\n  {}", faults.join("\n  "));
    }
    println!("layers hold: {} crates", metadata.packages.len());
    Ok(())
}

/// Packages that would make `cargo install --git URL` ask which program is meant.
fn further_programs(metadata: &Metadata) -> impl Iterator<Item = String> {
    metadata
        .packages
        .iter()
        .filter(|package| {
            package.name != "coracle" && !package.manifest_path.contains("/.package/")
        })
        .filter(|package| package.targets.iter().any(|target| target.kind == ["bin"]))
        .map(|package| format!("{} has a binary: make it an example (docs/adr/0026)", package.name))
}

fn faults(metadata: &Metadata) -> Vec<String> {
    let rules: BTreeMap<&str, BTreeSet<&str>> =
        MAY_USE.iter().map(|(name, uses)| (*name, uses.iter().copied().collect())).collect();
    let mut faults = Vec::new();
    for package in &metadata.packages {
        let Some(allowed) = rules.get(package.name.as_str()) else {
            faults.push(format!("{} has no row in tools/xtask/src/layers.rs", package.name));
            continue;
        };
        let used = package
            .dependencies
            .iter()
            .filter(|dependency| dependency.path.is_some() && dependency.kind.is_none());
        for dependency in used {
            if !allowed.contains(dependency.name.as_str()) {
                faults.push(format!("{} must not use {}", package.name, dependency.name));
            }
        }
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;

    fn package(name: &str, dependency: &str, kind: Option<&str>) -> Metadata {
        let dependency = Dependency {
            name: dependency.to_owned(),
            kind: kind.map(str::to_owned),
            path: Some(String::new()),
        };
        let packages = vec![Package {
            name: name.to_owned(),
            dependencies: vec![dependency],
            ..Package::default()
        }];
        Metadata { packages }
    }

    #[test]
    fn a_component_may_not_use_another() {
        assert_eq!(faults(&package("scheduler", "client", None)), [""; 0]);
        let fault = faults(&package("scheduler", "controller-manager", None));
        assert_eq!(fault, ["scheduler must not use controller-manager"]);
        assert_eq!(faults(&package("scheduler", "apiserver", Some("dev"))), [""; 0]);
        assert_eq!(faults(&package("api", "store", None)), ["api must not use store"]);
        assert_eq!(faults(&package("newcomer", "api", None)).len(), 1);
    }
}
