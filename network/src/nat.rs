//! Address translation between pods and the world: masquerading and host ports, in one nftables
//! table for each cluster.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs;
use std::io::Write;
use std::net::IpAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};

use ipnet::{IpNet, Ipv4Net};

use crate::{Error, HostPort, Names, PodPorts, host_port, ipv6, node_netns};

const IP_FORWARD: &str = "/proc/sys/net/ipv4/ip_forward";
/// Searched after PATH, which a service's environment may cut short.
const SYSTEM_DIRECTORIES: [&str; 4] = ["/usr/sbin", "/sbin", "/usr/local/sbin", "/usr/bin"];

/// Result of installing the masquerading rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Masquerade {
    Installed,
    /// There is no `nft` here: pods reach the node and each other only.
    NoNft,
}

/// Lets the kernel route between the pods and the world. Stays set when the cluster ends, since
/// others may have come to rely on it.
pub fn enable_forwarding() -> Result<(), Error> {
    set(IP_FORWARD, "1")
}

pub(crate) fn set(sysctl: &str, value: &str) -> Result<(), Error> {
    let current = fs::read_to_string(sysctl).map_err(Error::io("read", sysctl))?;
    if current.trim() == value {
        return Ok(());
    }
    fs::write(sysctl, value).map_err(Error::io("write", sysctl))
}

/// The cluster's nftables table. Every change replaces it as a whole, atomically.
///
/// Blocks the calling thread while `nft` runs, for some milliseconds.
#[derive(Debug)]
pub struct NatTable {
    names: Names,
    pods: Ipv4Net,
    cluster: Ipv4Net,
    ipv6: Option<ipv6::Ranges>,
    /// By sandbox id. Locked while `nft` runs, so that the kernel gets changes in their order.
    host_ports: Mutex<BTreeMap<String, PodPorts>>,
}

impl NatTable {
    /// For pods of `pods`: what they send beyond `cluster` is masqueraded. Writes nothing yet.
    pub fn new(names: Names, pods: Ipv4Net, cluster: Ipv4Net) -> Self {
        Self { names, pods, cluster, ipv6: None, host_ports: Mutex::default() }
    }

    /// With a second table for the IPv6 addresses of pods.
    pub fn with_ipv6(self, ipv6: Option<ipv6::Ranges>) -> Self {
        Self { ipv6, ..self }
    }

    /// Writes the table with the host ports that are open.
    pub fn install(&self) -> Result<Masquerade, Error> {
        self.write(&self.host_ports())
    }

    /// Writes the table with exactly these host ports, by sandbox id.
    pub fn restore(&self, host_ports: BTreeMap<String, PodPorts>) -> Result<Masquerade, Error> {
        let mut open = self.host_ports();
        *open = host_ports;
        self.write(&open)
    }

    /// Forwards ports of the node to a pod. On failure none is open.
    pub fn open_ports(&self, sandbox_id: &str, ports: PodPorts) -> Result<(), Error> {
        let mut open = self.host_ports();
        host_port::check_free(open.values(), &ports)?;
        let mut wanted = open.clone();
        wanted.insert(sandbox_id.to_owned(), ports);
        match self.write(&wanted) {
            Ok(Masquerade::Installed) => {
                *open = wanted;
                Ok(())
            }
            Ok(Masquerade::NoNft) => Err(Error::HostPortNeedsNft),
            Err(error) => {
                let _ = self.write(&open); // The first failure is the one to report.
                Err(error)
            }
        }
    }

    /// Ends the forwarding of a pod's ports. Idempotent.
    pub fn close_ports(&self, sandbox_id: &str) -> Result<(), Error> {
        let mut open = self.host_ports();
        let mut wanted = open.clone();
        if wanted.remove(sandbox_id).is_some() {
            self.write(&wanted)?;
            *open = wanted;
        }
        Ok(())
    }

