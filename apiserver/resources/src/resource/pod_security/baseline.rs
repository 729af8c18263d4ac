//! Rules of the level `baseline`: no known way to more privileges.

use std::collections::BTreeSet;

use base::order::CollectOrdered;
use serde_json::Value;

use super::profiles::{app_armor, seccomp};
use super::subject::{Subject, named, plural, quote, uses, violation};
use super::{Rule, Violation};
use objects::fields::{at, flag, has, items, number, text};

/// In upstream's order, that of their ids.
pub(super) const RULES: &[Rule] = &[
    Rule::new(app_armor),
    Rule::new(capabilities).replaced_since(22),
    Rule::new(host_namespaces),
    Rule::new(host_paths).replaced_since(0),
    Rule::new(host_ports),
    Rule::new(probe_hosts).since(34),
    Rule::new(privileged),
    Rule::new(proc_mount).replaced_since(35),
    Rule::new(se_linux),
    Rule::new(seccomp).replaced_since(19),
    Rule::new(sysctls),
    Rule::new(host_process),
];

const CAPABILITIES: [&str; 13] = [
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];

/// Sysctls that concern the pod alone, with the version that allows them.
const SYSCTLS: [(&str, u32); 14] = [
    ("kernel.shm_rmid_forced", 0),
    ("net.ipv4.ip_local_port_range", 0),
    ("net.ipv4.tcp_syncookies", 0),
    ("net.ipv4.ping_group_range", 0),
    ("net.ipv4.ip_unprivileged_port_start", 0),
    ("net.ipv4.ip_local_reserved_ports", 27),
    ("net.ipv4.tcp_keepalive_time", 29),
    ("net.ipv4.tcp_fin_timeout", 29),
    ("net.ipv4.tcp_keepalive_intvl", 29),
    ("net.ipv4.tcp_keepalive_probes", 29),
    ("net.ipv4.tcp_rmem", 32),
    ("net.ipv4.tcp_wmem", 32),
    ("net.ipv4.tcp_slow_start_after_idle", 37),
    ("net.ipv4.tcp_notsent_lowat", 37),
];

/// The capabilities that containers add beyond `allowed`: who, and which.
pub(super) fn added_capabilities(subject: &Subject<'_>, allowed: &[&str]) -> Option<String> {
    let added = |container: &Value| -> Vec<String> {
        let added = items(container, "securityContext.capabilities.add").iter();
        let added = added.filter_map(Value::as_str).filter(|name| !allowed.contains(name));
        added.map(str::to_owned).collect()
    };
    let who = subject.containers_that(|container| !added(container).is_empty())?;
    let which: BTreeSet<String> =
        subject.containers.iter().flat_map(|container| added(container)).collect_set();
    let which = quote(which.iter().map(String::as_str));
    Some(format!("{who} must not include {which} in securityContext.capabilities.add"))
}

fn capabilities(subject: &Subject<'_>, _: u32) -> Option<Violation> {
    violation("non-default capabilities", added_capabilities(subject, &CAPABILITIES)?)
}

fn host_namespaces(subject: &Subject<'_>, _: u32) -> Option<Violation> {
    let shared: Vec<String> = ["hostNetwork", "hostPID", "hostIPC"]
        .into_iter()
        .filter(|field| flag(subject.spec, field))
        .map(|field| format!("{field}=true"))
        .collect();
    if shared.is_empty() { None } else { violation("host namespaces", shared.join(", ")) }
}

fn host_paths(subject: &Subject<'_>, _: u32) -> Option<Violation> {
    let volumes = items(subject.spec, "volumes").iter().filter(|volume| has(volume, "hostPath"));
    let names: Vec<&str> = volumes.map(|volume| text(volume, "name")).collect();
    if names.is_empty() { None } else { violation("hostPath volumes", named("volume", &names)) }
}

