//! The settings of `coracle server`.

use std::net::IpAddr;

use local::exit::Usage;

use crate::cluster::{Host, Settings};
use crate::declaration::Declared;
use crate::flags::{node_name, unicast};
use crate::kinds::{Input, Secret};
use crate::of_server::{BackupSchedule, KubeconfigOutput, VolumesPlace};
use crate::token::TokenFlags;
use crate::{Key, OfRole, Record, Role, key};

#[derive(Debug, Declared)]
#[command(mut_args(for_server))]
pub struct ServerSettings {
    #[command(flatten)]
    pub flags: ServerFlags,
    #[command(flatten)]
    pub up: Settings,
}

fn for_server(flag: clap::Arg) -> clap::Arg {
    const CONFIG: &str = "The cluster's settings as a coracle.yaml, or in kind's or k3s's format, - for standard input; flags override it";
    // `ServerFlags::check` refuses these.
    let of_one_process = [
        key!("ephemeral"),
        key!("memory"),
        key!("no-etcd-listener"),
        key!("registry"),
        key!("registry-port"),
    ];
    match Key::from_flag(&flag) {
        key if key == key!("config") => flag.help(CONFIG),
        key if key == key!("bind-address") => {
            flag.help("Address to listen on [default: 0.0.0.0]").long_help(None)
        }
        key if of_one_process.contains(&key) => flag.hide(true),
        _ => flag,
    }
}

impl OfRole for ServerSettings {
    const ROLE: Role = Role::Server;
}

impl ServerSettings {
    /// Checked, and with `--hardened` applied.
    pub fn of(record: &Record) -> anyhow::Result<Self> {
        let mut all: Self = record.settings()?;
        all.up.record = record.clone();
        all.up.harden()?;
        all.flags.apply(&mut all.up)?;
        Ok(all)
    }
}

#[derive(Debug, Declared)]
#[setting(scope = EachNode)]
pub struct ServerFlags {
    /// Any server of the cluster to join; without it, the first start creates a cluster
    #[arg(long, value_name = "URL", value_parser = server_url)]
    #[setting(topic = Cluster, common(Server), effect = OneStart, no_export_flag)]
    pub server: Option<String>,
    #[command(flatten)]
    pub token: TokenFlags,
    /// A further token with which only agents can join; put it into the file of --config
    #[arg(long, value_name = "TOKEN")]
    #[setting(topic = Access)]
    pub agent_token: Option<Secret>,
    /// File with that token
    #[arg(long, value_name = "FILE", conflicts_with = "agent_token")]
    #[setting(topic = Access)]
    pub agent_token_file: Option<Input>,
    /// Backend of the pod network between hosts, written to flannel's ConfigMap at each start
    #[arg(long, value_name = "vxlan|host-gw|wireguard-native", value_parser = backend)]
    #[setting(topic = Network, value_aliases("wireguard"))]
    flannel_backend: Option<&'static str>,
    /// Parts that agents leave out from their next start, for another program to take over; give all servers the same
    #[arg(long, value_name = "PARTS", value_delimiter = ',')]
    #[setting(topic = Network)]
    pub agents_without: Vec<crate::node::network::NetworkPart>,
    #[command(flatten)]
    kubeconfig: KubeconfigOutput,
    #[command(flatten)]
    backups: BackupSchedule,
    #[command(flatten)]
    pub volumes: VolumesPlace,
    #[command(flatten)]
    pub k3s: crate::k3s_host::K3sServer,
    /// Remove this lost server before joining
    #[arg(long, value_name = "NAME", requires = "server", value_parser = node_name)]
    #[setting(topic = Store, effect = OneStart)]
    pub replace: Option<String>,
    /// A free address of the servers' subnet, used as the API's virtual IP; the same on all
    #[arg(long, value_name = "IP", value_parser = unicast)]
    #[setting(topic = Cluster, common(Server))]
    #[setting(address = Announced)]
    pub vip: Option<IpAddr>,
    /// Address of the `coracle witness` with which either of two servers can continue alone; the same on both
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "etcd_servers", value_parser = host_and_port)]
    #[setting(topic = Cluster, common(Server))]
    pub witness: Option<String>,
}

