//! The renewal of the certificates and CAs in a cluster's contexts.
//!
//! Nobody has asked for this change, so it does less than a start: it adds no entry, and keeps every other field.

use std::fs::TryLockError;
use std::path::Path;

use anyhow::Context;
use certs::kubeconfig::decode_pem;
use certs::x509::{Certificate, Subject};
use local::data_dir::Entry;
use local::files;
use local::kubeconfig::{Owner, place_of, read};
use local::kubernetes::{elements, text};
use serde_json::Value;

use super::kubeconfig::edit;
use super::saved::Saved;

const AUTHORITY: &str = "certificate-authority-data";
const CERTIFICATE: &str = "client-certificate-data";
const KEY: &str = "client-key-data";

/// Gives the contexts of a data directory the administrator's present credentials. Returns false, and changes nothing,
/// while another command has the cluster's lock: that may be a `down` that waits for the caller's end.
pub fn renew_contexts(data_dir: &Path) -> anyhow::Result<bool> {
    // A named cluster has the file beside its data directory.
    let data_dir = &std::path::absolute(data_dir)?;
    let mut directories = data_dir.ancestors().take(if data_dir.ends_with("data") { 2 } else { 1 });
    let Some(directory) = directories.find(|path| Entry::Saved.at(path).exists()) else {
        return Ok(true);
    };
    let lock = files::open(directory)?;
    match lock.try_lock() {
        Err(TryLockError::WouldBlock) => return Ok(false),
        outcome => outcome.with_context(files::cannot("lock", directory))?,
    }
    let saved: Saved = files::read_json(&Entry::Saved.at(directory))?;
    let admin = read(&Entry::Kubeconfig.at(data_dir))?;
    let owner = Owner::of(data_dir);
    let is_own = |entry: &&Value| {
        owner.owns(entry) && place_of(entry).is_some_and(|place| files::is_same(place, data_dir))
    };
    for file in saved.kubeconfigs() {
        let seen = saved.with_rights_for(file, || read(file))?;
        for entry in elements(&seen["clusters"]).iter().filter(is_own) {
            let name = text(entry, "/name");
            let change = |config: &mut Value| renew(config, name, &admin, &owner);
            let mut renewed = seen.clone();
            change(&mut renewed);
            // An edit takes kubectl's lock, for which kubectl does not wait.
            if renewed != seen {
                saved.with_rights_for(file, || edit(file, &seen, name, &change))?;
            }
        }
    }
    Ok(true)
}

fn renew(config: &mut Value, name: &str, admin: &Value, owner: &Owner) {
    if let Some(entry) = find(config, "clusters", name)
        && replace(&mut entry["cluster"], &admin["clusters"][0]["cluster"], &[AUTHORITY])
    {
        owner.mark(entry);
    }
    let administrator = &admin["users"][0]["user"];
    // The entry may have been given a certificate with fewer rights.
    if let Some(user) = find(config, "users", name).and_then(|entry| entry.get_mut("user"))
        && subject(user).is_some_and(|own| Some(own) == subject(administrator))
    {
        replace(user, administrator, &[CERTIFICATE, KEY]);
    }
}

fn subject(user: &Value) -> Option<Subject> {
    let pem = decode_pem(CERTIFICATE, user[CERTIFICATE].as_str()?).ok()?;
    Some(Certificate::from_pem(&pem).ok()?.subject().clone())
}

fn find<'a>(config: &'a mut Value, list: &str, name: &str) -> Option<&'a mut Value> {
    config.get_mut(list)?.as_array_mut()?.iter_mut().find(|entry| entry["name"] == name)
}

/// Copies the fields if both sides have all of them. Returns true if that was a change.
fn replace(target: &mut Value, source: &Value, fields: &[&str]) -> bool {
    let has_all = |value: &Value| fields.iter().all(|field| value[field].is_string());
    let differs = fields.iter().any(|field| target[field] != source[field]);
    if !(has_all(target) && has_all(source) && differs) {
        return false;
    }
    for field in fields {
        target[field] = source[field].clone();
    }
    true
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn new_pair(name: &str) -> anyhow::Result<Value> {
        let holder = certs::Authority::generate(name)?;
        let certificate = data_encoding::BASE64.encode(holder.certificate_pem().as_bytes());
        Ok(json!({KEY: format!("key of {certificate}"), CERTIFICATE: certificate}))
    }

    #[test]
    fn only_the_administrators_credentials_are_renewed() -> anyhow::Result<()> {
        let old = new_pair("admin")?;
        let new = new_pair("admin")?;
        let viewer = new_pair("viewer")?;
        let token = json!({"token": "t"});
        let admin =
            json!({"clusters": [{"cluster": {AUTHORITY: "new"}}], "users": [{"user": new}]});
        for (user, expected) in [(&old, &new), (&viewer, &viewer), (&token, &token)] {
            let mut config = json!({
                "clusters": [{"name": "c", "cluster": {AUTHORITY: "old", "proxy-url": "p"}}],
                "users": [{"name": "other", "user": old}, {"name": "c", "user": user}],
            });
            renew(&mut config, "c", &admin, &Owner::of(Path::new("/nonexistent")));
            assert_eq!(config["clusters"][0]["cluster"][AUTHORITY], "new");
            assert_eq!(config["clusters"][0]["cluster"]["proxy-url"], "p");
            assert_eq!(config["users"][0]["user"], old);
            assert_eq!(config["users"][1]["user"], *expected);
            assert!(config["contexts"].is_null());
        }
        Ok(())
    }
}