fn host_ports(subject: &Subject<'_>, _: u32) -> Option<Violation> {
    let ports = |container: &Value| -> BTreeSet<String> {
        let ports = items(container, "ports").iter().map(|port| number(port, "hostPort"));
        ports.filter(|port| *port != 0).map(|port| port.to_string()).collect_set()
    };
    let who = subject.containers_that(|container| !ports(container).is_empty())?;
    let count = subject.containers.iter().filter(|container| !ports(container).is_empty()).count();
    let ports: BTreeSet<String> =
        subject.containers.iter().flat_map(|container| ports(container)).collect_set();
    let list: Vec<&str> = ports.iter().map(String::as_str).collect();
    let word = plural("hostPort", ports.len());
    violation("hostPort", format!("{who} {} {word} {}", uses(count), list.join(", ")))
}

/// Probes and hooks that reach other hosts than the pod.
fn probe_hosts(subject: &Subject<'_>, _: u32) -> Option<Violation> {
    const HANDLERS: [&str; 5] = [
        "livenessProbe",
        "readinessProbe",
        "startupProbe",
        "lifecycle.postStart",
        "lifecycle.preStop",
    ];
    let hosts = |container: &Value| -> Vec<String> {
        let paths = HANDLERS.iter().flat_map(|handler| {
            ["httpGet", "tcpSocket"].map(|kind| format!("{handler}.{kind}.host"))
        });
        let hosts = paths.map(|path| text(container, &path).to_owned());
        hosts.filter(|host| !host.is_empty()).collect()
    };
    let containers = subject.containers.iter().filter(|container| !hosts(container).is_empty());
    let names: BTreeSet<&str> = containers.map(|container| text(container, "name")).collect_set();
    if names.is_empty() {
        return None;
    }
    let hosts: BTreeSet<String> =
        subject.containers.iter().flat_map(|container| hosts(container)).collect_set();
    let names: Vec<&str> = names.into_iter().collect();
    let hosts: Vec<&str> = hosts.iter().map(String::as_str).collect();
    let who = named("container", &names);
    let what = named("probe or lifecycle host", &hosts);
    violation("probe or lifecycle host", format!("{who} {} {what}", uses(names.len())))
}

fn privileged(subject: &Subject<'_>, _: u32) -> Option<Violation> {
    let who = subject.containers_that(|container| flag(container, "securityContext.privileged"))?;
    violation("privileged", format!("{who} must not set securityContext.privileged=true"))
}

fn proc_mount(subject: &Subject<'_>, version: u32) -> Option<Violation> {
    if version >= 35 && subject.has_own_users() {
        return None;
    }
    masked_proc(subject, version)
}

pub(super) fn masked_proc(subject: &Subject<'_>, _: u32) -> Option<Violation> {
    let setters = subject.setters("procMount", |mount| *mount != "Default")?;
    let detail =
        format!("{} must not set securityContext.procMount to {}", setters.who(), setters.quoted());
    violation("procMount", detail)
}

fn se_linux(subject: &Subject<'_>, version: u32) -> Option<Violation> {
    let is_allowed = |kind: &str| match kind {
        "" | "container_t" | "container_init_t" | "container_kvm_t" => true,
        "container_engine_t" => version >= 31,
        _ => false,
    };
    let set = |options: &Value, field: &str| !text(options, field).is_empty();
    let is_bad = |options: &Value| {
        !is_allowed(text(options, "type")) || set(options, "user") || set(options, "role")
    };
    let who = subject.setters("seLinuxOptions", is_bad)?.who();
    let holders = std::iter::once(subject.spec).chain(subject.containers.iter().copied());
    let options: Vec<&Value> =
        holders.filter_map(|holder| at(holder, "securityContext.seLinuxOptions")).collect();
    let types: BTreeSet<&str> = options.iter().map(|options| text(options, "type")).collect_set();
    let types: Vec<&str> = types.into_iter().filter(|kind| !is_allowed(kind)).collect();
    let mut faults = Vec::new();
    if !types.is_empty() {
        faults.push(named("type", &types));
    }
    for field in ["user", "role"] {
        if options.iter().any(|options| set(options, field)) {
            faults.push(format!("{field} may not be set"));
        }
    }
    let faults = faults.join("; ");
    violation(
        "seLinuxOptions",
        format!("{who} set forbidden securityContext.seLinuxOptions: {faults}"),
    )
}

