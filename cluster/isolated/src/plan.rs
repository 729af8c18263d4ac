//! The command, the files and the mounts of each node, from the settings of the cluster.

use std::fmt::Write;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};

use anyhow::Context;
use base::file::{PRIVATE, PUBLIC};
use base::order::Order;
use container_runtime::image::links;
use local::data_dir::{self, BOOTSTRAP_KUBECONFIG, Entry};
use local::isolated::{Isolated, KUBELET, VOLUMES};
use local::nodes::{FurtherNode, MAX_NODES};
use network::isolation::{self, MACHINE, MACHINE_NAMES, RESOLVERS};
use objects::fields::text;
use run_process::inside::{API_PORT, CONFINEMENT_VARIABLE};
use settings::cluster::Settings;
use settings::declaration::Scope;
use settings::kinds::Kind;
use settings::{Key, Role, Values, key};

use super::image_cache;
use super::init::{NodeCommand, PROGRAM, SOCKET, Spec};
use super::presence;
use super::root::{File, Mount, Root, Tree};

/// The port of a control plane's store within its node.
pub const STORE_PORT: u16 = 2379;
/// Has the directories of the files that a node writes to the machine, by their flags.
const OUTPUTS: &str = "/run/coracle-outputs";
const SERVER_TOKEN: &str = "/run/coracle-server-token";
/// This binary within a node on which a `--mount` covers [`PROGRAM`].
const UNCOVERED_PROGRAM: &str = "/run/coracle-program/coracle";
const PULL_RECORDS: &str = Entry::PullRecords.name();

pub struct Plan {
    pub options: Settings,
    pub data_dir: PathBuf,
    /// This binary.
    pub program: PathBuf,
    /// The flags with the ports that the Ingress has on the machine, and so on its node: redirects name them.
    pub ingress_ports: Vec<String>,
    /// The addresses at which the machine offers the API.
    pub api_addresses: Vec<IpAddr>,
    /// The machine's files that pulls read without a flag.
    pub pull_settings: Vec<PathBuf>,
    /// The directory of the user's image cache.
    pub image_cache: Option<PathBuf>,
    /// The store into which the machine pulls for isolated nodes.
    pub shared_images: Option<PathBuf>,
    /// The machine's `resolv.conf`.
    pub resolver: String,
    /// The machine's `hosts`, which may have the names of registries.
    pub hosts: String,
    /// For the nodes' machine ids.
    pub seed: String,
    /// The value of [`CONFINEMENT_VARIABLE`].
    pub confinement: Option<String>,
}

/// The secret with which a node joins.
pub enum JoinCredentials {
    /// It has joined before, or is the first.
    None,
    ServerToken(String),
    Invitation {
        kubeconfig: String,
        host_key: String,
    },
}

impl JoinCredentials {
    /// The keys in an agent's data directory that an invitation replaces.
    fn outdated(&self, directory: &Path) -> Vec<PathBuf> {
        let keys = [Entry::AgentKubeconfig, Entry::Pki].map(|entry| entry.at(directory));
        if matches!(self, Self::Invitation { .. }) { keys.into() } else { Vec::new() }
    }

    /// The files of an invitation in an agent's data directory.
    fn files(self, directory: &Path) -> Vec<File> {
        let Self::Invitation { kubeconfig, host_key } = self else { return Vec::new() };
        let texts = [(BOOTSTRAP_KUBECONFIG, kubeconfig), ("pki/host.key", host_key)];
        texts.map(|(name, text)| File { path: directory.join(name), text, mode: PRIVATE }).into()
    }
}

/// The directory of the network namespaces, as mounts that only the machine's process sees.
pub fn namespaces(data_dir: &Path) -> PathBuf {
    run_process::host::rootless::network_directory(&data_dir::runtime_path(data_dir))
}

/// The directory of the sockets that the machine's process offers to nodes.
pub fn sockets(data_dir: &Path) -> PathBuf {
    data_dir::runtime_path(data_dir).join("machine")
}

