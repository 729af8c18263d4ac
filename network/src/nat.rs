//! Address translation between pods and the world: masquerading and host ports, in one nftables
//! table for each cluster.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};

use ipnet::Ipv4Net;

use crate::{Error, Names, PodPorts, host_port, node_netns};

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
    enable(IP_FORWARD)
}

fn enable(sysctl: &str) -> Result<(), Error> {
    let current = fs::read_to_string(sysctl).map_err(Error::io("read", sysctl))?;
    if current.trim() == "1" {
        return Ok(());
    }
    fs::write(sysctl, "1").map_err(Error::io("write", sysctl))
}

/// The cluster's nftables table. Every change replaces it as a whole, atomically.
///
/// Blocks the calling thread while `nft` runs, for some milliseconds.
#[derive(Debug)]
pub struct NatTable {
    names: Names,
    pods: Ipv4Net,
    cluster: Ipv4Net,
    /// By sandbox id. Locked while `nft` runs, so that the kernel gets changes in their order.
    host_ports: Mutex<BTreeMap<String, PodPorts>>,
}

impl NatTable {
    /// For pods of `pods`: what they send beyond `cluster` is masqueraded. Writes nothing yet.
    pub fn new(names: Names, pods: Ipv4Net, cluster: Ipv4Net) -> Self {
        Self { names, pods, cluster, host_ports: Mutex::default() }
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
        let rules = ruleset(&self.names, self.pods, self.cluster, host_ports.values());
        if !run_nft(&self.names.nft_table(), &rules)? {
            return Ok(Masquerade::NoNft);
        }
        if !host_ports.is_empty() {
            // For connections from the node to its own 127.0.0.1. After the table, which has the
            // guard that this needs.
            enable(&format!("/proc/sys/net/ipv4/conf/{}/route_localnet", self.names.bridge()))?;
        }
        Ok(Masquerade::Installed)
    }
}

/// Removes the cluster's table. Idempotent.
pub fn remove_table(names: &Names) -> Result<(), Error> {
    let table = names.nft_table();
    run_nft(&table, &format!("add table ip {table}\ndelete table ip {table}\n")).map(|_| ())
}

/// Adding a table before its deletion makes the deletion good whether or not there was one.
///
/// `martians` does what the kernel does by itself until `route_localnet` is set: without it, pods
/// could reach services that listen on the node's 127.0.0.1 only.
fn ruleset<'a>(
    names: &Names,
    pods: Ipv4Net,
    cluster: Ipv4Net,
    host_ports: impl Iterator<Item = &'a PodPorts>,
) -> String {
    let (table, bridge) = (names.nft_table(), names.bridge());
    let (mut forwards, mut masquerades) = (String::new(), String::new());
    for pod in host_ports {
        for port in &pod.ports {
            forwards += &format!("\t\t{}\n", port.forward(pod.address));
            masquerades += &format!("\t\t{}\n", port.masquerade(pod.address, pods));
        }
    }
    let host_port_chains = match forwards.is_empty() {
        true => String::new(),
        // -100 is dstnat, a name that nft takes for prerouting only.
        false => format!(
            "\tchain host_ports {{\n\
             {forwards}\
             \t}}\n\
             \tchain prerouting {{\n\
             \t\ttype nat hook prerouting priority -100; policy accept;\n\
             \t\tfib daddr type local jump host_ports\n\
             \t}}\n\
             \tchain output {{\n\
             \t\ttype nat hook output priority -100; policy accept;\n\
             \t\tfib daddr type local jump host_ports\n\
             \t}}\n"
        ),
    };
    format!(
        "add table ip {table}\n\
         delete table ip {table}\n\
         table ip {table} {{\n\
         \tchain martians {{\n\
         \t\ttype filter hook prerouting priority raw; policy accept;\n\
         \t\tiifname \"{bridge}\" ip saddr 127.0.0.0/8 drop\n\
         \t\tiifname \"{bridge}\" ip daddr 127.0.0.0/8 drop\n\
         \t}}\n\
         {host_port_chains}\
         \tchain postrouting {{\n\
         \t\ttype nat hook postrouting priority srcnat; policy accept;\n\
         {masquerades}\
         \t\tip saddr {pods} ip daddr != {cluster} ip daddr != 224.0.0.0/4 masquerade\n\
         \t}}\n\
         }}\n"
    )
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
    use crate::HostPort;

    fn rules(host_ports: &[PodPorts]) -> String {
        let net = |text: &str| text.parse().expect("a literal network");
        let (pods, cluster) = (net("10.244.0.0/24"), net("10.244.0.0/16"));
        ruleset(&Names::of("abcd"), pods, cluster, host_ports.iter())
    }

    #[test]
    fn rules_name_the_pods_and_spare_the_cluster() {
        let rules = rules(&[]);
        assert!(rules.contains("ip saddr 10.244.0.0/24 ip daddr != 10.244.0.0/16"));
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
                "\t\tip saddr { 127.0.0.0/8, 10.244.0.0/24 } ip daddr 10.244.0.5 tcp dport 80 \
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
