//! From a configuration to the command line of `coracle server` or `coracle agent`.

use anyhow::{Context, bail, ensure};
use clap::Parser;
use objects::fields::{flag, items, text};
use serde_json::Value;

use super::config::{Configuration, texts};
use crate::logging::LogOptions;
use crate::server;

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
    Server(Box<server::Arguments>),
    Agent(Box<server::agent::Arguments>),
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

/// Flags of other components that mean the same to a server; `--bind-address`, for one, does not.
const SHARED: [(&str, &[&str]); 2] = [
    ("controllerManager.extraArgs", &["cluster-signing-duration", "node-cidr-mask-size"]),
    ("scheduler.extraArgs", &[]),
];
const KUBELET_FLAGS: &str = "nodeRegistration.kubeletExtraArgs";

/// Flags, each with the field that it comes from.
#[derive(Default)]
struct Flags(Vec<(&'static str, String)>);

impl Flags {
    fn add(&mut self, field: &'static str, name: &str, value: &str) {
        if !value.is_empty() {
            self.0.push((field, format!("--{name}={value}")));
        }
    }
}

/// The arguments of this binary, as its own parser accepts them.
pub fn command(config: &Configuration, further: &[String]) -> anyhow::Result<Vec<String>> {
    let mut flags = node_flags(config)?;
    if config.is_server() {
        add_server_flags(&mut flags, config);
        add_extra_flags(&mut flags, &config.cluster)?;
    }
    let name = if config.is_server() { "server" } else { "agent" };
    let words = [name.to_owned()].into_iter().chain(flags.0.iter().map(|(_, flag)| flag.clone()));
    let words: Vec<String> = words.chain(further.iter().cloned()).collect();
    let line = ["coracle".into()].into_iter().chain(words.iter().map(Into::into)).collect();
    let line = if config.is_server() {
        line
    } else {
        crate::alone::kubelet::translate(line).context(KUBELET_FLAGS)?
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
    let field =
        flags.0.iter().rfind(|(_, flag)| is_named(flag)).map_or("flags", |(field, _)| field);
    bail!("{field}: {reason}; see `coracle {name} --help`")
}

fn extra<'a>(document: &'a Value, path: &str) -> Vec<(&'a str, &'a str)> {
    items(document, path).iter().map(|flag| (text(flag, "name"), text(flag, "value"))).collect()
}

fn node_flags(config: &Configuration) -> anyhow::Result<Flags> {
    let (mut flags, node) = (Flags::default(), &config.node["nodeRegistration"]);
    flags.add("nodeRegistration.name", "node-name", &config.node_name());
    for taint in items(node, "taints") {
        let [key, value, effect] = ["key", "value", "effect"].map(|field| text(taint, field));
        flags.add("nodeRegistration.taints", "node-taints", &format!("{key}={value}:{effect}"));
    }
    flags.add("nodeRegistration.criSocket", "container-runtime-endpoint", text(node, "criSocket"));
    for (name, value) in extra(&config.node, KUBELET_FLAGS) {
        if name == "node-ip" && config.is_server() {
            let is_same = value.parse() == Ok(config.address());
            ensure!(
                is_same,
                "{KUBELET_FLAGS}: a server has one address; make node-ip its advertiseAddress"
            );
        } else {
            flags.0.push((KUBELET_FLAGS, format!("--{name}={value}")));
        }
    }
    if flag(&config.cluster, "proxy.disabled") {
        flags.0.push(("proxy.disabled", "--no-proxy".to_owned()));
    }
    Ok(flags)
}

fn add_server_flags(flags: &mut Flags, config: &Configuration) {
    flags.add(
        "localAPIEndpoint.advertiseAddress",
        "advertise-address",
        &config.address().to_string(),
    );
    flags.add("localAPIEndpoint.bindPort", "secure-port", &config.port().to_string());
    flags.add("apiServer.certSANs", "tls-san", &config.api_names().join(","));
    let endpoints = "etcd.external.endpoints";
    flags.add(endpoints, "etcd-servers", &texts(&config.cluster, endpoints).join(","));
    PLAIN.iter().for_each(|(field, name)| flags.add(field, name, text(&config.cluster, field)));
}

fn add_extra_flags(flags: &mut Flags, cluster: &Value) -> anyhow::Result<()> {
    let field = "apiServer.extraArgs";
    let given =
        extra(cluster, field).into_iter().map(|(name, value)| format!("--{name}={value}").into());
    let translated = crate::alone::apiserver::translate(given.collect()).context(field)?;
    flags.0.extend(translated.iter().map(|flag| (field, flag.to_string_lossy().into_owned())));
    for (field, known) in SHARED {
        for (name, value) in
            extra(cluster, field).into_iter().filter(|flag| *flag != ("profiling", "false"))
        {
            ensure!(
                known.contains(&name),
                "{field}: {name} cannot be set within a server; remove it, or run the component alone"
            );
            flags.add(field, name, value);
        }
    }
    Ok(())
}