    fn host_ports(&self) -> MutexGuard<'_, BTreeMap<String, PodPorts>> {
        self.host_ports.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self, host_ports: &BTreeMap<String, PodPorts>) -> Result<Masquerade, Error> {
        let rules = self.rules(&Vec::from_iter(host_ports.values()));
        if !run_nft(&self.names.nft_table(), &rules)? {
            return Ok(Masquerade::NoNft);
        }
        if !host_ports.is_empty() {
            // For connections from the node to its own 127.0.0.1. After the table, which has the
            // guard that this needs.
            let allow = |link| set(&format!("/proc/sys/net/ipv4/conf/{link}/route_localnet"), "1");
            allow(self.names.bridge())?;
            for sandbox_id in host_ports.keys() {
                let _ = allow(self.names.veth(sandbox_id)); // For routed pods; one may have ended.
            }
        }
        Ok(Masquerade::Installed)
    }

    fn rules(&self, pods: &[&PodPorts]) -> String {
        let ports =
            || pods.iter().flat_map(|pod| pod.ports.iter().map(|port| (pod.address, *port)));
        let v4: Vec<_> = ports().map(|(pod, port)| (pod.into(), port)).collect();
        let mut rules = ruleset(&self.names, self.cluster.into(), &v4);
        if let Some(ipv6::Ranges { cluster, node }) = self.ipv6 {
            let v6 = ports().filter(|(_, port)| port.host_ip.is_none());
            let v6 = v6.map(|(pod, port)| (ipv6::address(node, self.pods, pod).into(), port));
            rules += &ruleset(&self.names, cluster.into(), &Vec::from_iter(v6));
        }
        rules
    }
}

/// Removes the cluster's tables. Idempotent.
pub fn remove_table(names: &Names) -> Result<(), Error> {
    let table = names.nft_table();
    let families =
        if Path::new("/proc/sys/net/ipv6").exists() { &["ip", "ip6"][..] } else { &["ip"] };
    let rules: String = families.iter().map(|ip| deletion(ip, &table)).collect();
    run_nft(&table, &rules).map(drop)
}

/// Adding a table before its deletion makes the deletion good whether or not there was one.
fn deletion(ip: &str, table: &str) -> String {
    format!("add table {ip} {table}\ndelete table {ip} {table}\n")
}

/// The table of one family.
///
/// `martians` does what the kernel does by itself until `route_localnet` is set: without it, pods
/// could reach services that listen on the node's 127.0.0.1 only.
fn ruleset(names: &Names, cluster: IpNet, host_ports: &[(IpAddr, HostPort)]) -> String {
    let (ip, multicast, local) = match cluster {
        IpNet::V4(_) => ("ip", "224.0.0.0/4", "fib daddr type local"),
        // IPv6 routes nothing from loopback. A refusal sends clients of localhost on to 127.0.0.1.
        IpNet::V6(_) => ("ip6", "ff00::/8", "ip6 daddr != ::1 fib daddr type local"),
    };
    let mut chains = String::new();
    let mut chain = |name: &str, head: &str, rules: &[String]| {
        chains += &format!("\tchain {name} {{ {head}\n\t\t{}\n\t}}\n", rules.join("\n\t\t"));
    };
    if cluster.addr().is_ipv4() {
        let drops = [names.bridge(), names.veth_prefix() + "*"].map(|link| {
            ["saddr", "daddr"]
                .map(|field| format!("iifname \"{link}\" ip {field} 127.0.0.0/8 drop"))
        });
        chain("martians", "type filter hook prerouting priority raw;", drops.as_flattened());
    }
    let of_port =
        |(pod, port): &(_, HostPort)| (port.forward(*pod), port.masquerade(*pod, cluster));
    let (forwards, mut masquerades): (Vec<_>, Vec<_>) = host_ports.iter().map(of_port).unzip();
    if !forwards.is_empty() {
        chain("host_ports", "", &forwards);
        for hook in ["prerouting", "output"] {
            // -100 is dstnat, a name that nft takes for prerouting only.
            let head = format!("type nat hook {hook} priority -100;");
            chain(hook, &head, &[format!("{local} jump host_ports")]);
        }
    }
    let beyond = format!("{ip} daddr != {cluster} {ip} daddr != {multicast}");
    masquerades.push(format!("{ip} saddr {cluster} {beyond} masquerade"));
    chain("postrouting", "type nat hook postrouting priority srcnat;", &masquerades);
    let table = names.nft_table();
    format!("{}table {ip} {table} {{\n{chains}}}\n", deletion(ip, &table))
}