/// The hard links to blobs that other clusters have too, which no node may write to.
fn image_links(data_dir: &Path) -> PathBuf {
    data_dir::images_path(data_dir).join(links::DIRECTORY)
}

pub fn api_url(number: u32) -> String {
    format!("https://{}:{API_PORT}", isolation::address(number))
}

/// The URL of the first control plane within the nodes' network, for commands.
pub fn internal_api_url(roster: &local::nodes::Roster) -> String {
    let address = isolation::address_in(crate::node_network::of_roster(roster), 1);
    format!("https://{address}:{API_PORT}")
}

impl Plan {
    /// Creates a plan for nodes that share the machine's files. Isolated nodes also need ports and a resolver.
    pub fn new(options: &Settings, data_dir: &Path) -> anyhow::Result<Self> {
        Ok(Self {
            options: options.clone(),
            data_dir: data_dir.to_owned(),
            program: std::env::current_exe().context("cannot find this program's own file")?,
            ingress_ports: Vec::new(),
            api_addresses: Vec::new(),
            pull_settings: Vec::new(),
            image_cache: image_cache::directory(data_dir)?,
            shared_images: None,
            resolver: String::new(),
            hosts: String::new(),
            seed: String::new(),
            confinement: None,
        })
    }

    /// The machine's directories that have to exist before a node starts.
    pub fn directories(&self) -> impl Iterator<Item = PathBuf> {
        let outputs = self.values(Role::Up, 1).1.into_iter().filter(|mount| !mount.read_only);
        outputs.chain(self.shared()).map(|mount| mount.source)
    }

    /// The directories that all nodes have from the cluster's.
    fn shared(&self) -> [Mount; 5] {
        let (path, kubelet) = (&self.data_dir, Path::new(KUBELET));
        [
            Mount::writable(data_dir::images_path(path), data_dir::images_path(kubelet)),
            Mount { target: image_links(kubelet), ..Mount::shown(image_links(path)) },
            Mount::writable(
                data_dir::runtime_path(path).join(PULL_RECORDS),
                kubelet.join(PULL_RECORDS),
            ),
            Mount::writable(Entry::Volumes.at(path), VOLUMES),
            Mount::writable(sockets(path), network::loopback::DIRECTORY),
        ]
    }

    pub fn spec(
        &self,
        all: &Isolated,
        number: u32,
        cgroup: Option<String>,
        credentials: JoinCredentials,
    ) -> Spec {
        let role = match all.is_control_plane(number) {
            true if all.control_planes == 1 => Role::Up,
            true => Role::Server,
            false => Role::Agent,
        };
        let (values, mut mounts) = self.values(role, number);
        mounts.extend(self.pull_settings.iter().map(Mount::shown));
        if role != Role::Agent {
            let source = all.store_directory(&self.data_dir, number);
            let target = self.data_dir_within(role, number);
            mounts.push(Mount::writable(&source, target));
            if source == self.data_dir {
                let shown = Mount::shown(image_links(&source));
                mounts.push(Mount { target: image_links(target), ..shown });
            }
        }
        let named = self.named_mounts(number);
        let is_covered = named.iter().any(|mount| Path::new(PROGRAM).starts_with(&mount.target));
        let program = if is_covered { UNCOVERED_PROGRAM } else { PROGRAM };
        mounts.push(Mount { target: program.into(), ..Mount::shown(&self.program) });
        mounts.extend(self.shared());
        mounts.extend(named);
        let mut words =
            [vec![role.name().to_owned()], values.words(), self.words(role, all, number)].concat();
        let (mut files, outdated) =
            (self.files(all, number), credentials.outdated(Path::new(KUBELET)));
        match credentials {
            JoinCredentials::ServerToken(text) => {
                words.extend([
                    key!("server").flag(api_url(1)),
                    key!("token-file").flag(SERVER_TOKEN),
                ]);
                files.push(File { path: SERVER_TOKEN.into(), text, mode: PRIVATE });
            }
            credentials => files.extend(credentials.files(Path::new(KUBELET))),
        }
        let root = Root {
            tree: Tree::Own {
                directory: all.root(&self.data_dir, number),
                hidden: namespaces(&self.data_dir),
            },
            cgroup,
            claimed: (role == Role::Agent).then(|| KUBELET.into()),
            outdated,
            files,
            mounts,
            images: self.shared_images.clone(),
        };
        let variables = vec![
            ("PATH".to_owned(), local::isolated::PATH.to_owned()),
            image_cache::variable(None),
        ];
        let variables = self.with_confinement(variables);
        let command = NodeCommand { program: program.into(), words, variables };
        let presence = Some(presence::lock_path(&self.data_dir));
        Spec { name: all.name(number), root, command, socket: None, presence }
    }

