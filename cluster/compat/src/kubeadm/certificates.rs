//! The Secret `kubeadm-certs`: the keys that all servers share, encrypted as kubeadm does it.

use std::path::{Path, PathBuf};

use ::objects::fields::text;
use anyhow::{Context, ensure};
use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use run_admin::bootstrap_token::DEFAULT_GROUP;
use serde_json::json;
use servers::SHARED_FILES;

use super::cluster::Cluster;
use super::config::Configuration;
use super::objects;

const NAME: &str = "kubeadm-certs";
const EXTERNAL_ETCD: [(&str, &str); 3] = [
    ("external-etcd-ca.crt", "caFile"),
    ("external-etcd.crt", "certFile"),
    ("external-etcd.key", "keyFile"),
];

/// Keys of the Secret, with their files.
fn files(config: &Configuration, pki: &Path) -> Vec<(String, PathBuf)> {
    let etcd = EXTERNAL_ETCD.map(|(key, field)| {
        (key.to_owned(), text(&config.cluster["etcd"]["external"], field).into())
    });
    etcd.into_iter()
        .chain(SHARED_FILES.map(|name| (name.replace('/', "-"), pki.join(name))))
        .collect()
}

fn cipher(hex: &str) -> anyhow::Result<LessSafeKey> {
    let bytes: Vec<u8> = (0..hex.len())
        .step_by(2)
        .filter_map(|at| u8::from_str_radix(hex.get(at..at + 2)?, 16).ok())
        .collect();
    UnboundKey::new(&AES_256_GCM, &bytes)
        .ok()
        .map(LessSafeKey::new)
        .context("the certificate key needs 64 hexadecimal digits")
}

/// The Secret belongs to a token without usages, and goes when that expires.
pub fn upload(
    cluster: &Cluster,
    config: &Configuration,
    pki: &Path,
    key: &str,
) -> anyhow::Result<()> {
    let (cipher, mut data) = (cipher(key)?, json!({}));
    for (name, path) in files(config, pki).iter().filter(|(_, path)| path.exists()) {
        let (nonce, mut content) =
            (rand::random::<[u8; 12]>(), base::textfile::read(path)?.into_bytes());
        cipher.seal_in_place_append_tag(Nonce::from(&nonce), Aad::empty(), &mut content)?;
        data[name] = STANDARD.encode([&nonce[..], &content].concat()).into();
    }
    let timer = json!({"ttl": "2h", "usages": [], "groups": [], "description": format!("Lifetime of the Secret {NAME}")});
    let owner = &cluster.apply(&objects::token(&timer)?.1)?["metadata"];
    let owner =
        json!({"apiVersion": "v1", "kind": "Secret", "name": owner["name"], "uid": owner["uid"]});
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "data": data,
        "metadata": {"namespace": "kube-system", "name": NAME, "ownerReferences": [owner]}});
    cluster.apply_all(&objects::readable(secret, "kubeadm:kubeadm-certs", &[DEFAULT_GROUP]))
}

pub fn download(
    cluster: &Cluster,
    config: &Configuration,
    pki: &Path,
    key: &str,
) -> anyhow::Result<()> {
    let secret = cluster.get(&format!("/api/v1/namespaces/kube-system/secrets/{NAME}"));
    let secret = secret.context(
        "run `init phase upload-certs --upload-certs` on a server; the upload lasts two hours",
    )?;
    let cipher = cipher(key)?;
    for (name, path) in files(config, pki) {
        let Some(sealed) = secret["data"][&name].as_str() else { continue };
        let mut sealed = STANDARD.decode(sealed)?;
        let (nonce, content) = sealed
            .split_first_chunk_mut::<12>()
            .with_context(|| format!("{name} of {NAME} is damaged"))?;
        let plain = cipher.open_in_place(Nonce::from(&*nonce), Aad::empty(), content).ok();
        let plain = plain.context("--certificate-key is not the key of the last upload")?;
        // A host may have a client certificate of its own for etcd.
        if path.starts_with(pki) || !path.exists() {
            write(&path, plain)?;
        }
    }
    Ok(())
}

/// Copies authorities of the user's own into the PKI.
pub fn import(config: &Configuration, source: &Path, pki: &Path) -> anyhow::Result<()> {
    // With an external etcd, etcd/ca.crt is the authority of that, and has no key here.
    let is_wanted = |name: &&str| !(name.starts_with("etcd/") && config.has_external_etcd());
    for name in SHARED_FILES.into_iter().filter(is_wanted) {
        let (from, to) = (source.join(name), pki.join(name));
        if from.exists() && !to.exists() {
            write(&to, base::textfile::read(&from)?.as_bytes())?;
        }
    }
    Ok(())
}

/// Fails unless a joining server has the cluster's keys; it would make others.
pub fn require_shared(pki: &Path, authorities: &str) -> anyhow::Result<()> {
    for name in ["ca.crt", "ca.key", "sa.key", "front-proxy-ca.key"] {
        ensure!(
            pki.join(name).exists(),
            "{} is missing: add --certificate-key, or copy a server's CAs",
            pki.join(name).display()
        );
    }
    let is_same = base::textfile::read(&pki.join("ca.crt"))?.contains(authorities.trim());
    ensure!(is_same, "{} has the CA of another cluster; run `reset` first", pki.display());
    Ok(())
}

fn write(path: &Path, content: &[u8]) -> Result<(), certs::Error> {
    let is_public = path.extension().is_some_and(|ending| ending == "crt" || ending == "pub");
    if is_public { certs::write_public(path, content) } else { certs::write_private(path, content) }
}
