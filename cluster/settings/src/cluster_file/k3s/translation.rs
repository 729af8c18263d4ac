//! The settings that k3s's keys stand for.

use super::keys::Keys;
use super::table::{self, Rule};
use super::{backups, defaults};
use crate::cluster_file::flags::may_repeat;
use crate::cluster_file::{Flags, Part};
use crate::flags::{find, name_and_value};
use crate::node::network::CNI_CONFIGS;
use crate::{Key, Role, key};

/// Of the keys that are read together, those that mean something to an agent.
const OF_AGENTS: [&str; 7] =
    ["data-dir", "debug", "flannel-backend", "k3s-defaults", "rootless", "selinux", "with-node-id"];

/// k3s's keys for the TLS files of an external etcd, with their settings.
pub const DATASTORE_FILES: [(&str, Key); 3] = [
    ("datastore-cafile", key!("etcd-cafile")),
    ("datastore-certfile", key!("etcd-certfile")),
    ("datastore-keyfile", key!("etcd-keyfile")),
];

/// The role that a file is meant for. One that joins a server and has only keys of a node counts as an agent's.
pub fn intended_role(keys: &Keys) -> Role {
    let agent = Role::Agent.command();
    let suits_agent = |key: &str| match table::rule(key) {
        Some(Rule::Same) => find(&agent, key).is_some(),
        Some(Rule::As(setting)) => find(&agent, setting.name()).is_some(),
        Some(Rule::Combined) => OF_AGENTS.contains(&key),
        Some(Rule::Needless | Rule::Noted(_) | Rule::Refused(..)) | None => true,
    };
    if keys.has("server") && keys.iter().all(|(key, ..)| suits_agent(key)) {
        Role::Agent
    } else {
        Role::Server
    }
}

/// Adds the keys, and what a k3s host has without them.
pub fn translate(keys: &Keys, flags: &mut Flags) {
    add_keys(keys, flags);
    // k3s's own files stay as they are, for the way back.
    if let Some(directory) = keys.get("data-dir") {
        flags.add_own(keys.field("data-dir"), key!("data-dir"), &format!("{directory}/coracle"));
    }
    if keys.is_on("debug") {
        flags.add_own(keys.field("debug"), key!("log-level"), "debug");
    }
    judge_host(keys, flags);
    add_network(keys, flags);
    defaults::add_loopback_api(keys, flags);
    if flags.role == Role::Server {
        add_store(keys, flags);
        backups::add(keys, flags);
        defaults::add(keys, flags);
    }
}

/// Adds the keys that stand for themselves.
pub(super) fn add_keys(keys: &Keys, flags: &mut Flags) {
    flags.remarks.extend_from_slice(&keys.warnings);
    for (key, field, values) in keys.iter() {
        if table::is_switch(key) && values.iter().any(|value| value != "true" && value != "false") {
            flags.findings.refuse(field, "true or false is expected");
            continue;
        }
        let values = effective(key, values, flags).into_iter();
        match table::rule(key) {
            None => super::unknown::judge(keys, key, flags),
            Some(Rule::Same) => values.for_each(|value| add_same(keys, key, value, flags)),
            // k3s brings its own runc, for which the built-in runtime stands.
            Some(Rule::As(_)) if key == "default-runtime" && keys.get(key) == Some("runc") => {}
            Some(Rule::As(name)) => values.for_each(|value| flags.add(field, name, value)),
            Some(Rule::Noted(_)) if keys.get(key) == Some("false") => {}
            Some(Rule::Noted(behaviour)) => flags.note(field, behaviour),
            Some(Rule::Refused(..))
                if key.ends_with("-port") && keys.get(key) == keys.get("https-listen-port") => {}
            Some(Rule::Combined) if flags.role == Role::Server || OF_AGENTS.contains(&key) => {}
            Some(Rule::Combined | Rule::Needless) => flags.findings.ignore(field),
            Some(Rule::Refused(usual, way_out)) => {
                if values.into_iter().any(|value| usual.split(' ').all(|usual| usual != value)) {
                    flags.findings.refuse(field, way_out);
                }
            }
        }
    }
}

/// The values that count. Of a component's flag that is no list, that is the last one.
fn effective<'a>(key: &str, values: &'a [String], flags: &Flags) -> Vec<&'a str> {
    let mut kept: Vec<&str> = Vec::new();
    for value in values.iter().filter(|value| !value.is_empty()) {
        let (name, _) = name_and_value(value);
        if key.ends_with("-arg") && !flags.find(name).is_none_or(may_repeat) {
            kept.retain(|earlier| name_and_value(earlier).0 != name);
        }
        kept.push(value);
    }
    kept
}

/// Judges the keys whose effect depends on the host or on what runs in the cluster.
fn judge_host(keys: &Keys, flags: &mut Flags) {
    if keys.is_on("selinux") {
        if kubelet_lite::node::selinux::is_enforcing() {
            let reason = "containers get no labels of SELinux; leave it out to run them unconfined";
            flags.findings.refuse(keys.field("selinux"), reason);
        } else {
            flags.note(keys.field("selinux"), "this host does not enforce SELinux");
        }
    }
    if keys.is_on("rootless") {
        super::rootless::add(keys, flags);
    }
    if flags.role == Role::Server
        && flags.value(key!("cloud-provider")) == Some("external")
        && !keys.is_on("disable-cloud-controller")
    {
        let remark = "cloud-provider=external: k3s's own cloud controller is not here, so new nodes stay tainted until yours runs";
        flags.remarks.push(remark.to_owned());
    }
}