    /// An agent with the machine's files, whose data directory is `directory`. `resolver` is its `resolv.conf`.
    pub fn further_spec(
        &self,
        (node, directory): (&FurtherNode, &Path),
        (resolver, variables): (String, Vec<(String, String)>),
        cgroup: Option<String>,
        credentials: JoinCredentials,
    ) -> Spec {
        let (mut values, mut mounts) = self.values(Role::Agent, node.number);
        // `--node-name` names the first node alone.
        values.retain(|name| name != key!("node-name"));
        // The node sees the machine's files, so its input files need no mounts.
        mounts.retain(|mount| !mount.read_only);
        mounts.extend(self.shared_with_further(directory));
        let own =
            self.node_words(node.number, directory, &node.name, network::ipam::gateway(node.range));
        let words = [vec![Role::Agent.name().to_owned()], values.words(), own].concat();
        let mut variables = self.with_confinement(variables);
        variables.push(image_cache::variable(self.image_cache.as_deref()));
        variables.extend(image_cache::store_variables(&self.data_dir));
        let (outdated, files) = (credentials.outdated(directory), credentials.files(directory));
        Spec {
            name: node.name.clone(),
            root: Root {
                tree: Tree::Machine { resolver },
                cgroup,
                claimed: None,
                outdated,
                files,
                mounts,
                images: None,
            },
            command: NodeCommand { program: self.program.clone(), words, variables },
            socket: Some(directory.join(SOCKET)),
            presence: Some(presence::lock_path(&self.data_dir)),
        }
    }

    fn with_confinement(&self, mut variables: Vec<(String, String)>) -> Vec<(String, String)> {
        variables
            .extend(self.confinement.clone().map(|text| (CONFINEMENT_VARIABLE.to_owned(), text)));
        variables
    }

    /// The directories that the further node of `directory` has from the first.
    pub fn shared_with_further(&self, directory: &Path) -> [Mount; 3] {
        let path = &self.data_dir;
        [
            Mount::writable(data_dir::images_path(path), data_dir::images_path(directory)),
            Mount::writable(
                Entry::Kubelet.at(path).join(PULL_RECORDS),
                directory.join(PULL_RECORDS),
            ),
            Mount::writable(sockets(path), network::loopback::DIRECTORY),
        ]
    }

    /// The cluster's settings that hold for the node, and the mounts of the files that they name.
    fn values(&self, role: Role, number: u32) -> (Values, Vec<Mount>) {
        let (known, mut values) = (role.command(), self.options.record.values.clone());
        let mut variables = values.left_to_environment(&Role::Up.command());
        variables.retain(|name| !is_node_path(name));
        values.overlay(variables);
        values.retain(|key| {
            let is_in_scope = match key.scope() {
                Some(Scope::EachNode) => true,
                Some(Scope::FirstNode) => number == 1,
                Some(Scope::Machine) | None => false,
            };
            is_in_scope && known.get_arguments().any(|flag| flag.get_long() == Some(key.name()))
        });
        values.set(key!("runtime"), Kind::Plain, "containers");
        let (mut mounts, given) = (Vec::new(), values.clone());
        for (name, kind, items) in given.entries().filter(|(name, ..)| !is_node_path(*name)) {
            let paths = items.iter().map(|item| match kind {
                Kind::Program => Path::new(item.rsplit('=').next().unwrap_or(item)),
                _ => Path::new(item),
            });
            for path in paths.filter(|path| path.is_absolute()) {
                match kind {
                    Kind::Plain | Kind::Secret | Kind::Image => {}
                    Kind::Output => {
                        let (place, file) = (
                            Path::new(OUTPUTS).join(name.name()),
                            path.file_name().unwrap_or_default(),
                        );
                        let own = if number == 1 { String::new() } else { format!("{number}-") };
                        values.set(
                            name,
                            kind,
                            format!("{}/{own}{}", place.display(), file.display()),
                        );
                        mounts.push(Mount::writable(base::file::parent(path), place));
                    }
                    // The node's command names a file that is missing.
                    _ => mounts.extend(path.exists().then(|| Mount::shown(path))),
                }
            }
        }
        (values, mounts)
    }

