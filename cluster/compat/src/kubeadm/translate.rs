//! From a configuration to the command line of `coracle server` or `coracle agent`.

use std::path::Path;

use anyhow::bail;
use local::exit::Usage;
use objects::fields::{flag, items, text};
use serde_json::{Value, json};
use settings::agent::AgentSettings;
use settings::cluster_file::{self, Outcome, Part};
use settings::flags::name_and_value;
use settings::server::ServerSettings;
use settings::{Key, Record, Values, key};

use super::config::{Configuration, Role, texts};
use super::host::Host;

/// Fields of the ClusterConfiguration that are one flag each.
const PLAIN: [(&str, Key); 8] = [
    ("networking.serviceSubnet", key!("service-cluster-ip-range")),
    ("networking.podSubnet", key!("cluster-cidr")),
    ("encryptionAlgorithm", key!("key-algorithm")),
    ("certificateValidityPeriod", key!("cert-lifetime")),
    ("caCertificateValidityPeriod", key!("ca-lifetime")),
    ("etcd.external.caFile", key!("etcd-cafile")),
    ("etcd.external.certFile", key!("etcd-certfile")),
    ("etcd.external.keyFile", key!("etcd-keyfile")),
];

const COMPONENTS: [(&str, Part); 4] = [
    ("apiServer.extraArgs", Part::ApiServer),
    ("controllerManager.extraArgs", Part::Controllers),
    ("etcd.local.extraArgs", Part::Store),
    ("scheduler.extraArgs", Part::Scheduler),
];
const KUBELET_FLAGS: &str = "nodeRegistration.kubeletExtraArgs";

/// Flags, each with the field that it comes from.
#[derive(Default)]
struct Flags(Vec<(String, String)>);

impl Flags {
    fn add(&mut self, field: &str, name: Key, value: &str) {
        if !value.is_empty() {
            self.0.push((field.to_owned(), format!("--{name}={value}")));
        }
    }
}

/// As [`command`]. A host with kubeadm's files has the kubelet's settings there, and they are only checked here.
pub fn command_on(
    host: &Host,
    config: &Configuration,
    further: &[String],
) -> anyhow::Result<Vec<String>> {
    let whole = command(config, further)?;
    if host.is_system_wide { super::node_files::command(config, further) } else { Ok(whole) }
}

/// The arguments of this binary, as its own parser accepts them.
pub fn command(config: &Configuration, further: &[String]) -> anyhow::Result<Vec<String>> {
    let mut flags = node_flags(config);
    if config.is_server() {
        add_server_flags(&mut flags, config);
        flags = with_extra_flags(&flags, config)?;
        add_kubelet_configuration(&mut flags, config, further)?;
    } else {
        for (name, value) in extra(&config.node, KUBELET_FLAGS) {
            flags.0.push((KUBELET_FLAGS.to_owned(), format!("--{name}={value}")));
        }
    }
    let name = if config.is_server() { "server" } else { "agent" };
    let words = [name.to_owned()].into_iter().chain(flags.0.iter().map(|(_, flag)| flag.clone()));
    let words: Vec<String> = words.chain(further.iter().cloned()).collect();
    let reason = match resolve(&words) {
        Ok(Some(all)) => return super::server_check::check(all, &flags.0).map(|()| words),
        Ok(None) => return Ok(words),
        Err(error) => format!("{error:#}"),
    };
    let is_named = |flag: &str| {
        reason.split(['\'', ' ', ':', '=']).any(|word| flag.split('=').next() == Some(word))
    };
    let field = flags
        .0
        .iter()
        .rfind(|(_, flag)| is_named(flag))
        .map_or("flags", |(field, _)| field.as_str());
    bail!("{field}: {reason}; see `coracle {name} --help`")
}

/// The settings of a server; `None` for valid ones of an agent.
fn resolve(words: &[String]) -> anyhow::Result<Option<ServerSettings>> {
    let given = Record::unresolved(words, Path::new("."))?;
    let resolved = cluster_file::resolve(given.role, given.values, Path::new("."))?;
    resolved.warn();
    Ok(match resolved.record.role {
        settings::Role::Agent => resolved.record.settings::<AgentSettings>().map(|_| None)?,
        _ => Some(resolved.record.settings()?),
    })
}

fn extra<'a>(document: &'a Value, path: &str) -> Vec<(&'a str, &'a str)> {
    items(document, path).iter().map(|flag| (text(flag, "name"), text(flag, "value"))).collect()
}

