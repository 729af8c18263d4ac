//! The document's hosts, `10.0.0.1` and so on, as directories and loopback addresses.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::Arc;

use store::remote::{Remote, Tls};
use tests::{Process, await_member};

use super::document;
use crate::member::{connect, until};

/// Data directory in the document; each host has its own instead.
const STORE: &str = "/var/lib/store";

pub struct Hosts {
    directory: tempfile::TempDir,
    /// Loopback network that replaces the document's `10.0.0`.
    network: String,
    authority: certs::Authority,
}

/// `a` is host 1.
fn number(name: char) -> u32 {
    u32::from(name) - u32::from('a') + 1
}

impl Hosts {
    pub fn new() -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_coracle"), directory.path().join("coracle"))
            .expect("a link");
        // The document's ports are fixed, so the addresses must be free.
        let network = until("an unused network", || {
            let network = format!("127.{}.{}", rand::random_range(1..=254), rand::random::<u8>());
            let free = |port| std::net::TcpListener::bind((format!("{network}.1"), port)).is_ok();
            (free(2379) && free(2380)).then_some(network)
        });
        let authority = certs::Authority::generate("hosts").expect("an authority is made");
        let hosts = Self { directory, network, authority };
        ('a'..='d').for_each(|name| hosts.create_certificates(name));
        hosts
    }

    /// Creates a host's certificates, with the document's file names.
    fn create_certificates(&self, name: char) {
        let directory = self.host(name);
        std::fs::create_dir_all(&directory).expect("made");
        std::fs::write(directory.join("ca.crt"), self.authority.certificate_pem())
            .expect("written");
        let address = format!("{}.{}", self.network, number(name));
        for file in ["server", "peer", "client"] {
            // Peers connect from 127.0.0.1, which their check compares with the certificate.
            let pair = self.issue(file, &[&address, "127.0.0.1"]);
            let path = |extension: &str| directory.join(format!("{file}.{extension}"));
            certs::write_private(&path("key"), pair.key.as_bytes()).expect("written");
            certs::write_public(&path("crt"), pair.certificate.as_bytes()).expect("written");
        }
    }

    fn issue(&self, common_name: &str, addresses: &[&str]) -> certs::Pair {
        let leaf = certs::Leaf {
            common_name: common_name.to_owned(),
            organization: None,
            usage: certs::Usage::Both,
            dns_names: Vec::new(),
            ip_addresses: addresses.iter().map(|text| text.parse().expect("an address")).collect(),
        };
        self.authority.issue(&leaf).expect("a certificate is issued")
    }

    /// The directory in which commands of a host run.
    pub fn host(&self, name: char) -> PathBuf {
        self.directory.path().join(name.to_string())
    }

    pub fn data(&self, name: char) -> PathBuf {
        self.host(name).join("store")
    }

    /// Makes `program` the one that all hosts find as `name`.
    pub fn install(&self, name: &str, program: &Path) {
        std::os::unix::fs::symlink(program, self.directory.path().join(name)).expect("a link");
    }

    /// Deletes a host's data.
    pub fn wipe(&self, name: char) {
        std::fs::remove_dir_all(self.data(name)).expect("it was there");
    }

    /// A command of the document, changed from member `a` to that of the host `name`.
    fn command_for(&self, name: char, command: &str) -> Command {
        let own = format!("10.0.0.{}:", number(name));
        let words = command.split_whitespace().enumerate().map(|(at, word)| {
            let after = at.checked_sub(1).and_then(|at| command.split_whitespace().nth(at));
            match (after, word) {
                (Some("--name"), _) => name.to_string(),
                (Some("--initial-cluster"), _) => word.to_owned(),
                _ => word.replace("10.0.0.1:", &own),
            }
        });
        let command = words.collect::<Vec<_>>().join(" ");
        self.shell(name, &command)
    }

    /// A shell command on a host, with the test's addresses and directories in place of the document's.
    pub fn shell(&self, name: char, command: &str) -> Command {
        let command = command.replace("10.0.0.", &format!("{}.", self.network));
        let command = command.replace(STORE, &self.data(name).display().to_string());
        let mut shell = Command::new("sh");
        let path = std::env::var("PATH").unwrap_or_default();
        shell
            .current_dir(self.host(name))
            .env("PATH", format!("{}:{path}", self.directory.path().display()))
            .env("ETCDCTL_API", "3")
            .args(["-c", &format!("exec {command}")]);
        for export in ["export ETCDCTL_ENDPOINTS", "export ETCDCTL_CACERT"] {
            let line = document::command("Three members with TLS", export);
            for word in line.split_whitespace().skip(1) {
                let (name, value) = word.split_once('=').expect("it is set");
                let value = value.replace("10.0.0.", &format!("{}.", self.network));
                shell.env(name, value);
            }
        }
        shell
    }

    /// Runs `command` on a host to its end.
    pub fn run(&self, name: char, command: &str) -> Output {
        self.command_for(name, command).output().expect("it runs")
    }

    /// As [`Hosts::run`], but must succeed; returns the output.
    pub fn run_ok(&self, name: char, command: &str) -> String {
        let output = self.run(name, command);
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{command}: {error}");
        String::from_utf8(output.stdout).expect("text")
    }

    /// Starts a member; it may not serve yet.
    pub fn start(&self, name: char, command: &str) -> Process {
        Process::start(self.command_for(name, command))
    }

    /// Starts members and waits until all serve.
    pub fn start_all(&self, names: &[char], command: &str) -> Vec<Process> {
        let mut members: Vec<_> = names.iter().map(|name| self.start(*name, command)).collect();
        members.iter_mut().for_each(await_member);
        members
    }

    pub fn endpoint(&self, name: char) -> String {
        format!("https://{}.{}:2379", self.network, number(name))
    }

    pub fn tls(&self) -> Tls {
        let pair = self.issue("client", &["127.0.0.1"]);
        Tls {
            authorities: self.authority.certificate_pem().to_owned(),
            identity: Some((pair.certificate, pair.key)),
        }
    }

    pub async fn connect(&self, name: char) -> Arc<Remote> {
        connect(&self.endpoint(name), Some(self.tls())).await.expect("it answers")
    }

    /// Id of the member `name`, from `member list` on the host `on`.
    pub fn id(&self, on: char, name: char) -> String {
        let list = self.run_ok(on, "coracle ctl member list");
        let of = format!(", {name}, ");
        let line = list.lines().find(|line| line.contains(&of)).expect("it is listed");
        line.split(',').next().expect("its id").to_owned()
    }

    pub fn file(&self, name: char, file: &str) -> PathBuf {
        self.host(name).join(file)
    }
}

pub fn copy(from: &Path, to: &Path) {
    std::fs::copy(from, to).expect("it is copied");
}
