//! Commands, clients and certificates for store members.

pub mod three;

use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use store::remote::{Options, Remote, Tls};
pub use tests::{TIMEOUT, free_ports};

/// `coracle store`.
pub fn store() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_coracle"));
    command.arg("store");
    clean(command)
}

/// The binary under the name `etcd`, by a link in `directory`.
pub fn etcd(directory: &Path) -> Command {
    let link = directory.join("etcd");
    if !link.exists() {
        std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_coracle"), &link).expect("a link");
    }
    clean(Command::new(link))
}

/// Removes the caller's `ETCD_*` variables.
fn clean(mut command: Command) -> Command {
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("ETCD_") {
            command.env_remove(name);
        }
    }
    command
}

/// Polls until `look` returns a value. Panics after [`TIMEOUT`].
pub fn until<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    tests::until(what, || look().ok_or("not yet"))
}

/// The answer to `GET path` over any connection.
pub fn get(mut connection: impl Read + Write, path: &str) -> String {
    let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
    connection.write_all(request.as_bytes()).expect("the request is sent");
    let mut answer = String::new();
    connection.read_to_string(&mut answer).expect("the answer is text");
    answer
}

pub async fn connect(endpoint: &str, tls: Option<Tls>) -> Result<Arc<Remote>, String> {
    let options = Options { endpoints: vec![endpoint.to_owned()], tls, connect_timeout: TIMEOUT };
    Remote::connect(&options).await.map_err(|error| format!("{error:?}"))
}

/// An authority with files of what it signed, for tests of TLS.
pub struct Pki {
    pub directory: PathBuf,
    pub authority: certs::Authority,
}

impl Pki {
    /// The authority's certificate is `<name>.ca` in `directory`.
    pub fn new(directory: &Path, name: &str) -> Self {
        let authority = certs::Authority::generate(name).expect("an authority is made");
        let pki = Self { directory: directory.to_owned(), authority };
        std::fs::write(pki.ca(name), pki.authority.certificate_pem()).expect("written");
        pki
    }

    pub fn ca(&self, name: &str) -> PathBuf {
        self.directory.join(format!("{name}.ca"))
    }

    pub fn issue(&self, common_name: &str) -> certs::Pair {
        let leaf = certs::Leaf {
            common_name: common_name.to_owned(),
            organization: None,
            usage: certs::Usage::Both,
            dns_names: vec!["localhost".to_owned()],
            ip_addresses: vec!["127.0.0.1".parse().expect("an address")],
        };
        self.authority.issue(&leaf).expect("a certificate is issued")
    }

    /// Writes `<file>.crt` and `<file>.key`, over what is there.
    pub fn put(&self, file: &str, pair: &certs::Pair) -> (PathBuf, PathBuf) {
        let path = |extension: &str| self.directory.join(format!("{file}.{extension}"));
        certs::write_private(&path("key"), pair.key.as_bytes()).expect("written");
        certs::write_public(&path("crt"), pair.certificate.as_bytes()).expect("written");
        (path("crt"), path("key"))
    }

    /// TLS of a client with the common name `common_name`.
    pub fn client(&self, common_name: &str) -> Tls {
        let pair = self.issue(common_name);
        Tls {
            authorities: self.authority.certificate_pem().to_owned(),
            identity: Some((pair.certificate, pair.key)),
        }
    }
}