fn add_same(keys: &Keys, key: &str, value: &str, flags: &mut Flags) {
    let field = keys.field(key);
    match key {
        // A dual-stack node finds its second address on the interface of the first.
        "node-ip" | "cluster-dns" => {
            let first = value.split(',').next().unwrap_or(value);
            match flags.value(Key::unchecked(key)).filter(|other| *other != first) {
                Some(other) => {
                    flags.note(field, &format!("the address is {other}, which comes first"))
                }
                None => flags.add(field, Key::unchecked(key), first),
            }
        }
        "kube-proxy-arg" if flags.has(key!("no-proxy")) => flags.findings.ignore(field),
        // k3s advertises the external address; here agents learn it from the server.
        "advertise-address" if flags.value(key!("advertise-address")) == Some(value) => {}
        "advertise-address" if keys.has("node-ip") || flags.has(key!("advertise-address")) => {
            flags.add(field, key!("tls-san"), value);
            if keys
                .values("node-ip")
                .iter()
                .chain(keys.values("node-external-ip"))
                .all(|own| !own.starts_with(value))
            {
                flags.remarks.push(format!("{field}: the API is advertised at node-ip, and has this address only in its certificate"));
            }
        }
        "advertise-address" if keys.values("node-external-ip").iter().any(|own| own == value) => {}
        "token-file" if keys.get("token").is_some() => flags.findings.ignore(field),
        _ => flags.add(field, Key::unchecked(key), value),
    }
}

fn add_network(keys: &Keys, flags: &mut Flags) {
    let field = keys.field("flannel-backend");
    match keys.get("flannel-backend") {
        Some("none") => flags.add_own(field, key!("cni-conf-dir"), CNI_CONFIGS),
        Some(backend) => flags.add_own(field, key!("flannel-backend"), backend),
        None => {}
    }
    if flags.role != Role::Server {
        return;
    }
    add_for_agents(keys, flags);
    let is_wireguard =
        flags.value(key!("flannel-backend")).is_some_and(|name| name.starts_with("wireguard"));
    if is_wireguard && flags.has(key!("node-external-ip")) && !keys.is_on("flannel-external-ip") {
        flags.remarks.push(format!(
            "{field}: WireGuard's peers use node-external-ip, as with flannel-external-ip"
        ));
    }
    let has_external_peers =
        flags.has(key!("node-external-ip")) && !flags.has(key!("cni-conf-dir"));
    if keys.is_on("flannel-external-ip") && !is_wireguard && !has_external_peers {
        flags.findings.ignore(keys.field("flannel-external-ip"));
    } else if keys.is_on("flannel-external-ip") && !is_wireguard {
        let reason =
            "only WireGuard uses external addresses; set flannel-backend: wireguard-native";
        flags.findings.refuse(keys.field("flannel-external-ip"), reason);
    }
}

/// k3s's agents get these keys from their server.
fn add_for_agents(keys: &Keys, flags: &mut Flags) {
    let setting = key!("agents-without");
    if keys.get("flannel-backend") == Some("none") {
        flags.add_own(keys.field("flannel-backend"), setting, "pod-network");
    }
    if keys.is_on("disable-network-policy") {
        let field = keys.field("disable-network-policy");
        flags.add_own(field, key!("no-network-policies"), "true");
        flags.add_own(field, setting, "network-policies");
    }
    if keys.is_on("disable-kube-proxy") {
        flags.add_own(keys.field("disable-kube-proxy"), setting, "proxy");
    }
}

fn add_store(keys: &Keys, flags: &mut Flags) {
    if let Some(directory) = keys.values("default-local-storage-path").last() {
        let field = keys.field("default-local-storage-path");
        flags.add_own(field, key!("local-path-dir"), directory);
    }
    if keys.is_on("disable-agent") {
        flags.add_own(keys.field("disable-agent"), key!("runtime"), "none");
    }
    if keys.is_on("etcd-expose-metrics") && !flags.has(key!("metrics-allow-from")) {
        flags.add_own(keys.field("etcd-expose-metrics"), key!("expose-store-metrics"), "true");
    }
    for text in effective("etcd-arg", keys.values("etcd-arg"), flags) {
        let (name, value) = name_and_value(text);
        let field = format!("{} {name}", keys.field("etcd-arg"));
        flags.add_argument(&field, Part::Store, name, value);
    }
    // k3s waits longer for an election than etcd, so its files may slow the heartbeat alone.
    let heartbeat = flags.value(key!("heartbeat-interval")).and_then(|ms| ms.parse::<u64>().ok());
    if heartbeat.is_some_and(|ms| ms > 200) && !flags.has(key!("election-timeout")) {
        flags.add_own(keys.field("etcd-arg"), key!("election-timeout"), "5000");
    }
    let field = keys.field("datastore-endpoint");
    match keys.get("datastore-endpoint") {
        None => {}
        // A refusal by the flag's parser would quote the password.
        Some(urls) if urls.starts_with("http") && !urls.contains('@') => {
            flags.add_own(field, key!("etcd-servers"), urls);
            for (key, setting) in DATASTORE_FILES {
                keys.get(key).iter().for_each(|file| flags.add_own(keys.field(key), setting, file));
            }
        }
        Some(_) => flags.findings.refuse(
            field,
            "the store is built in, or an etcd; move the data with `coracle import --from k3s`, and leave the key out",
        ),
    }
}