    fn data_dir_within(&self, role: Role, number: u32) -> &Path {
        match role {
            _ if number == 1 => &self.data_dir,
            Role::Agent => Path::new(KUBELET),
            _ => Path::new(data_dir::OF_ROOT),
        }
    }

    fn node_words(
        &self,
        number: u32,
        data_dir: &Path,
        name: &str,
        address: Ipv4Addr,
    ) -> Vec<String> {
        let mut words = vec![
            key!("data-dir").flag(data_dir.display()),
            key!("node-name").flag(name),
            key!("node-ip").flag(address),
        ];
        words.extend(self.options.parts.marks.taints(number).iter().map(|taint| {
            let [key, value, effect] = ["key", "value", "effect"].map(|field| text(taint, field));
            key!("node-taint").flag(format!("{key}={value}:{effect}"))
        }));
        words
    }

    fn words(&self, role: Role, all: &Isolated, number: u32) -> Vec<String> {
        let data_dir = self.data_dir_within(role, number);
        let mut words =
            self.node_words(number, data_dir, &all.name(number), isolation::address(number));
        if role != Role::Agent {
            words.extend(self.api_addresses.iter().map(|address| key!("tls-san").flag(address)));
        }
        if number == 1 {
            words.extend(self.ingress_ports.iter().cloned());
        }
        words
    }

    /// Outer ones first.
    fn named_mounts(&self, number: u32) -> Vec<Mount> {
        let own =
            self.options.per_node.mount.iter().filter(|one| one.node.is_none_or(|of| of == number));
        let mut mounts = Vec::from_iter(own.map(|one| Mount {
            read_only: one.read_only,
            ..Mount::writable(&one.host_path, &one.node_path)
        }));
        mounts.order_by_key(|mount| mount.target.components().count());
        mounts
    }

    fn files(&self, all: &Isolated, number: u32) -> Vec<File> {
        let name = all.name(number);
        let mut hosts =
            format!("127.0.0.1 localhost\n::1 localhost\n{MACHINE} {}\n", MACHINE_NAMES.join(" "));
        // Also the nodes that may be added later.
        for other in 1..=MAX_NODES {
            let _ = writeln!(hosts, "{} {}", isolation::address(other), all.name(other));
        }
        hosts.push_str(&self.hosts);
        let id = local::files::sha256(format!("{} {name}", self.seed).as_bytes());
        let texts = [
            ("hostname", format!("{name}\n")),
            ("hosts", hosts),
            ("resolv.conf", resolver(&self.resolver)),
            ("machine-id", format!("{}\n", &id[..32])),
            (
                "passwd",
                "root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n".into(),
            ),
            ("group", "root:x:0:\nnogroup:x:65534:\n".into()),
        ];
        texts
            .map(|(name, text)| File { path: Path::new("/etc").join(name), text, mode: PUBLIC })
            .into()
    }
}

/// True for a setting whose path lies within the node. All other paths are the machine's.
fn is_node_path(key: Key) -> bool {
    key.declaration().is_some_and(|setting| setting.is_node_path)
}

