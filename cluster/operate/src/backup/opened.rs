//! A backup as the store of a test cluster.
//!
//! The store keeps all keys and their revisions. Only what would admit the real cluster's hosts, or keep the copy
//! from working, is changed, and each such change is reported.
//!
//! The APIServices of aggregated APIs are left out, since their servers do not run, and so are objects whose key is in
//! a KMS.

use std::path::Path;

use local::files;
use local::kubernetes::text;
use local::progress::Progress;
use objects::local_volume::HOLLOW;
use serde_json::Value;
use store::KeyRange;
use test_clusters::cluster::{BackupChoice, OpenedBackup};

use super::Source;
use super::contents::{BEHIND_KMS, Contents, REGISTRY};

/// Key of a bootstrap token's Secret that makes the token a credential.
const AUTHENTICATES: &str = "usage-bootstrap-authentication";

pub fn open(choice: &BackupChoice, directory: &Path) -> anyhow::Result<OpenedBackup> {
    let (source, tree) = (Source::of_choice(choice)?, directory.join("backup"));
    files::private_directory(&tree)?;
    let unpacked = Progress::during("unpacking the backup", || source.unpack(&tree))?;
    let contents = Contents::open(&unpacked, directory)?;
    // It has the real cluster's authorities.
    files::remove(&tree)?;
    leave_out_kms(&contents)?;
    leave_out_aggregated_apis(&contents)?;
    disable_bootstrap_tokens(&contents)?;
    if choice.has_nodes {
        simulate_provisioners(&contents)?;
    }
    contents.delete(KeyRange::prefix(format!("{REGISTRY}/masterleases/")))?;
    let is_primary = |range: &Value| text(range, "/metadata/name") == "kubernetes";
    let ranges = contents.find("servicecidrs", &is_primary)?.pop();
    Ok(OpenedBackup {
        store: contents.store_dir.clone(),
        created: unpacked.manifest.created,
        service_ranges: ranges
            .and_then(|(_, range)| findings::as_flag(&range["spec"]["cidrs"]).parse().ok()),
        keys: contents.keys_file.clone(),
        etcd_prefix: unpacked.etcd_prefix()?,
    })
}

/// An API server does not start with an object that it cannot decrypt.
fn leave_out_kms(contents: &Contents) -> anyhow::Result<()> {
    let mut count = 0;
    contents.scan(&format!("{REGISTRY}/"), &mut |key, stored| {
        if !stored.starts_with(BEHIND_KMS) {
            return Ok(());
        }
        count += 1;
        contents.delete(KeyRange::single(key.to_owned()))
    })?;
    if count > 0 {
        eprintln!("note: {count} objects are left out, because their key is in a KMS");
    }
    Ok(())
}

/// An API that does not answer fails discovery, and keeps every namespace from being deleted.
fn leave_out_aggregated_apis(contents: &Contents) -> anyhow::Result<()> {
    let has_server = |api: &Value| api["spec"]["service"].is_object();
    for (key, api) in contents.find("apiregistration.k8s.io/apiservices", &has_server)? {
        let name = text(&api, "/metadata/name");
        eprintln!("note: APIService {name} is left out, because its server is not reached");
        contents.delete(KeyRange::single(key))?;
    }
    Ok(())
}

/// No real provisioner runs, so new claims would wait for ever.
fn simulate_provisioners(contents: &Contents) -> anyhow::Result<()> {
    let is_real = |class: &Value| {
        ![HOLLOW, "kubernetes.io/no-provisioner"].contains(&text(class, "/provisioner"))
    };
    for (key, mut class) in contents.find("storageclasses", &is_real)? {
        let name = text(&class, "/metadata/name");
        eprintln!("note: StorageClass {name} has the provisioner {HOLLOW} here");
        class["provisioner"] = HOLLOW.into();
        contents.replace(&key, &class)?;
    }
    Ok(())
}

/// These tokens are checked against their Secrets, so new keys do not end them.
fn disable_bootstrap_tokens(contents: &Contents) -> anyhow::Result<()> {
    let is_token = |secret: &Value| secret["type"] == "bootstrap.kubernetes.io/token";
    let mut count = 0;
    for (key, mut secret) in contents.find("secrets/kube-system", &is_token)? {
        let entries = secret.get_mut("data").and_then(Value::as_object_mut);
        if entries.and_then(|entries| entries.remove(AUTHENTICATES)).is_some() {
            count += 1;
            contents.replace(&key, &secret)?;
        }
    }
    if count > 0 {
        eprintln!("note: the Secrets of bootstrap tokens lack {AUTHENTICATES} here");
    }
    Ok(())
}
