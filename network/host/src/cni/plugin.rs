//! This network as a CNI plug-in: a bridge, a pair of interfaces and an address of the node's range.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use findings::{LetterCase, Refusals};
use ipnet::{Ipv4Net, Ipv6Net};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Lease, result};
use crate::link::Netlink;
use crate::names::fnv1a;
use crate::overlay::SubnetEnv;
use crate::pod::POD_INTERFACE;
use crate::{Error, Ipam, LinkOptions, Names, PodLink, PodSettings, ipam, ipv6, nat, netns};

const VERSIONS: [&str; 5] = ["0.3.0", "0.3.1", "0.4.0", "1.0.0", "1.1.0"];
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
    /// Directory in which a node with the built-in runtime has planned its pods' links.
    leases: Option<PathBuf>,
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
    #[error(
        "this network gives only eth0 to its node's pods: for other uses, copy the file without \"leases\", and with another \"subnet\" and \"bridge\""
    )]
    NoLease,
    #[error("the network is not available: {0}")]
    Unavailable(Box<Failure>),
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
            Self::Name(_) | Self::NoLease => 7,
            Self::NoSubnet(_) => 11,
            Self::Unavailable(_) => 50,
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
        return Ok(Some(json!({"cniVersion": "1.1.0", "supportedVersions": VERSIONS})));
    }
    let mut input = Vec::new();
    std::io::stdin()
        .take(MAX_INPUT)
        .read_to_end(&mut input)
        .map_err(Error::io("read", "standard input"))?;
    let input: Value = serde_json::from_slice(&input)?;
    let config: Config = findings::read(&input, LetterCase::Any)?;
    config.validate()?;
    match command.as_str() {
        "STATUS" => config.status().map_err(|cause| Failure::Unavailable(Box::new(cause)))?,
        "GC" => collect_garbage(&config, &input)?,
        _ => return answer_for_container(&command, &config, &input["prevResult"]),
    }
    Ok(None)
}

fn answer_for_container(
    command: &str,
    config: &Config,
    previous: &Value,
) -> Result<Option<Value>, Failure> {
    let container = variable("CNI_CONTAINERID")?;
    let interface = variable("CNI_IFNAME")?;
    let describe =
        |link: PodLink| result::describe(&link, &interface, &config.cni_version, previous);
    if let Some(leases) = &config.leases {
        if container.contains('/') {
            return Err(Failure::Variable("CNI_CONTAINERID"));
        }
        let link = Lease::new(leases, &container).read()?.filter(|_| interface == POD_INTERFACE);
        return Ok(follow_lease(command, link, config.mtu)?.map(describe));
    }
    let _lock = config.lock()?;
    let call = Call::new(config, &container, &interface);
    match command {
        "ADD" => call.add().map(describe).map(Some),
        "DEL" => call.delete().map(|()| None),
        "CHECK" => call.check().map(|()| None),
        _ => Err(Failure::Variable("CNI_COMMAND")),
    }
}

/// Returns the link if the command has created it.
fn follow_lease(
    command: &str,
    link: Option<PodLink>,
    mtu: Option<u32>,
) -> Result<Option<PodLink>, Failure> {
    match (command, link) {
        ("ADD", Some(planned)) => {
            let link = PodLink { netns: sandbox()?, ..planned };
            connect(&link, POD_INTERFACE, mtu)?;
            return Ok(Some(link));
        }
        ("CHECK", Some(link)) => {
            Netlink::open()?.index(&link.veth)?;
            check_address(link.address)?;
        }
        ("DEL", Some(link)) => Netlink::open()?.delete(&link.veth)?,
        ("DEL", None) => {}
        ("ADD" | "CHECK", None) => return Err(Failure::NoLease),
        _ => return Err(Failure::Variable("CNI_COMMAND")),
    }
    Ok(None)
}

/// Detaches the containers that the runtime no longer lists. A node with leases does that itself.
fn collect_garbage(config: &Config, input: &Value) -> Result<(), Failure> {
    let valid = input.get("cni.dev/valid-attachments").filter(|_| config.leases.is_none());
    let Some(valid) = valid else { return Ok(()) };
    let _lock = config.lock()?;
    let Some(addresses) = Ipam::existing(&config.addresses())? else { return Ok(()) };
    let mut result = Ok(());
    for (container, interface) in addresses.holders().filter_map(|one| one.rsplit_once('/')) {
        let is_same = |one: &Value| one["containerID"] == container && one["ifname"] == interface;
        if !valid.as_array().into_iter().flatten().any(is_same) {
            result = result.and(Call::new(config, container, interface).delete());
        }
    }
    result
}

