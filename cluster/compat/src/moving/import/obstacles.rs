//! The processes, services and rules that have to end before an import: a second copy of a database would write to the same volume.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use local::systemd::{self, Manager};

use super::Arguments;
use super::distribution::{Distribution, Root};
use super::runlevels::runlevels;
use super::stores::Place;

const PROGRAMS: [&str; 5] = ["k3s", "k3s-agent", "k3s-server", "kube-apiserver", "kubelet"];
/// They have the addresses and routes that the built-in network needs.
const LINKS: [&str; 4] = ["cni0", "flannel.1", "flannel-wg", "kube-ipvs0"];
/// Commands that succeed while kube-proxy's rules send Services to pods that are gone.
const RULES: [&str; 3] = [
    "iptables-nft -t nat -S KUBE-SERVICES",
    "iptables-legacy -t nat -S KUBE-SERVICES",
    "nft list table ip kube-proxy",
];

pub fn find(source: &dyn Distribution, arguments: &Arguments, root: &Root) -> Vec<String> {
    let (units, advice) = source.stopping();
    let reads_member = arguments.snapshot.is_none()
        && !arguments.etcd.is_external()
        && matches!(source.store(), Ok(Place::Member(_)));
    let is_this_host = root.0 == Path::new("/");
    let is_live = is_this_host && systemd::is_running();
    let is_enabled = |unit: &str| {
        is_this_host && !runlevels(root, unit).is_empty()
            || is_live
                && Manager::System
                    .call(&["is-enabled", unit])
                    .is_ok_and(|state| state.trim() == "enabled")
    };
    let has_rules = |line: &&str| {
        let mut words = line.split(' ');
        // A look at the legacy tables would create them.
        let is_there = !line.contains("legacy")
            || std::fs::read_to_string("/proc/net/ip_tables_names")
                .is_ok_and(|names| names.contains("nat"));
        is_there
            && words.next().is_some_and(|program| {
                Command::new(program).args(words).output().is_ok_and(|ended| ended.status.success())
            })
    };
    let found = [
        ("these still run", Vec::from_iter(processes(reads_member))),
        (
            "these services would start again",
            Vec::from_iter(units.iter().filter(|unit| is_enabled(unit)).map(ToString::to_string)),
        ),
        (
            "these interfaces are left",
            Vec::from_iter(LINKS.iter().filter(|link| has_link(link)).map(ToString::to_string)),
        ),
        (
            "rules of Services are left",
            Vec::from_iter(
                RULES.iter().find(|line| has_rules(line)).map(|_| "kube-proxy's".to_owned()),
            ),
        ),
    ];
    let mut all = Vec::from_iter(
        found
            .iter()
            .filter(|(_, names)| !names.is_empty())
            .map(|(what, names)| format!("{what}: {}", names.join(", "))),
    );
    all.extend((!all.is_empty()).then(|| format!("to end {}, {advice}", source.name())));
    let names_runtime = arguments.flags.iter().any(|word| word.starts_with("--runtime"));
    if !rustix::process::geteuid().is_root() && !names_runtime && !arguments.no_start {
        all.push("a node with containers needs root; use sudo, or simulate the pods with `-- --runtime hollow`".to_owned());
    }
    all
}

fn has_link(name: &str) -> bool {
    let all = std::fs::read_to_string("/proc/net/dev").unwrap_or_default();
    all.lines().any(|line| line.trim_start().split(':').next() == Some(name))
}

/// The former programs in this network namespace. Clusters in containers, as kind's, are in others.
fn processes(with_etcd: bool) -> BTreeSet<String> {
    let network = |process: &Path| std::fs::read_link(process.join("ns/net")).ok();
    let own = network(Path::new("/proc/self"));
    let all = std::fs::read_dir("/proc").into_iter().flatten().flatten().map(|entry| entry.path());
    let named = all
        .filter(|process| network(process).is_some_and(|net| Some(net) == own))
        .filter_map(|process| {
            let line =
                String::from_utf8_lossy(&std::fs::read(process.join("cmdline")).ok()?).into_owned();
            former_program(
                std::fs::read_to_string(process.join("comm")).ok()?.trim(),
                &line,
                with_etcd,
            )
        });
    named.collect()
}

fn former_program(name: &str, line: &str, with_etcd: bool) -> Option<String> {
    let is_shim = name.starts_with("containerd-shim") && line.contains("\0k8s.io\0")
        || name == "conmon" && line.contains("\0k8s_");
    let is_program = PROGRAMS.contains(&name) || with_etcd && name == "etcd";
    (is_shim || is_program)
        .then(|| if is_shim { "the containers of pods" } else { name }.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_containers_of_docker_are_no_obstacle() {
        let shim = |namespace| {
            former_program(
                "containerd-shim",
                &format!("shim\0-namespace\0{namespace}\0-id\0a"),
                false,
            )
        };
        assert!(shim("k8s.io").is_some() && shim("moby").is_none());
        assert_eq!(
            [true, false].map(|reads| former_program("etcd", "", reads).is_some()),
            [true, false]
        );
    }
}
