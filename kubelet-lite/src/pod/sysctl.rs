//! The sysctls that pods may set: upstream's safe ones, and those that the node allows. Pure.

use std::str::FromStr;

use super::types::Pod;

/// Sysctls that have no effect outside of the pod.
const SAFE: [&str; 12] = [
    "kernel.shm_rmid_forced",
    "net.ipv4.ip_local_port_range",
    "net.ipv4.ip_local_reserved_ports",
    "net.ipv4.ip_unprivileged_port_start",
    "net.ipv4.ping_group_range",
    "net.ipv4.tcp_fin_timeout",
    "net.ipv4.tcp_keepalive_intvl",
    "net.ipv4.tcp_keepalive_probes",
    "net.ipv4.tcp_keepalive_time",
    "net.ipv4.tcp_rmem",
    "net.ipv4.tcp_syncookies",
    "net.ipv4.tcp_wmem",
];

/// Beginnings of the sysctls of the network and IPC namespaces. All others would change the node.
const NETWORK: &str = "net.";
const IPC: [&str; 4] = ["kernel.shm", "kernel.msg", "kernel.sem", "fs.mqueue."];

/// An entry of `--allowed-unsafe-sysctls`: a name, or a beginning before `*`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pattern(String);

impl FromStr for Pattern {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.replace('/', ".");
        let name = text.strip_suffix('*').unwrap_or(&text);
        if !name.chars().all(|sign| sign.is_ascii_alphanumeric() || "._-".contains(sign)) {
            return Err("the name of a sysctl is expected, with * at its end at most".to_owned());
        }
        if !name.starts_with(NETWORK) && !is_of_ipc(name) {
            let groups = IPC.join("*, ");
            return Err(format!(
                "it is not known to be namespaced: only {groups}* and {NETWORK}* are"
            ));
        }
        Ok(Self(text))
    }
}

impl Pattern {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    fn matches(&self, name: &str) -> bool {
        self.0.strip_suffix('*').map_or(self.0 == name, |beginning| name.starts_with(beginning))
    }
}

fn is_of_ipc(name: &str) -> bool {
    IPC.iter().any(|beginning| name.starts_with(beginning))
}

/// Upstream's message for the first sysctl that the pod may not set.
pub fn forbidden(pod: &Pod, allowed: &[Pattern]) -> Option<String> {
    let spec = &pod.spec;
    let sysctls = spec.security_context.iter().flat_map(|context| &context.sysctls);
    sysctls.map(|sysctl| sysctl.name.replace('/', ".")).find_map(|name| {
        let problem = if !SAFE.contains(&&*name) && !allowed.iter().any(|one| one.matches(&name)) {
            "not allowlisted"
        } else if spec.host_network && name.starts_with(NETWORK) {
            "not allowed with host net enabled"
        } else if spec.host_ipc && is_of_ipc(&name) {
            "not allowed with host ipc enabled"
        } else {
            return None;
        };
        Some(format!("forbidden sysctl: {name:?} {problem}"))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_namespaced_sysctls_can_be_allowed() {
        for text in ["*", "kernel.*", "vm.swappiness", "net*", "net.*.a", "net.a b", ""] {
            assert!(text.parse::<Pattern>().is_err(), "{text}");
        }
    }

    #[test]
    fn an_allowed_sysctl_still_stays_out_of_the_hosts_namespaces() {
        let allowed = ["net/core/somaxconn", "kernel.msg*"].map(|text| text.parse().expect(text));
        for (name, on_host, wanted) in [
            ("net.core.somaxconn", false, ""),
            ("kernel/msgmax", false, ""),
            ("net.core.somaxconn2", false, "not allowlisted"),
            ("kernel.shmmax", false, "not allowlisted"),
            ("net.core.somaxconn", true, "host net enabled"),
            ("kernel.msgmax", true, "host ipc enabled"),
        ] {
            let spec = json!({"hostNetwork": on_host, "hostIPC": on_host,
                "securityContext": {"sysctls": [{"name": name, "value": "1"}]}});
            let pod = serde_json::from_value(json!({"spec": spec})).expect("a pod");
            let found = forbidden(&pod, &allowed).unwrap_or_default();
            assert!(found.ends_with(wanted) && found.is_empty() == wanted.is_empty(), "{found}");
        }
    }
}
