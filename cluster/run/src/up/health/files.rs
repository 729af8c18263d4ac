//! The facts in a data directory. A file that cannot be read is reported as not checked.

use std::path::Path;

use certs::cluster::{Condition, Layout, Validity, expirations, validity_of_pem};
use local::data_dir::{self, Entry};
use local::health::{Certificate, Server};

const KUBELET: &str = "kubelet-client";

pub(super) fn with_files(mut server: Server, data_dir: &Path) -> Server {
    add_certificates(&mut server, data_dir);
    match local::files::read_json(&Entry::LastBackup.at(data_dir)) {
        Ok(backups) => server.backups = backups,
        Err(error) => skip(&mut server, "the last backup", &error),
    }
    if let Some(member) = &mut server.member {
        match free_bytes(&data_dir::store_path(data_dir)) {
            Ok(free) => member.free_disk_bytes = Some(free),
            Err(error) => skip(&mut server, "the free space of the store's disk", &error),
        }
    }
    server
}

/// Adds the certificates in the data directory of a server or an agent.
pub fn add_certificates(server: &mut Server, data_dir: &Path) {
    let pki = Entry::Pki.at(data_dir);
    let found = expirations(&Layout::beside(&pki), time::OffsetDateTime::now_utc());
    for one in found.leaves.iter().chain(&found.authorities) {
        if let Some(validity) = one.validity {
            server.certificates.push(certificate(one.name, validity));
        } else if let Condition::Unreadable(why) = &one.condition {
            server.skipped.insert(format!("the certificate {}", one.name), why.clone());
        }
    }
    match read_validity(&pki.join("kubelet-client-current.pem")) {
        Ok(validity) => server.certificates.push(certificate(KUBELET, validity)),
        Err(error) => skip(server, &format!("the certificate {KUBELET}"), &error),
    }
}

pub(super) fn certificate(name: &str, validity: Validity) -> Certificate {
    Certificate {
        name: name.to_owned(),
        not_before: validity.not_before.unix_timestamp(),
        not_after: validity.not_after.unix_timestamp(),
    }
}

fn read_validity(path: &Path) -> anyhow::Result<Validity> {
    Ok(validity_of_pem(&base::textfile::read(path)?)?)
}

fn free_bytes(path: &Path) -> anyhow::Result<u64> {
    let disk = rustix::fs::statvfs(path)?;
    anyhow::ensure!(disk.f_blocks > 0, "its file system tells no size");
    Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// Only some roles have each of the files, so one that is absent is left out.
fn skip(server: &mut Server, what: &str, error: &anyhow::Error) {
    if !error.downcast_ref().is_some_and(base::textfile::Error::is_not_found) {
        server.skipped.insert(what.to_owned(), format!("{error:#}"));
    }
}

#[cfg(test)]
mod tests {
    use local::health::Member;

    use super::*;

    #[test]
    fn what_cannot_be_read_is_not_checked() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path();
        assert!(with_files(Server::default(), path).skipped.is_empty());
        let pki = Entry::Pki.at(path);
        std::fs::create_dir(&pki).unwrap();
        std::fs::write(pki.join("kubelet-client-current.pem"), "damaged").unwrap();
        std::fs::write(Entry::LastBackup.at(path), "{").unwrap();
        let server = Server { member: Some(Member::default()), ..Server::default() };
        let skipped: Vec<String> = with_files(server, path).skipped.into_keys().collect();
        assert_eq!(
            skipped,
            [
                "the certificate kubelet-client",
                "the free space of the store's disk",
                "the last backup"
            ]
        );
    }
}
