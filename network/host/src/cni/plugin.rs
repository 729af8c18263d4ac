//! This network as a CNI plug-in: a bridge, a pair of interfaces and an address of the node's range.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::ExitCode;

use findings::{LetterCase, Refusals};
use ipnet::{Ipv4Net, Ipv6Net};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::link::Netlink;
use crate::names::fnv1a;
use crate::overlay::SubnetEnv;
use crate::{Error, Ipam, LinkOptions, Names, PodLink, PodSettings, ipam, ipv6, nat, netns};

const VERSIONS: [&str; 4] = ["0.3.0", "0.3.1", "0.4.0", "1.0.0"];
const MAX_INPUT: u64 = 1 << 20;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Config {
    cni_version: String,
    name: String,
    subnet: Option<Ipv4Net>,
    subnet6: Option<Ipv6Net>,
    routed: Option<bool>,
    subnet_file: Option<PathBuf>,
    bridge: Option<String>,
    mtu: Option<u32>,
    /// Runtime directory of a kubelet of ours, with which addresses and settings are shared.
    node_dir: Option<PathBuf>,
    data_dir: Option<PathBuf>,
}

#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("cniVersion {0:?} is not one of {VERSIONS:?}")]
    Version(String),
    #[error("{0} is missing or invalid")]
    Variable(&'static str),
    #[error("cannot read the configuration: {0}")]
    Decode(#[from] serde_json::Error),
    #[error("cannot read the configuration: {0}")]
    Fields(#[from] Refusals),
    #[error("the network's name {0:?} must be a file name")]
    Name(String),
    #[error("{0} does not tell the node's range: run `coracle network`, or set \"subnet\"")]
    NoSubnet(PathBuf),
    #[error("the container is not attached as ADD left it")]
    Detached,
    #[error(transparent)]
    Network(#[from] Error),
}

impl Failure {
    /// Codes below 100 are the specification's.
    fn code(&self) -> u32 {
        match self {
            Self::Version(_) => 1,
            Self::Variable(_) => 4,
            Self::Decode(_) | Self::Fields(_) => 6,
            Self::Name(_) => 7,
            Self::NoSubnet(_) => 11,
            Self::Detached | Self::Network(_) => 100,
        }
    }
}

/// True if a runtime has started this process as a plug-in.
pub fn is_plugin_call() -> bool {
    std::env::args_os().len() == 1 && std::env::var_os("CNI_COMMAND").is_some()
}

pub fn plugin_main() -> ExitCode {
    let (output, code) = match answer() {
        Ok(output) => (output, ExitCode::SUCCESS),
        Err(failure) => {
            let error =
                json!({"cniVersion": "1.0.0", "code": failure.code(), "msg": failure.to_string()});
            (Some(error), ExitCode::FAILURE)
        }
    };
    let written = output.map_or(Ok(()), |output| writeln!(std::io::stdout(), "{output}"));
    written.map_or(ExitCode::FAILURE, |()| code)
}

fn answer() -> Result<Option<Value>, Failure> {
    let command = variable("CNI_COMMAND")?;
    if command == "VERSION" {
        return Ok(Some(json!({"cniVersion": "1.0.0", "supportedVersions": VERSIONS})));
    }
    let mut input = Vec::new();
    std::io::stdin()
        .take(MAX_INPUT)
        .read_to_end(&mut input)
        .map_err(Error::io("read", "standard input"))?;
    let config: Value = serde_json::from_slice(&input)?;
    let call = Call::new(findings::read(&config, LetterCase::Any)?)?;
    match command.as_str() {
        "ADD" => call.add().map(Some),
        "DEL" => call.delete().map(|()| None),
        "CHECK" => call.check().map(|()| None),
        _ => Err(Failure::Variable("CNI_COMMAND")),
    }
}

fn variable(name: &'static str) -> Result<String, Failure> {
    std::env::var(name).ok().filter(|value| !value.is_empty()).ok_or(Failure::Variable(name))
}

/// The container's namespace. An absolute path serves as the name of one.
fn sandbox() -> Result<String, Failure> {
    variable("CNI_NETNS")
        .ok()
        .filter(|path| path.starts_with('/'))
        .ok_or(Failure::Variable("CNI_NETNS"))
}

/// The configuration, completed from `subnet.env`.
struct Node {
    subnet: Ipv4Net,
    subnet6: Option<Ipv6Net>,
    routed: bool,
    mtu: Option<u32>,
}

struct Call {
    config: Config,
    interface: String,
    /// Container and interface.
    holder: String,
    veth: String,
    /// The name on another bridge than a cluster's, and that which earlier versions gave every pod.
    plain_veth: String,
    addresses: PathBuf,
    settings: PodSettings,
    /// Runtimes call for many pods at once.
    _lock: File,
}

impl Call {
    fn new(config: Config) -> Result<Self, Failure> {
        if !VERSIONS.contains(&config.cni_version.as_str()) {
            return Err(Failure::Version(config.cni_version));
        }
        if config.name.is_empty() || config.name.contains('/') {
            return Err(Failure::Name(config.name));
        }
        let interface = variable("CNI_IFNAME")?;
        let holder = format!("{}/{interface}", variable("CNI_CONTAINERID")?);
        let hash = fnv1a(format!("{}/{holder}", config.name).as_bytes()) >> 20;
        let plain_veth = format!("veth{hash:011x}");
        // A cluster's rules know its routed pods by the names of their interfaces.
        let cluster = config.bridge.as_deref().and_then(Names::owner_of);
        let veth =
            cluster.map_or(plain_veth.clone(), |names| names.veth(&format!("{:08x}", hash as u32)));
        let directory = config.data_dir.clone().unwrap_or_else(|| "/var/lib/cni/coracle".into());
        let opened = fs::create_dir_all(&directory).and_then(|()| File::open(&directory));
        let locked = opened.and_then(|file| file.lock().map(|()| file));
        let _lock = locked.map_err(Error::io("lock", directory.to_string_lossy()))?;
        let (addresses, settings) = match &config.node_dir {
            Some(node) => (node.join(ipam::FILE), PodSettings::read(node)),
            None => (directory.join(format!("{}.json", config.name)), PodSettings::default()),
        };
        Ok(Self { config, interface, holder, veth, plain_veth, addresses, settings, _lock })
    }

    fn node(&self) -> Result<Node, Failure> {
        let Config { subnet, subnet6, routed, mtu, ref subnet_file, .. } = self.config;
        if let Some(subnet) = subnet {
            return Ok(Node { subnet: subnet.trunc(), subnet6, routed: routed == Some(true), mtu });
        }
        let path = subnet_file.clone().unwrap_or_else(|| SubnetEnv::PATH.into());
        let env = SubnetEnv::parse(&fs::read_to_string(&path).unwrap_or_default());
        let env = env.ok_or(Failure::NoSubnet(path))?;
        Ok(Node {
            subnet: env.subnet,
            subnet6: subnet6.or(env.ipv6.map(|ranges| ranges.node)),
            routed: routed.unwrap_or(env.routed),
            mtu: mtu.or(Some(env.mtu)),
        })
    }

    fn add(&self) -> Result<Value, Failure> {
        let (node, sandbox) = (self.node()?, sandbox()?);
        let mut addresses = Ipam::open(&self.addresses, node.subnet)?;
        let is_new = addresses.of(&self.holder).is_none();
        let address = addresses.assign_with(&self.holder, &self.settings.blocks)?;
        let attached = self.attach(sandbox, node, address);
        if attached.is_err() && is_new {
            let _ = self.delete(); // The first failure is the one to report.
        }
        Ok(self.result(&attached?))
    }

    fn result(&self, link: &PodLink) -> Value {
        let (mut ips, mut routes) = (Vec::new(), Vec::new());
        let mut add = |version: &str, address: String, gateway: Value, all: &str| {
            let mut ip = json!({"address": address, "gateway": gateway, "interface": 1});
            if self.config.cni_version.starts_with("0.") {
                ip["version"] = json!(version);
            }
            ips.push(ip);
            routes.push(json!({"dst": all, "gw": gateway}));
        };
        let (prefix_len, gateway) = link.ipv4();
        add("4", format!("{}/{prefix_len}", link.address), json!(gateway), "0.0.0.0/0");
        if let Some((address, gateway)) = link.ipv6() {
            add("6", format!("{address}/128"), json!(gateway), "::/0");
        }
        json!({
            "cniVersion": self.config.cni_version,
            "interfaces": [{"name": self.veth}, {"name": self.interface, "sandbox": link.netns}],
            "ips": ips,
            "routes": routes,
        })
    }

    fn attach(&self, netns: String, node: Node, address: Ipv4Addr) -> Result<PodLink, Error> {
        let Node { subnet, subnet6, routed, mtu } = node;
        let (host, pod) = (Netlink::open()?, Netlink::open_in(&netns)?);
        let namespace = File::open(&netns).map_err(Error::io("open namespace", netns.as_str()))?;
        let name = self.config.bridge.as_deref().unwrap_or("cni0");
        let ipv6 = subnet6.map(|node| (ipv6::address(node, subnet, address), ipv6::gateway(node)));
        let routed = routed || self.settings.routed || !subnet.contains(&address);
        let link = PodLink {
            netns,
            veth: self.veth.clone(),
            bridge: host.bridge(name, subnet)?,
            address,
            prefix_len: subnet.prefix_len(),
            gateway: ipam::gateway(subnet),
            options: LinkOptions { routed, mtu: self.settings.route_mtu(), ipv6 },
        };
        link.prepare_bridge()?;
        if let Some(node) = subnet6 {
            ipv6::route_on(name, node)?;
        }
        for (netlink, index) in link.connect(&host, &pod, &namespace, &self.interface)? {
            let Some(mtu) = mtu else { break };
            netlink.set_mtu(index, &self.veth, mtu)?;
        }
        ipv6::ignore_advertisements(&self.veth);
        nat::enable_forwarding().map(|()| link)
    }

    /// Needs neither the namespace nor `subnet.env`, which a reboot takes away.
    fn delete(&self) -> Result<(), Failure> {
        let netlink = Netlink::open()?;
        netlink.delete(&self.veth)?;
        netlink.delete(&self.plain_veth)?;
        Ok(Ipam::existing(&self.addresses)?
            .map_or(Ok(()), |mut addresses| addresses.release(&self.holder))?)
    }

    fn check(&self) -> Result<(), Failure> {
        let address =
            Ipam::existing(&self.addresses)?.and_then(|addresses| addresses.of(&self.holder));
        let address = address.ok_or(Failure::Detached)?;
        let netlink = Netlink::open()?;
        if netlink.find(&self.plain_veth)?.is_none() {
            netlink.index(&self.veth)?;
        }
        // Only an address of the namespace can be bound there.
        let bound = netns::within(&sandbox()?, move || std::net::UdpSocket::bind((address, 0)))?;
        bound.map(drop).map_err(|_| Failure::Detached)
    }
}
