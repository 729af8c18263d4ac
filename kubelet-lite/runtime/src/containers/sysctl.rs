//! A pod's sysctls: only those of its own namespaces, so that a pod cannot change the host, and
//! containerd's defaults.

use std::collections::BTreeMap;
use std::path::Path;

use super::host_namespaces::HostNamespaces;

/// Sysctls of the IPC namespace; those below `fs.mqueue.` belong to it too.
const IPC: [&str; 8] = [
    "kernel.msgmax",
    "kernel.msgmnb",
    "kernel.msgmni",
    "kernel.sem",
    "kernel.shm_rmid_forced",
    "kernel.shmall",
    "kernel.shmmax",
    "kernel.shmmni",
];

/// Errors name the sysctl.
pub(crate) fn check(
    sysctls: &BTreeMap<String, String>,
    host: HostNamespaces,
    root: &Path,
) -> Result<(), String> {
    for name in sysctls.keys() {
        // Both separators are in use; a dot is part of some interfaces' names.
        let dotted = name.replace('/', ".");
        let shared = if dotted.starts_with("net.") {
            host.network.then_some("hostNetwork")
        } else if IPC.contains(&dotted.as_str()) || dotted.starts_with("fs.mqueue.") {
            host.ipc.then_some("hostIPC")
        } else {
            return Err(format!("sysctl {name:?} is not namespaced: it would change the node"));
        };
        if let Some(field) = shared {
            return Err(format!("sysctl {name:?} would change the node, because of {field}: true"));
        }
        if dotted.split('.').any(str::is_empty) || !root.join(dotted.replace('.', "/")).exists() {
            return Err(format!("sysctl {name:?} does not exist in this kernel"));
        }
    }
    Ok(())
}

/// The pod's sysctls with containerd's defaults: every user of a pod may listen on ports below 1024 and
/// send pings. `gid_map` is `/proc/self/gid_map`.
pub(crate) fn with_defaults(
    sysctls: &BTreeMap<String, String>,
    host_network: bool,
    gid_map: &str,
) -> BTreeMap<String, String> {
    let mut all = sysctls.clone();
    if host_network {
        return all;
    }
    let mut default = |name: &str, value: &str| {
        if !sysctls.keys().any(|set| set.replace('/', ".") == name) {
            all.insert(name.to_owned(), value.to_owned());
        }
    };
    default("net.ipv4.ip_unprivileged_port_start", "0");
    // The kernel refuses groups that the user namespace does not have.
    if gid_map.split_whitespace().eq(["0", "0", "4294967295"]) {
        default("net.ipv4.ping_group_range", "0 2147483647");
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_pods_own_sysctls_are_set() {
        let root = tempfile::tempdir().expect("a temporary directory");
        for file in ["net/core/somaxconn", "kernel/shmmax", "kernel/panic"] {
            let path = root.path().join(file);
            std::fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
            std::fs::write(path, "").expect("a file");
        }
        let host = HostNamespaces { network: true, ipc: true, pid: false };
        for (name, host, expected) in [
            ("net.core.somaxconn", HostNamespaces::default(), None),
            ("net/core/somaxconn", HostNamespaces::default(), None),
            ("kernel.shmmax", HostNamespaces::default(), None),
            ("net.core.somaxconn", host, Some("because of hostNetwork")),
            ("kernel.shmmax", host, Some("because of hostIPC")),
            ("kernel.panic", HostNamespaces::default(), Some("is not namespaced")),
            ("net.no.such", HostNamespaces::default(), Some("does not exist")),
            ("net...kernel.panic", HostNamespaces::default(), Some("does not exist")),
        ] {
            let sysctls = BTreeMap::from([(name.to_owned(), "1".to_owned())]);
            let found = check(&sysctls, host, root.path());
            match expected {
                None => assert_eq!(found, Ok(()), "{name}"),
                Some(expected) => assert!(found.is_err_and(|e| e.contains(expected)), "{name}"),
            }
        }
    }

    #[test]
    fn a_pods_users_may_listen_on_low_ports_and_ping() {
        let host = "         0          0 4294967295\n";
        let of = |names: &[&str]| -> BTreeMap<String, String> {
            names.iter().map(|name| ((*name).to_owned(), "7".to_owned())).collect()
        };
        let ports = ("net.ipv4.ip_unprivileged_port_start".to_owned(), "0".to_owned());
        let ping = ("net.ipv4.ping_group_range".to_owned(), "0 2147483647".to_owned());
        let none = of(&[]);
        assert_eq!(with_defaults(&none, false, host), [ports.clone(), ping.clone()].into());
        assert_eq!(with_defaults(&none, false, "0 1000 1\n1 100000 65536\n"), [ports].into());
        assert_eq!(with_defaults(&none, true, host), none);
        let own = of(&["net/ipv4/ip_unprivileged_port_start"]);
        let both = own.clone().into_iter().chain([ping]).collect();
        assert_eq!(with_defaults(&own, false, host), both, "the pod's own value stays");
    }
}