fn node_flags(config: &Configuration) -> Flags {
    let (mut flags, node) = (Flags::default(), &config.node["nodeRegistration"]);
    flags.add("nodeRegistration.name", key!("node-name"), &config.node_name());
    for taint in items(node, "taints") {
        let [key, value, effect] = ["key", "value", "effect"].map(|field| text(taint, field));
        flags.add(
            "nodeRegistration.taints",
            key!("node-taints"),
            &format!("{key}={value}:{effect}"),
        );
    }
    flags.add(
        "nodeRegistration.criSocket",
        key!("container-runtime-endpoint"),
        text(node, "criSocket"),
    );
    if flag(&config.cluster, "proxy.disabled") {
        flags.0.push(("proxy.disabled".to_owned(), format!("--{}", key!("no-proxy"))));
    }
    flags
}

fn add_server_flags(flags: &mut Flags, config: &Configuration) {
    flags.add(
        "localAPIEndpoint.advertiseAddress",
        key!("advertise-address"),
        &config.address().to_string(),
    );
    flags.add("localAPIEndpoint.bindPort", key!("secure-port"), &config.port().to_string());
    flags.add("apiServer.certSANs", key!("tls-san"), &config.api_names().join(","));
    let domain = text(&config.cluster, "networking.dnsDomain");
    if domain != dns::addon::DOMAIN {
        flags.add("networking.dnsDomain", key!("cluster-domain"), domain);
    }
    let endpoints = "etcd.external.endpoints";
    flags.add(endpoints, key!("etcd-servers"), &texts(&config.cluster, endpoints).join(","));
    PLAIN.iter().for_each(|(field, name)| flags.add(field, *name, text(&config.cluster, field)));
}

/// A server's flags with those of its parts, none of which may contradict another.
fn with_extra_flags(flags: &Flags, config: &Configuration) -> anyhow::Result<Flags> {
    let mut all = cluster_file::Flags::new(settings::Role::Server, Path::new("."));
    for (field, word) in &flags.0 {
        let (name, value) = name_and_value(word);
        all.add(field, Key::unchecked(name), value);
    }
    let of_cluster = COMPONENTS.map(|(field, part)| (&config.cluster, field, part));
    for (document, field, part) in
        [(&config.node, KUBELET_FLAGS, Part::Kubelet)].into_iter().chain(of_cluster)
    {
        for (name, value) in extra(document, field) {
            let field = format!("{field}: {name}");
            match (config.role, name) {
                (Role::Join, "advertise-address") => {
                    all.findings.ignore(format!("{field} (it is the first server's)"))
                }
                _ => all.add_argument(&field, part, name, value),
            }
        }
    }
    let Outcome { fields: added, verdict, .. } = all.finish();
    for warning in verdict? {
        eprintln!("warning: {}", local::output::error_text(&warning));
    }
    Ok(Flags(added))
}

/// Adds what the flags leave open. Workers read the same document and may honour more, so nothing is refused.
fn add_kubelet_configuration(
    flags: &mut Flags,
    config: &Configuration,
    further: &[String],
) -> anyhow::Result<()> {
    // Defaults need no flag, which an earlier release would refuse after a rollback.
    let usual = [
        ("clusterDNS", json!([config.dns_address().ok()])),
        ("clusterDomain", json!(dns::addon::DOMAIN)),
    ];
    let mut document = config.kubelet.clone();
    for (field, _) in usual.iter().filter(|(field, value)| config.kubelet[*field] == *value) {
        document[*field] = Value::Null;
    }
    let words = flags.0.iter().map(|(_, word)| word).chain(further);
    let given = Values::read(
        &settings::Role::Server.command(),
        &Vec::from_iter(words.cloned()),
        Path::new("."),
    );
    let mut own = cluster_file::Flags::new(settings::Role::Server, Path::new("."))
        .yielding_to(given.map_err(Usage::from)?);
    own.add_kubelet_document("KubeletConfiguration", document, Path::new("/kubelet.yaml"));
    let Outcome { fields: added, verdict, .. } = own.finish();
    // The checks of the configuration have told the settings that have no effect.
    if let Err(refusals) = verdict {
        eprintln!("warning: the node of a server does without these: {refusals}");
    }
    flags.0.extend(added);
    Ok(())
}