impl ServerFlags {
    /// Refuses what no server can have, on whichever host.
    pub fn check(&self, up: &Settings) -> Result<(), Usage> {
        self.backups.check()?;
        let of_one_host = [
            ("--ephemeral", up.ephemeral),
            ("--memory", up.memory),
            ("--nodes", up.nodes > 1),
            ("--no-etcd-listener", up.no_etcd_listener),
            ("--registry", up.local_registry.registry),
        ];
        if let Some((flag, _)) = of_one_host.iter().find(|(_, is_given)| *is_given) {
            return Err(Usage(format!(
                "{flag} is for a cluster of one process: use `coracle up`, or leave it out of the flags and the file"
            )));
        }
        if let Some(vip) = self.vip.filter(|vip| up.advertise_address == Some(*vip)) {
            return Err(Usage(format!(
                "--vip {vip} is this host's own address; choose a free one"
            )));
        }
        let is_heard = |vip: IpAddr| {
            let bound = up.bind_address.unwrap_or(std::net::Ipv4Addr::UNSPECIFIED.into());
            bound.is_unspecified() && (vip.is_ipv4() || bound.is_ipv6())
        };
        if self.vip.is_some_and(|vip| !is_heard(vip)) {
            return Err(Usage("--vip needs --bind-address 0.0.0.0, or :: for IPv6; name this host's own address with --advertise-address".to_owned()));
        }
        Ok(())
    }

    /// Checks the flags of `up`, and makes them a server's.
    pub fn apply(&self, up: &mut Settings) -> Result<(), Usage> {
        self.check(up)?;
        // Other hosts rely on the ports, so no free one is taken instead.
        up.secure_port.get_or_insert(6443);
        if !up.etcd.is_external() {
            up.client_port.get_or_insert(2379);
            up.peer_port.get_or_insert(2380);
        }
        up.host = Host {
            is_server: true,
            vip: self.vip,
            api_names: self.vip.iter().map(ToString::to_string).collect(),
            kubeconfig: self.kubeconfig.clone(),
            backups: self.backups.clone(),
            flannel_backend: self.flannel_backend,
            ..Host::default()
        };
        up.check()
    }
}

/// flannel's name for it. `none` is k3s's word for `--cni-conf-dir`, and is replaced before the settings are used.
fn backend(text: &str) -> Result<&'static str, &'static str> {
    match text {
        "wireguard-native" | "wireguard" => Ok("wireguard"),
        _ => ["vxlan", "host-gw", "none"]
            .into_iter()
            .find(|name| *name == text)
            .ok_or("vxlan, host-gw, wireguard-native or none is expected"),
    }
}

pub fn server_url(text: &str) -> Result<String, &'static str> {
    let url = crate::api::etcd::endpoint(text).ok();
    let url = url.filter(|url| url.starts_with("https://") && !url.contains(['@', '?']));
    url.ok_or("a URL such as https://10.0.0.1:6443 is expected")
}

fn host_and_port(text: &str) -> Result<String, &'static str> {
    let authority = text.parse::<axum::http::uri::Authority>().ok();
    let port = authority
        .filter(|authority| !authority.host().is_empty())
        .and_then(|authority| authority.port_u16());
    port.map(|_| text.to_owned()).ok_or("an address such as 10.0.0.3:2381 is expected")
}

#[cfg(test)]
mod tests {
    fn refusal(line: &str) -> String {
        let parsed = crate::flags::parse::<super::ServerSettings>(&Vec::from_iter(line.split(' ')));
        let applied =
            parsed.and_then(|mut all| all.flags.apply(&mut all.up).map_err(|usage| usage.0));
        applied.err().unwrap_or_default()
    }

    #[test]
    fn refusals_name_the_way_out() {
        assert_eq!(
            refusal("--server https://a:1 --replace b --tls-san *.A.org,::1 --witness w:1"),
            ""
        );
        for (line, part) in [
            ("--memory", "coracle up"),
            ("--server http://a:1", "https://10.0.0.1:6443"),
            ("--replace b", "--server"),
            ("--node-name a/b", "DNS name"),
            ("--tls-san a..b", "DNS name"),
            ("--vip 0.0.0.0", "one host"),
            ("--vip 10.0.0.9 --bind-address 10.0.0.1", "--advertise-address"),
            ("--witness w", "2381"),
            ("--witness w:1 --etcd-servers http://a:1", "--etcd-servers"),
            ("--secure-port 2380", "--peer-port"),
        ] {
            assert!(refusal(line).contains(part), "{line}: {}", refusal(line));
        }
    }

    #[test]
    fn a_name_over_the_limit_is_refused_for_a_server() {
        let named = |length: usize| refusal(&format!("--node-name {}", "n".repeat(length)));
        assert_eq!(named(63), "");
        assert!(named(64).contains("at most 63 characters"), "{}", named(64));
    }
}
