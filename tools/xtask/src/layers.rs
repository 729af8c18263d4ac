//! Check of the dependencies between the workspace's crates, and of the crate that unifies their features.
//!
//! Only dependencies of the product are held to the floors; a crate's tests may use any crate.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, bail};
use serde::Deserialize;

/// Folders whose crates every part may use. They use only each other.
const SHARED: [&str; 6] =
    ["lib/", "certs/Cargo", "network/host/", "store/contract/", "store/proto/", "tools/stand-ins/"];
/// Folders of the parts. Crates of one part may use each other.
const PARTS: [&str; 9] = [
    "apiserver/",
    "certs/tool/",
    "controller-manager/",
    "kubelet-lite/",
    "network/dns/",
    "network/pods/",
    "network/proxy/",
    "scheduler/",
    "store/",
];
/// Uses that the floors would allow: pod logic and hollow pods need nothing of Linux's containers.
const FORBIDDEN: [(&str, &str); 2] =
    [("kubelet-lite", "container-runtime"), ("kubelet-lite", "network")];
/// Crates that `run` composes. None of them uses another.
const ROOMS: [&str; 3] = ["run-data-plane", "run-helm", "run-isolated"];
/// The crate that every crate's tests depend on.
const FEATURES: &str = "features";

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
    workspace_root: PathBuf,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    dependencies: Vec<Dependency>,
    manifest_path: PathBuf,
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
    path: Option<PathBuf>,
    features: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Floor {
    Shared,
    Part(&'static str),
    Cluster,
    Binary,
    /// Tests, benchmarks and tools.
    Outside,
}

impl Floor {
    /// `manifest` is relative to the root of the workspace.
    fn of(manifest: &str) -> Self {
        if SHARED.iter().any(|folder| manifest.starts_with(folder)) {
            return Self::Shared;
        }
        match PARTS.into_iter().find(|folder| manifest.starts_with(folder)) {
            Some(part) => Self::Part(part),
            None if manifest.starts_with("cluster/") => Self::Cluster,
            None if manifest.starts_with("coracle/") => Self::Binary,
            None => Self::Outside,
        }
    }

    fn may_use(self, other: Self) -> bool {
        match self {
            Self::Shared => other == Self::Shared,
            Self::Part(_) => other == Self::Shared || other == self,
            Self::Cluster | Self::Binary => !matches!(other, Self::Binary | Self::Outside),
            Self::Outside => true,
        }
    }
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
    let faults =
        [metadata.floor_faults(), metadata.feature_faults(), metadata.further_programs()].concat();
    if !faults.is_empty() {
        bail!("the workspace breaks its own rules:\n  {}", faults.join("\n  "));
    }
    println!("layers hold: {} crates", metadata.packages.len());
    Ok(())
}

impl Metadata {
    fn floor(&self, manifest: &Path) -> Floor {
        Floor::of(
            &manifest.strip_prefix(&self.workspace_root).unwrap_or(manifest).to_string_lossy(),
        )
    }

    fn floor_faults(&self) -> Vec<String> {
        let mut faults = Vec::new();
        for package in &self.packages {
            for used in package.dependencies.iter().filter(|used| used.kind.is_none()) {
                let Some(folder) = &used.path else { continue };
                let pair = (package.name.as_str(), used.name.as_str());
                let fits = self
                    .floor(&package.manifest_path)
                    .may_use(self.floor(&folder.join("Cargo.toml")));
                let are_both_rooms = ROOMS.contains(&pair.0) && ROOMS.contains(&pair.1);
                if FORBIDDEN.contains(&pair) || are_both_rooms || !fits {
                    faults.push(format!("{} must not use {}", pair.0, pair.1));
                }
            }
        }
        faults
    }

    /// Differences that would make `cargo test -p NAME` build dependencies anew (`docs/design/code.md`).
    fn feature_faults(&self) -> Vec<String> {
        let (all, others): (Vec<_>, Vec<_>) =
            self.packages.iter().partition(|package| package.name == FEATURES);
        let listed: BTreeSet<_> = all.into_iter().flat_map(Package::foreign).collect();
        let used: BTreeSet<_> = others.iter().copied().flat_map(Package::foreign).collect();
        let lacking = used.difference(&listed).map(|name| format!("tools/features lacks {name}"));
        let unused = listed.difference(&used).map(|name| format!("only tools/features has {name}"));
        // The tests of what macros and build scripts use would build everything a second time, for the host.
        let is_exempt = |package: &Package| {
            package.name == "kubernetes"
                || package.manifest_path.iter().any(|name| name == "stand-ins" || name == "macros")
        };
        let apart = others
            .into_iter()
            .filter(|package| {
                !is_exempt(package) && package.dependencies.iter().all(|used| used.name != FEATURES)
            })
            .map(|package| {
                format!("{} lacks `features.workspace = true` in [dev-dependencies]", package.name)
            });
        lacking.chain(unused).chain(apart).collect()
    }

    /// Packages that would make `cargo install --git URL` ask which program is meant.
    fn further_programs(&self) -> Vec<String> {
        let is_hidden =
            |package: &Package| package.manifest_path.iter().any(|name| name == ".package");
        self.packages
            .iter()
            .filter(|package| package.name != "coracle" && !is_hidden(package))
            .filter(|package| package.targets.iter().any(|target| target.kind == ["bin"]))
            .map(|package| {
                format!("{} has a binary: make it an example (docs/design/code.md)", package.name)
            })
            .collect()
    }
}

impl Package {
    /// The dependencies from outside the workspace, each also as `name/feature`.
    fn foreign(&self) -> impl Iterator<Item = String> {
        self.dependencies.iter().filter(|used| used.path.is_none()).flat_map(|used| {
            let features = used.features.iter().map(|feature| format!("{}/{feature}", used.name));
            features.chain([used.name.clone()])
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// A workspace of packages with one dependency each, by folder.
    fn workspace(packages: &[(&str, Value)]) -> Metadata {
        let packages = packages.iter().map(|(folder, used)| {
            json!({"name": folder.rsplit('/').next(), "manifest_path": format!("/w/{folder}/Cargo.toml"),
                "dependencies": [used], "targets": []})
        });
        let metadata = json!({"packages": Value::from_iter(packages), "workspace_root": "/w"});
        serde_json::from_value(metadata).unwrap()
    }

    #[test]
    fn imports_run_downwards_and_never_between_parts() {
        for (user, used, kind, is_allowed) in [
            ("scheduler", "lib/client", None, true),
            ("scheduler", "controller-manager", None, false),
            ("scheduler", "apiserver", Some("dev"), true),
            ("apiserver", "store/contract", None, true),
            ("apiserver", "store", None, false),
            ("apiserver", "apiserver/resources", None, true),
            ("network/proxy", "network/dns", None, false),
            ("lib/objects", "apiserver/resources", None, false),
            ("store", "certs", None, true),
            ("store", "certs/tool", None, false),
            ("cluster", "store", None, true),
            ("cluster", "coracle", None, false),
            ("cluster/run", "cluster/run-helm", None, true),
            ("cluster/run-isolated", "cluster/run-helm", None, false),
        ] {
            let dependency = json!({"name": used.rsplit('/').next(), "kind": kind, "path": format!("/w/{used}"), "features": []});
            let faults = workspace(&[(user, dependency)]).floor_faults();
            assert_eq!(faults.is_empty(), is_allowed, "{user} uses {used}: {faults:?}");
        }
    }

    #[test]
    fn a_feature_that_only_one_crate_asks_for_is_found() {
        let tokio = |features: &[&str]| json!({"name": "tokio", "features": features});
        let faults = workspace(&[("tools/features", tokio(&[])), ("store", tokio(&["test-util"]))])
            .feature_faults();
        assert_eq!(faults[0], "tools/features lacks tokio/test-util");
        assert!(faults[1].starts_with("store lacks"), "{faults:?}");
    }
}
