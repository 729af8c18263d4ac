//! The flags and commands of `coracle server`.

use std::net::IpAddr;
use std::path::PathBuf;

use local::choice::ClusterChoice;
use local::exit::Usage;
use local::output::OutputFlag;
use serde_json::Value;

use crate::cluster::options::{Host, Options};
use crate::token::TokenFlags;

/// Longest node name: it is also the value of a label.
const MAX_NAME: usize = 63;
const MAX_DNS_NAME: usize = 253;

#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Arguments {
    #[command(subcommand)]
    pub command: Option<Command>,
    #[command(flatten)]
    pub flags: ServerFlags,
    #[command(flatten)]
    pub up: Options,
}

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// List the servers of the cluster
    List {
        #[command(flatten)]
        format: OutputFlag,
        #[command(flatten)]
        cluster: ClusterFlags,
    },
    /// Remove a server, running or lost, with its Node
    Remove {
        #[arg(value_parser = node_name)]
        name: String,
        #[command(flatten)]
        cluster: ClusterFlags,
    },
    /// Remove the server of this data directory; it stops its pods and ends
    Leave(ClusterFlags),
    /// Print an administrator's kubeconfig for other hosts, with a context for each server
    Kubeconfig(ClusterFlags),
    /// Make this stopped server the only one, after the majority is lost for good
    ///
    /// It refuses while a quorum of the others is within reach. Writes that had not reached this server stay
    /// only in the directories of the others: keep these, and join the others with new ones.
    Recover(OwnChoice),
}

// A global flag would take the value that `server` itself has from the environment.
#[derive(Debug, clap::Args)]
#[command(mut_args(|flag| flag.global(false)))]
pub struct OwnChoice {
    #[command(flatten)]
    pub choice: ClusterChoice,
}

#[derive(Debug, clap::Args)]
pub struct ClusterFlags {
    #[command(flatten)]
    pub own: OwnChoice,
    /// Kubeconfig with a certificate in system:masters [default: admin.kubeconfig in the data directory]
    #[arg(long, value_name = "FILE", conflicts_with = "cluster")]
    pub kubeconfig: Option<PathBuf>,
}

#[derive(Debug, clap::Args)]
pub struct ServerFlags {
    /// Any server of the cluster to join; without it, the first start founds a cluster
    #[arg(long, value_name = "URL", value_parser = server_url)]
    pub server: Option<String>,
    #[command(flatten)]
    pub token: TokenFlags,
    /// Remove this lost server before joining
    #[arg(long, value_name = "NAME", requires = "server", value_parser = node_name)]
    pub replace: Option<String>,
    /// Name of this server and of its node [default: that of the first start, or this host's]
    #[arg(long, value_name = "NAME", value_parser = node_name)]
    pub node_name: Option<String>,
    /// Address at which other hosts reach this one [default: --bind-address, or that of the default route]
    #[arg(long, alias = "node-ip", value_name = "IP", value_parser = unicast)]
    advertise_address: Option<IpAddr>,
    /// A free address of the servers' link, which one of them holds for the API; the same on all
    #[arg(long, value_name = "IP", value_parser = unicast)]
    pub vip: Option<IpAddr>,
    /// Address of the `coracle witness` with which either of two servers goes on alone; the same on both
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "etcd_servers", value_parser = host_and_port)]
    pub witness: Option<String>,
    /// Labels to register the node with: a=b,c=d
    #[arg(long, value_name = "LABELS", value_delimiter = ',', value_parser = crate::kubelet::options::label)]
    node_labels: Vec<(String, String)>,
    /// Taints to register the node with: key=value:effect, separated by commas
    #[arg(long, value_name = "TAINTS", value_delimiter = ',', value_parser = crate::kubelet::options::taint)]
    node_taints: Vec<Value>,
}

impl ServerFlags {
    /// Checks the flags of `up`, and makes them a server's.
    pub fn apply(&self, up: &mut Options) -> Result<(), Usage> {
        let of_one_host = [
            ("--ephemeral", up.ephemeral),
            ("--memory", up.memory),
            ("--nodes", up.nodes > 1),
            ("--no-etcd-listener", up.no_etcd_listener),
            ("--registry", up.local_registry.registry),
        ];
        if let Some((flag, _)) = of_one_host.iter().find(|(_, is_given)| *is_given) {
            return Err(Usage(format!("{flag} is for a cluster of one process: use `coracle up`")));
        }
        let is_heard = |vip: IpAddr| {
            up.bind_address.is_unspecified() && (vip.is_ipv4() || up.bind_address.is_ipv6())
        };
        if self.vip.is_some_and(|vip| !is_heard(vip)) {
            return Err(Usage("--vip needs --bind-address 0.0.0.0, or :: for IPv6; name this host's own address with --advertise-address".to_owned()));
        }
        if up.services.ingress && self.server.is_some() && self.vip.is_none() {
            return Err(Usage(
                "--ingress on a further server needs --vip: an Ingress has one address".to_owned(),
            ));
        }
        // Other hosts rely on the ports, so no free one is taken instead.
        up.secure_port.get_or_insert(6443);
        if !up.etcd.is_external() {
            up.client_port.get_or_insert(2379);
            up.peer_port.get_or_insert(2380);
        }
        let role = ("node-role.kubernetes.io/control-plane".to_owned(), String::new());
        up.host = Host {
            is_server: true,
            address: self.advertise_address,
            vip: self.vip,
            api_names: self.vip.iter().map(ToString::to_string).collect(),
            labels: [&[role], &self.node_labels[..]].concat(),
            taints: self.node_taints.clone(),
            ..Host::default()
        };
        up.check()
    }
}

pub fn server_url(text: &str) -> Result<String, &'static str> {
    let url = crate::api::etcd::endpoint(text).ok();
    let url = url.filter(|url| url.starts_with("https://") && !url.contains(['@', '?']));
    url.ok_or("a URL such as https://10.0.0.1:6443 is expected")
}

pub fn node_name(text: &str) -> Result<String, &'static str> {
    let is_valid = text.len() <= MAX_NAME && is_dns_name(text);
    is_valid
        .then(|| text.to_owned())
        .ok_or("a lower-case DNS name of at most 63 characters is expected")
}

pub fn alternative_name(text: &str) -> Result<String, &'static str> {
    let name = text.to_ascii_lowercase();
    let is_valid =
        name.parse::<IpAddr>().is_ok() || is_dns_name(name.strip_prefix("*.").unwrap_or(&name));
    is_valid.then_some(name).ok_or("a DNS name or an IP address is expected")
}

fn is_dns_name(text: &str) -> bool {
    let is_label = |label: &str| {
        !label.is_empty()
            && label.trim_matches('-') == label
            && label.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
    };
    text.len() <= MAX_DNS_NAME && text.split('.').all(is_label)
}

fn unicast(text: &str) -> Result<IpAddr, &'static str> {
    let address =
        text.parse().ok().filter(|ip: &IpAddr| !ip.is_unspecified() && !ip.is_multicast());
    address.ok_or("the address of one host, such as 10.0.0.1, is expected")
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
        let parsed = crate::flags::parse::<super::Arguments>(&Vec::from_iter(line.split(' ')));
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
