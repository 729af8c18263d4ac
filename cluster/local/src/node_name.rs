//! The name of this host's node. A data directory keeps the one of its first start, because its pods and
//! volumes are bound to it.

use std::path::Path;

use anyhow::ensure;
use certs::x509::Certificate;

use crate::data_dir::store_path;
use crate::reserve;

pub const FILE: &str = crate::data_dir::NODE_NAME;

/// This host's name as a valid node name: RFC 1123, lower case.
pub fn host_name() -> String {
    node_name(&nix::unistd::gethostname().unwrap_or_default().to_string_lossy())
}

fn node_name(host: &str) -> String {
    let valid = |character: &char| character.is_ascii_alphanumeric() || "-.".contains(*character);
    let name: String = host.to_lowercase().chars().filter(valid).collect();
    let name = name.trim_matches(|character: char| !character.is_ascii_alphanumeric());
    if name.is_empty() { "coracle".to_owned() } else { name.to_owned() }
}

/// The name that a data directory has kept, or else the host's.
pub fn recall(data_dir: &Path) -> anyhow::Result<String> {
    let (host, kept) = (host_name(), kept(data_dir)?);
    if let Some(kept) = kept.as_ref().filter(|kept| **kept != host) {
        let file = data_dir.join(FILE);
        tracing::info!("this host is called {host}; its node stays {kept} ({})", file.display());
    }
    Ok(kept.unwrap_or(host))
}

/// As [`recall`], unless `--node-name` gives one, which has to be the same.
pub fn choose(data_dir: &Path, given: Option<&str>) -> anyhow::Result<String> {
    let Some(given) = given else { return recall(data_dir) };
    match kept(data_dir)?.filter(|kept| kept != given) {
        Some(kept) => anyhow::bail!(
            "the node of {} is called {kept}, and its pods and volumes are bound to that name: leave out --node-name",
            data_dir.display()
        ),
        None => Ok(given.to_owned()),
    }
}

/// As [`recall`], for another process than the cluster's, which does without a damaged record.
pub fn node_name_of(data_dir: &Path) -> String {
    kept(data_dir).ok().flatten().unwrap_or_else(host_name)
}

fn kept(data_dir: &Path) -> anyhow::Result<Option<String>> {
    let path = data_dir.join(FILE);
    if path.exists() {
        let name = base::textfile::read(&path)?.trim().to_owned();
        ensure!(
            node_name(&name) == name,
            "{} does not hold the name of a node: write a lower-case DNS name into it, or remove it",
            path.display()
        );
        return Ok(Some(name));
    }
    // Earlier releases kept no record, but issued this certificate for the node of their last start.
    let certified = || {
        let pem = base::textfile::read(&data_dir.join("pki/kubelet-server.crt")).ok()?;
        certified_name(&Certificate::from_pem(&pem).ok()?)
    };
    Ok(store_path(data_dir).exists().then(certified).flatten())
}

/// The node of a kubelet's certificate.
pub fn certified_name(certificate: &Certificate) -> Option<String> {
    Some(certificate.subject().common_name()?.strip_prefix("system:node:")?.to_owned())
}

/// Records the node's name for the next start.
pub fn remember(data_dir: &Path, name: &str) -> anyhow::Result<()> {
    let path = data_dir.join(FILE);
    if !base::textfile::read(&path).is_ok_and(|kept| kept.trim() == name) {
        reserve::spend_on(data_dir, || Ok(certs::write_public(&path, name.as_bytes())?))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_host_name_becomes_a_node_name() {
        for (host, node) in [
            ("node-1", "node-1"),
            ("Build_Box.Local", "buildbox.local"),
            ("-edge-", "edge"),
            ("", "coracle"),
            ("___", "coracle"),
        ] {
            assert_eq!(node_name(host), node, "{host:?}");
        }
    }

    #[test]
    fn the_record_comes_first_and_the_certificate_counts_only_beside_a_store() {
        let directory = tempfile::tempdir().expect("temporary directory");
        let path = directory.path();
        let host = certs::HostNames { node_name: "certified".to_owned(), ..Default::default() };
        certs::cluster::ClusterPki::ensure(&path.join("pki"), &host).expect("made");
        assert_eq!(kept(path).expect("readable"), None);
        std::fs::create_dir(store_path(path)).expect("made");
        assert_eq!(kept(path).expect("readable").as_deref(), Some("certified"));
        std::fs::write(path.join(FILE), "recorded\n").expect("written");
        assert_eq!(kept(path).expect("readable").as_deref(), Some("recorded"));
        std::fs::write(path.join(FILE), "No name").expect("written");
        assert!(kept(path).expect_err("refused").to_string().contains(FILE));
    }
}