/// False without an `nft` to run. A separate network has no way to the world that needs rules.
fn run_nft(table: &str, rules: &str) -> Result<bool, Error> {
    if node_netns::is_separate() {
        return Ok(false);
    }
    let Some(program) = find_program("nft", std::env::var_os("PATH").as_deref()) else {
        return Ok(false);
    };
    let mut child = Command::new(program)
        .args(["-f", "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(Error::io("run", "nft"))?;
    let mut stdin = child.stdin.take().expect("stdin was asked to be a pipe");
    let written = stdin.write_all(rules.as_bytes());
    drop(stdin);
    let output = child.wait_with_output().map_err(Error::io("run", "nft"))?;
    if !output.status.success() {
        return Err(Error::Nft {
            table: table.to_owned(),
            reason: String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        });
    }
    written.map_err(Error::io("write to", "nft"))?;
    Ok(true)
}

/// The first executable of this name on `path`, else in a system directory. Relative entries of
/// `path` are skipped, because the program runs as root.
pub fn find_program(name: &str, path: Option<&OsStr>) -> Option<PathBuf> {
    let on_path = path.into_iter().flat_map(std::env::split_paths).filter(|dir| dir.is_absolute());
    on_path
        .chain(SYSTEM_DIRECTORIES.iter().map(PathBuf::from))
        .map(|directory| directory.join(name))
        .find(|file| is_executable(file))
}

fn is_executable(file: &Path) -> bool {
    fs::metadata(file).is_ok_and(|data| data.is_file() && data.permissions().mode() & 0o111 != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(host_ports: &[PodPorts]) -> String {
        let net = |text: &str| text.parse().expect("a literal network");
        let (pods, cluster) = (net("10.244.0.0/24"), net("10.244.0.0/16"));
        NatTable::new(Names::of("abcd"), pods, cluster).rules(&Vec::from_iter(host_ports))
    }

    #[test]
    fn rules_name_the_pods_and_spare_the_cluster() {
        let rules = rules(&[]);
        assert!(rules.contains("ip saddr 10.244.0.0/16 ip daddr != 10.244.0.0/16"));
        assert_eq!(rules.matches('{').count(), rules.matches('}').count());
        // The kernel's fib module is needed by host ports alone.
        assert!(!rules.contains("fib") && !rules.contains("dnat"));
    }

    #[test]
    fn host_ports_are_forwarded_for_others_and_for_the_node_itself() {
        let port = HostPort::parse("", 8080, 80, "TCP").expect("a valid port");
        let pod = PodPorts { address: [10, 244, 0, 5].into(), ports: vec![port] };
        let rules = rules(&[pod]);
        for (text, count) in [
            ("\t\ttcp dport 8080 dnat to 10.244.0.5:80\n", 1),
            ("\t\tfib daddr type local jump host_ports\n", 2),
            ("\t\tiifname \"cora-abcd\" ip daddr 127.0.0.0/8 drop\n", 1),
            (
                "\t\tip saddr { 127.0.0.0/8, 10.244.0.0/16 } ip daddr 10.244.0.5 tcp dport 80 \
                 ct status dnat ct original proto-dst 8080 masquerade\n",
                1,
            ),
        ] {
            assert_eq!(rules.matches(text).count(), count, "{text:?} in {rules}");
        }
    }

    #[test]
    fn programs_are_searched_on_path_first() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (first, second) = (dir.path().join("first"), dir.path().join("second"));
        for (directory, name, mode) in
            [(&first, "plain", 0o644), (&second, "plain", 0o755), (&second, "env", 0o755)]
        {
            fs::create_dir_all(directory).expect("a directory");
            fs::write(directory.join(name), "").expect("a file");
            fs::set_permissions(directory.join(name), fs::Permissions::from_mode(mode))
                .expect("a mode");
        }
        let path = std::env::join_paths([Path::new("."), &first, &second]).expect("a PATH");
        for (name, path, expected) in [
            ("plain", Some(path.as_os_str()), Some(second.join("plain"))),
            ("env", Some(path.as_os_str()), Some(second.join("env"))),
            ("plain", None, None),
        ] {
            assert_eq!(find_program(name, path), expected, "{name} on {path:?}");
        }
        assert!(
            find_program("env", None).is_some(),
            "system directories are searched without PATH"
        );
    }
}