fn sysctls(subject: &Subject<'_>, version: u32) -> Option<Violation> {
    let is_allowed =
        |name: &str| SYSCTLS.iter().any(|(known, since)| *known == name && version >= *since);
    let names: Vec<&str> = items(subject.spec, "securityContext.sysctls")
        .iter()
        .map(|sysctl| text(sysctl, "name"))
        .filter(|name| !is_allowed(name))
        .collect();
    if names.is_empty() { None } else { violation("forbidden sysctls", names.join(", ")) }
}

fn host_process(subject: &Subject<'_>, _: u32) -> Option<Violation> {
    const FIELD: &str = "windowsOptions.hostProcess";
    let who = subject.setters(FIELD, |value| *value == true)?.who();
    violation("hostProcess", format!("{who} must not set securityContext.{FIELD}=true"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::{Level, Standard, show, violations};
    use super::*;
    use crate::resource::pod_spec::SECCOMP_POD;

    #[test]
    fn each_rule() {
        let context = |context: Value| json!({"containers": [{"name": "web", "securityContext": context}, {"name": "db"}]});
        for (spec, wanted) in [
            (context(json!({"capabilities": {"add": ["CHOWN"]}})), ""),
            (
                context(json!({"capabilities": {"add": ["SYS_ADMIN"]}})),
                "non-default capabilities (container \"web\" must not include \"SYS_ADMIN\" in \
                 securityContext.capabilities.add)",
            ),
            (
                context(json!({"privileged": true})),
                "privileged (container \"web\" must not set securityContext.privileged=true)",
            ),
            (
                context(json!({"procMount": "Unmasked"})),
                "procMount (container \"web\" must not set securityContext.procMount to \
                 \"Unmasked\")",
            ),
            (
                context(json!({"seLinuxOptions": {"type": "x_t", "user": "u"}})),
                "seLinuxOptions (container \"web\" set forbidden securityContext.seLinuxOptions: \
                 type \"x_t\"; user may not be set)",
            ),
            (
                context(json!({"appArmorProfile": {"type": "Unconfined"}})),
                "forbidden AppArmor profile (container \"web\" must not set AppArmor profile type \
                 to \"Unconfined\")",
            ),
            (
                json!({"securityContext": {"seccompProfile": {"type": "Unconfined"}, "sysctls": [
                    {"name": "kernel.msgmax"}, {"name": "net.ipv4.tcp_rmem"}]}}),
                "seccompProfile (pod must not set securityContext.seccompProfile.type to \
                 \"Unconfined\"), forbidden sysctls (kernel.msgmax)",
            ),
            (
                json!({"containers": [{"name": "a", "ports": [{"hostPort": 80}]},
                    {"name": "b", "ports": [{"hostPort": 81}]}]}),
                "hostPort (containers \"a\", \"b\" use hostPorts 80, 81)",
            ),
            (
                json!({"securityContext": {"windowsOptions": {"hostProcess": true}}}),
                "hostProcess (pod must not set securityContext.windowsOptions.hostProcess=true)",
            ),
        ] {
            let standard = Standard { level: Level::Baseline, version: None };
            assert_eq!(show(&violations(standard, &json!({ "spec": spec }))), wanted);
        }
        let old = Standard { level: Level::Baseline, version: Some(10) };
        let pod = json!({"metadata": {"annotations": {SECCOMP_POD: "unconfined"}}});
        assert_eq!(
            show(&violations(old, &pod)),
            "seccompProfile (forbidden annotation \
             seccomp.security.alpha.kubernetes.io/pod=\"unconfined\")"
        );
    }
}