/// The machine's `resolv.conf`, with the addresses that stand for its name servers.
fn resolver(of_machine: &str) -> String {
    let conf = base::resolv_conf::ResolvConf::parse(of_machine);
    let servers = RESOLVERS.iter().take(conf.name_servers.len().max(1));
    conf.text_with_servers(&servers.map(|address| (*address).into()).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use local::nodes::Roster;
    use settings::Record;

    use super::*;
    use crate::choice::settle;
    use crate::choice::tests::options;

    fn specs(line: &str) -> Vec<Spec> {
        let options = options(line);
        let all = settle(Roster::default(), &options).expect("new").isolated.expect("isolated");
        let plan = Plan::new(&options, Path::new("/data")).expect("a plan");
        all.nodes
            .keys()
            .map(|number| plan.spec(&all, *number, None, JoinCredentials::None))
            .collect()
    }

    #[test]
    fn each_node_gets_the_settings_that_are_its_own_in_a_form_that_its_command_takes() {
        let line = "--isolated --nodes 3 --control-planes 2 --ingress --max-pods 7 --publish 80:80 --registry \
                    --node-taint a:NoSchedule@3 --audit-log-path /logs/audit.log \
                    --audit-policy-file /policy --mount /proc:/m:ro@3";
        let specs = specs(&line.split_whitespace().collect::<Vec<_>>().join(" "));
        let expected = [
            "server --audit-log-path=/run/coracle-outputs/audit-log-path/audit.log --audit-policy-file=/policy \
             --ingress --max-pods=7 \
             --runtime=containers --data-dir=/data --node-name=coracle-control-plane --node-ip=172.30.255.2",
            "server --audit-log-path=/run/coracle-outputs/audit-log-path/2-audit.log --audit-policy-file=/policy \
             --max-pods=7 \
             --runtime=containers --data-dir=/var/lib/coracle --node-name=coracle-control-plane2 --node-ip=172.30.255.3",
            "agent --max-pods=7 --runtime=containers --data-dir=/var/lib/kubelet --node-name=coracle-worker \
             --node-ip=172.30.255.4 --node-taint=a=:NoSchedule",
        ];
        for (spec, expected) in specs.iter().zip(expected) {
            assert_eq!(spec.command.words.join(" "), expected);
            let record = Record::unresolved(&spec.command.words, Path::new("/")).expect(expected);
            record.check().expect(expected);
        }
        let has = |at: usize, source: &str| {
            specs[at].root.mounts.iter().any(|one| one.source == Path::new(source))
        };
        assert_eq!([0, 1, 2].map(|at| has(at, "/data")), [true, false, false]);
        assert_eq!([0, 1, 2].map(|at| has(at, "/logs")), [true, true, false]);
        assert_eq!([0, 1, 2].map(|at| has(at, "/proc")), [false, false, true]);
    }

    #[test]
    fn no_node_can_write_to_the_blobs_of_other_clusters() {
        let linked = Path::new("/data/runtime/images/linked");
        for spec in specs("--isolated --nodes 3 --control-planes 2") {
            let mounts = &spec.root.mounts;
            for (at, mount) in mounts.iter().enumerate().filter(|(_, mount)| !mount.read_only) {
                let Ok(below) = linked.strip_prefix(&mount.source) else { continue };
                let cover = Mount { target: mount.target.join(below), ..Mount::shown(linked) };
                assert!(mounts[at..].contains(&cover), "{mount:?}");
            }
        }
    }

    #[test]
    fn every_flag_of_up_has_a_scope() {
        for name in Role::Up.command().get_arguments().filter_map(|flag| flag.get_long()) {
            assert!(Key::unchecked(name).scope().is_some(), "{name}");
        }
    }

    #[test]
    fn a_node_keeps_the_machines_search_path_and_not_its_servers() {
        let machine = "# x\nnameserver 127.0.0.53\nsearch corp\nnameserver ::1\n";
        let expected = "nameserver 172.30.254.53\nnameserver 172.30.254.54\nsearch corp\n";
        assert_eq!(resolver(machine), expected);
        assert_eq!(resolver(""), "nameserver 172.30.254.53\n");
    }
}