fn connect(link: &PodLink, interface: &str, mtu: Option<u32>) -> Result<(), Error> {
    let host = Netlink::open()?;
    let pod = Netlink::open_in(&link.netns)?;
    let namespace =
        File::open(&link.netns).map_err(Error::io("open namespace", link.netns.as_str()))?;
    for (netlink, index) in link.connect(&host, &pod, &namespace, interface)? {
        let Some(mtu) = mtu else { break };
        netlink.set_mtu(index, &link.veth, mtu)?;
    }
    ipv6::ignore_advertisements(&link.veth);
    link.route_to_pod()
}

fn check_address(address: Ipv4Addr) -> Result<(), Failure> {
    // Only an address of the namespace can be bound there.
    let bound = netns::within(&sandbox()?, move || std::net::UdpSocket::bind((address, 0)))?;
    bound.map(drop).map_err(|_| Failure::Detached)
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

impl Config {
    fn validate(&self) -> Result<(), Failure> {
        if !VERSIONS.contains(&self.cni_version.as_str()) {
            return Err(Failure::Version(self.cni_version.clone()));
        }
        if self.name.is_empty() || self.name.contains('/') {
            return Err(Failure::Name(self.name.clone()));
        }
        Ok(())
    }

    fn directory(&self) -> &Path {
        self.data_dir.as_deref().unwrap_or(Path::new("/var/lib/cni/coracle"))
    }

    /// Runtimes call for many pods at once.
    fn lock(&self) -> Result<File, Error> {
        let directory = self.directory();
        let opened = fs::create_dir_all(directory).and_then(|()| File::open(directory));
        let locked = opened.and_then(|file| file.lock().map(|()| file));
        locked.map_err(Error::io("lock", directory.to_string_lossy()))
    }

    fn addresses(&self) -> PathBuf {
        match &self.node_dir {
            Some(node) => node.join(ipam::FILE),
            None => self.directory().join(format!("{}.json", self.name)),
        }
    }

    /// Fails while the node's range is unknown, or a node with leases has no bridge.
    fn status(&self) -> Result<(), Failure> {
        if let (Some(_), Some(bridge)) = (&self.leases, &self.bridge) {
            Netlink::open()?.index(bridge)?;
        }
        self.node().map(drop)
    }

    fn node(&self) -> Result<Node, Failure> {
        let Config { subnet, subnet6, routed, mtu, ref subnet_file, .. } = *self;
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
}

/// A call for which the plug-in manages the address. Its maker holds [`Config::lock`].
struct Call<'a> {
    config: &'a Config,
    interface: &'a str,
    /// Container and interface.
    holder: String,
    veth: String,
    /// The name on another bridge than a cluster's, and that which earlier versions gave every pod.
    plain_veth: String,
    addresses: PathBuf,
    settings: PodSettings,
}

impl<'a> Call<'a> {
    fn new(config: &'a Config, container: &str, interface: &'a str) -> Self {
        let holder = format!("{container}/{interface}");
        let hash = fnv1a(format!("{}/{holder}", config.name).as_bytes()) >> 20;
        let plain_veth = format!("veth{hash:011x}");
        // A cluster's rules know its routed pods by the names of their interfaces.
        let cluster = config.bridge.as_deref().and_then(Names::owner_of);
        let veth =
            cluster.map_or(plain_veth.clone(), |names| names.veth(&format!("{:08x}", hash as u32)));
        let addresses = config.addresses();
        let settings = config.node_dir.as_deref().map(PodSettings::read).unwrap_or_default();
        Self { config, interface, holder, veth, plain_veth, addresses, settings }
    }

    fn add(&self) -> Result<PodLink, Failure> {
        let (node, sandbox) = (self.config.node()?, sandbox()?);
        let mut addresses = Ipam::open(&self.addresses, node.subnet)?;
        let is_new = addresses.of(&self.holder).is_none();
        let address = addresses.assign_with(&self.holder, &self.settings.blocks)?;
        let attached = self.attach(sandbox, node, address);
        if attached.is_err() && is_new {
            let _ = self.delete(); // The first failure is the one to report.
        }
        Ok(attached?)
    }

    fn attach(&self, netns: String, node: Node, address: Ipv4Addr) -> Result<PodLink, Error> {
        let Node { subnet, subnet6, routed, mtu } = node;
        let name = self.config.bridge.as_deref().unwrap_or("cni0");
        let ipv6 = subnet6.map(|node| (ipv6::address(node, subnet, address), ipv6::gateway(node)));
        // A cluster's policies and Services rely on it.
        let routed = routed || Names::owner_of(name).is_some() || !subnet.contains(&address);
        let link = PodLink {
            netns,
            veth: self.veth.clone(),
            bridge: Netlink::open()?.bridge(name, subnet)?,
            address,
            prefix_len: subnet.prefix_len(),
            gateway: ipam::gateway(subnet),
            options: LinkOptions { routed, mtu: self.settings.route_mtu(), ipv6 },
        };
        if let Some(node) = subnet6 {
            ipv6::route_on(name, node)?;
        }
        connect(&link, self.interface, mtu)?;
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
        check_address(address)
    }
}
