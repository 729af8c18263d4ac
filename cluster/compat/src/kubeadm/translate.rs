//! From a configuration to the command line of `coracle server` or `coracle agent`.

use std::path::Path;

use anyhow::{Context, bail};
use clap::Parser;
use objects::fields::{flag, items, text};
use serde_json::{Value, json};
use settings::cluster_file::{self, Part, Target};
use settings::flags::name_and_value;
use settings::logging::LogOptions;

use super::config::{Configuration, Role, texts};

/// The command lines that a configuration becomes.
#[derive(Parser)]
struct Cli {
    #[command(flatten)]
    log: LogOptions,
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand)]
enum Command {
    Server(Box<settings::server::Arguments>),
    Agent(Box<settings::agent::Arguments>),
}

/// Fields of the ClusterConfiguration that are one flag each.
const PLAIN: [(&str, &str); 8] = [
    ("networking.serviceSubnet", "service-cluster-ip-range"),
    ("networking.podSubnet", "cluster-cidr"),
    ("encryptionAlgorithm", "key-algorithm"),
    ("certificateValidityPeriod", "cert-lifetime"),
    ("caCertificateValidityPeriod", "ca-lifetime"),
    ("etcd.external.caFile", "etcd-cafile"),
    ("etcd.external.certFile", "etcd-certfile"),
    ("etcd.external.keyFile", "etcd-keyfile"),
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
    fn add(&mut self, field: &str, name: &str, value: &str) {
        if !value.is_empty() {
            self.0.push((field.to_owned(), format!("--{name}={value}")));
        }
    }
}

/// The arguments of this binary, as its own parser accepts them.
pub fn command(config: &Configuration, further: &[String]) -> anyhow::Result<Vec<String>> {
    let mut flags = node_flags(config);
    if config.is_server() {
        add_server_flags(&mut flags, config);
        flags = with_extra_flags(&flags, config)?;
        add_kubelet_configuration(&mut flags, config, further);
    } else {
        for (name, value) in extra(&config.node, KUBELET_FLAGS) {
            flags.0.push((KUBELET_FLAGS.to_owned(), format!("--{name}={value}")));
        }
    }
    let name = if config.is_server() { "server" } else { "agent" };
    let words = [name.to_owned()].into_iter().chain(flags.0.iter().map(|(_, flag)| flag.clone()));
    let words: Vec<String> = words.chain(further.iter().cloned()).collect();
    let line = ["coracle".into()].into_iter().chain(words.iter().map(Into::into)).collect();
    let line = cluster_file::expand(line)?;
    let line = if config.is_server() {
        line
    } else {
        settings::kubelet::upstream::translate(line).context(KUBELET_FLAGS)?
    };
    let error = match Cli::try_parse_from(line).map(|cli| cli.command) {
        Ok(Command::Server(all)) => {
            return super::server_check::check(*all, &flags.0).map(|()| words);
        }
        Ok(Command::Agent(_)) => return Ok(words),
        Err(error) => error,
    };
    let error = error.to_string();
    let reason = error.trim_start_matches("error: ").split("\n\n").next().unwrap_or_default();
    let is_named =
        |flag: &str| reason.split(['\'', ' ']).any(|word| flag.split('=').next() == Some(word));
    let field = flags
        .0
        .iter()
        .rfind(|(_, flag)| is_named(flag))
        .map_or("flags", |(field, _)| field.as_str());
    bail!("{field}: {reason}; see `coracle {name} --help`")
}

fn extra<'a>(document: &'a Value, path: &str) -> Vec<(&'a str, &'a str)> {
    items(document, path).iter().map(|flag| (text(flag, "name"), text(flag, "value"))).collect()
}

fn node_flags(config: &Configuration) -> Flags {
    let (mut flags, node) = (Flags::default(), &config.node["nodeRegistration"]);
    flags.add("nodeRegistration.name", "node-name", &config.node_name());
    for taint in items(node, "taints") {
        let [key, value, effect] = ["key", "value", "effect"].map(|field| text(taint, field));
        flags.add("nodeRegistration.taints", "node-taints", &format!("{key}={value}:{effect}"));
    }
    flags.add("nodeRegistration.criSocket", "container-runtime-endpoint", text(node, "criSocket"));
    if flag(&config.cluster, "proxy.disabled") {
        flags.0.push(("proxy.disabled".to_owned(), "--no-proxy".to_owned()));
    }
    flags
}

fn add_server_flags(flags: &mut Flags, config: &Configuration) {
    flags.add(
        "localAPIEndpoint.advertiseAddress",
        "advertise-address",
        &config.address().to_string(),
    );
    flags.add("localAPIEndpoint.bindPort", "secure-port", &config.port().to_string());
    flags.add("apiServer.certSANs", "tls-san", &config.api_names().join(","));
    let domain = text(&config.cluster, "networking.dnsDomain");
    if domain != dns::addon::DOMAIN {
        flags.add("networking.dnsDomain", "cluster-domain", domain);
    }
    let endpoints = "etcd.external.endpoints";
    flags.add(endpoints, "etcd-servers", &texts(&config.cluster, endpoints).join(","));
    PLAIN.iter().for_each(|(field, name)| flags.add(field, name, text(&config.cluster, field)));
}

/// A server's flags with those of its parts, none of which may contradict another.
fn with_extra_flags(flags: &Flags, config: &Configuration) -> anyhow::Result<Flags> {
    let mut all = cluster_file::Flags::new(Target::Server);
    for (field, word) in &flags.0 {
        let (name, value) = name_and_value(word);
        all.add(field, name, value);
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
    let (added, verdict) = all.finish();
    for warning in verdict? {
        eprintln!("warning: {warning}");
    }
    Ok(Flags(added))
}

/// Adds what the flags leave open. Workers read the same document and may honour more, so nothing is refused.
fn add_kubelet_configuration(flags: &mut Flags, config: &Configuration, further: &[String]) {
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
    let mut own =
        cluster_file::Flags::new(Target::Server).yielding_to(&Vec::from_iter(words.cloned()));
    own.add_kubelet_document("KubeletConfiguration", document, Path::new("/kubelet.yaml"));
    let (added, verdict) = own.finish();
    // The checks of the configuration have told the settings that have no effect.
    if let Err(refusals) = verdict {
        eprintln!("warning: the node of a server does without these: {refusals}");
    }
    flags.0.extend(added);
}
