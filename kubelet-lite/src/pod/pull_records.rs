//! Records of the credentials that pulled an image, so that a private image on this machine runs only
//! for pods whose credentials its registry has accepted.
//!
//! Policy, directory and file format are those of upstream's `KubeletEnsureSecretPulledImages` with its
//! default `NeverVerifyPreloadedImages`: an image that no pod had pulled (imported, built in) is for
//! everybody, and so is one that the node's own credentials pulled. A change of a secret asks the
//! registry again.
//!
//! ```text
//! image_manager/pulling/sha256-<hash of the image's name>   a pull that has begun
//! image_manager/pulled/sha256-<hash of the image's id>      who may use the image
//! ```
//!
//! The kubelets of one machine share the directory, so the files and their locks are the only state. Writers
//! lock the directory, and each pull holds a shared lock on its intent. Readers take no lock.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use base::file::{self, Survives};
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::credentials::{PullCredentials, ServiceAccount, Source};
use crate::checkpoint::entries;
use crate::runtime::{Image, Reference};

const API_VERSION: &str = "kubelet.config.k8s.io/v1beta1";
/// Secrets, and service accounts, that one record remembers for a name, as upstream. The oldest are
/// forgotten: their pods ask the registry again.
const SECRETS_LIMIT: usize = 100;
/// The coarsest times that a file system keeps.
const TIME_RESOLUTION: Duration = Duration::from_secs(2);

pub struct PullRecords {
    directory: PathBuf,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Record {
    kind: String,
    api_version: String,
    last_updated_time: String,
    image_ref: String,
    /// By image name without tag and digest.
    credential_mapping: BTreeMap<String, Access>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Access {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    kubernetes_secrets: Vec<Secret>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    kubernetes_service_accounts: Vec<ServiceAccount>,
    /// The image was pulled without credentials, or with the node's.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    node_pods_accessible: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Secret {
    uid: String,
    namespace: String,
    name: String,
    credential_hash: String,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Intent {
    kind: String,
    api_version: String,
    image: String,
}

/// A pull under way. Dropped, it is over.
pub(crate) struct Pulling<'a> {
    records: &'a PullRecords,
    image: String,
    intent: File,
    /// True if the intent outlasts this pull, because an image may be present without a record.
    is_kept: bool,
}

impl PullRecords {
    /// Below the kubelet's root directory. Touches nothing.
    pub fn new(root: &Path) -> Self {
        Self { directory: root.join("image_manager") }
    }

    /// True if a pod with these credentials may use an image that is present. Records that cannot be
    /// read allow nothing: the registry decides.
    pub(crate) fn allow(
        &self,
        image: &str,
        found: &Image,
        credentials: &[PullCredentials],
    ) -> bool {
        if found.is_users_own {
            return true;
        }
        // In this order, because a pull writes its record before it removes its intent.
        let has_no_intent = matches!(self.has_intent(image, found), Ok(false));
        let record = match self.read(&found.id) {
            Ok(Some(record)) => record,
            Ok(None) => return has_no_intent || found.is_imported, // Preloaded, or a pull was cut short.
            Err(error) => {
                tracing::warn!(image, %error, "record of an image's pull");
                return false;
            }
        };
        let Some(access) = record.credential_mapping.get(&name_of(image)) else {
            // No pod has pulled it under this name, so that is the name of an import by an earlier release.
            let is_tag = found.tags.iter().any(|tag| identity(tag) == identity(image));
            return found.is_imported && is_tag;
        };
        access.node_pods_accessible
            || credentials.iter().any(|one| {
                let hash = hash_of(one);
                access.kubernetes_secrets.iter().any(|secret| secret.credential_hash == hash)
            })
    }

    /// True if a pull has begun under any name of the image, in any spelling.
    fn has_intent(&self, image: &str, found: &Image) -> io::Result<bool> {
        let names = found.tags.iter().chain(&found.digests).map(String::as_str).chain([image]);
        let names = Vec::from_iter(names.map(identity));
        for path in entries(&self.directory.join("pulling")).map_err(io::Error::other)? {
            let bytes = file::optional(fs::read(path))?.unwrap_or_default();
            // Any other file is one that is being written.
            let intent = serde_json::from_slice::<Intent>(&bytes);
            if intent.is_ok_and(|intent| names.contains(&identity(&intent.image))) {
                return Ok(true);
            }
        }
        self.intent(image).try_exists()
    }

    /// The service accounts whose tokens got a provider's credentials for an image that is present.
    pub(crate) fn accounts(&self, image: &str, id: &str) -> Vec<ServiceAccount> {
        let mut record = self.read(id).ok().flatten().unwrap_or_default();
        let access = record.credential_mapping.remove(&name_of(image)).unwrap_or_default();
        access.kubernetes_service_accounts
    }

    /// Notes that a pull begins: should it be cut short, the image does not pass for a preloaded one.
    pub(crate) fn begin(&self, image: &str) -> io::Result<Pulling<'_>> {
        let (_lock, path) = (self.lock()?, self.intent(image));
        // A new file would lose the locks of other pulls.
        let is_known = path.try_exists()?;
        if !is_known {
            let (kind, api_version) = ("ImagePullIntent".into(), API_VERSION.into());
            write(&path, &Intent { kind, api_version, image: image.into() })?;
        }
        let intent = File::open(path)?;
        // A refusal must not clear the way to an image whose pull was cut short.
        let is_kept = is_known && intent.try_lock().is_ok();
        intent.lock_shared()?;
        Ok(Pulling { records: self, image: image.to_owned(), intent, is_kept })
    }

    /// Time since the last pull of an image; `None` for one that was imported or is built in.
    pub(crate) fn age(&self, id: &str) -> Option<Duration> {
        fs::metadata(self.pulled(id)).ok()?.modified().ok()?.elapsed().ok()
    }

    /// Forgets images other than those with these ids, but for those pulled since they were `listed`.
    pub(crate) fn retain(&self, ids: &[String], listed: SystemTime) {
        let Ok(_lock) = self.lock() else { return }; // The next pull tries again.
        let is_older = |file: &PathBuf| {
            let pulled = fs::metadata(file).and_then(|found| found.modified());
            pulled.is_ok_and(|pulled| pulled + TIME_RESOLUTION < listed)
        };
        let known: Vec<PathBuf> = ids.iter().map(|id| self.pulled(id)).collect();
        let files = entries(&self.directory.join("pulled"));
        let files =
            files.inspect_err(|error| tracing::warn!(%error, "records of pulls not listed"));
        for file in
            files.into_iter().flatten().filter(|file| !known.contains(file) && is_older(file))
        {
            if let Err(error) = fs::remove_file(&file) {
                tracing::warn!(file = %file.display(), %error, "record of an image's pull not removed");
            }
        }
    }

    fn read(&self, id: &str) -> io::Result<Option<Record>> {
        let bytes = file::optional(fs::read(self.pulled(id)))?;
        Ok(bytes.map(|bytes| serde_json::from_slice(&bytes)).transpose()?)
    }

    fn pulled(&self, id: &str) -> PathBuf {
        self.directory.join("pulled").join(file_name(id))
    }

    fn intent(&self, image: &str) -> PathBuf {
        self.directory.join("pulling").join(file_name(image))
    }

    /// Waits for other writers, of any process. Released when dropped.
    pub fn lock(&self) -> io::Result<File> {
        fs::create_dir_all(&self.directory)?;
        let directory = File::open(&self.directory)?;
        directory.lock()?;
        Ok(directory)
    }
}

impl Pulling<'_> {
    /// Ends a failed pull, with the ids of the image before and after it. If this pull or one that was cut short
    /// may have left the image, the registry decides who may use it.
    pub(crate) fn failed(mut self, before: Option<&str>, after: Option<&str>) {
        self.is_kept = after != before || (self.is_kept && after.is_some());
    }

    /// Records the credentials that the registry accepted; `None` for a pull without any.
    /// Returns true if the image had no record.
    pub(crate) fn succeeded(
        &mut self,
        id: &str,
        namespace: &str,
        accepted: Option<&PullCredentials>,
        now: String,
    ) -> io::Result<bool> {
        let _lock = self.records.lock()?;
        // A damaged record is written anew.
        let old = self.records.read(id).ok().flatten();
        let mut record = old.clone().unwrap_or_default();
        let access = record.credential_mapping.entry(name_of(&self.image)).or_default();
        match accepted.map(|accepted| (&accepted.source, accepted)) {
            None | Some((Source::Node(_), _)) => {
                *access = Access { node_pods_accessible: true, ..Access::default() };
            }
            Some(_) if access.node_pods_accessible => {}
            Some((Source::ServiceAccount(account), _)) => {
                remember(&mut access.kubernetes_service_accounts, account.clone());
            }
            Some((Source::Secret(name), accepted)) => {
                let secret = Secret {
                    uid: String::new(),
                    namespace: namespace.to_owned(),
                    name: name.clone(),
                    credential_hash: hash_of(accepted),
                };
                remember(&mut access.kubernetes_secrets, secret);
            }
        }
        if old.as_ref() != Some(&record) {
            record.kind = "ImagePulledRecord".to_owned();
            record.api_version = API_VERSION.to_owned();
            record.image_ref = id.to_owned();
            record.last_updated_time = now;
            write(&self.records.pulled(id), &record)?;
        } else {
            File::open(self.records.pulled(id))?.set_modified(SystemTime::now())?;
        }
        self.is_kept = false;
        Ok(old.is_none())
    }

    /// The last pull of an image removes their intent.
    fn end(&self) -> io::Result<()> {
        let _lock = self.records.lock()?;
        self.intent.unlock()?;
        if !self.is_kept && self.intent.try_lock().is_ok() {
            fs::remove_file(self.records.intent(&self.image))?;
        }
        Ok(())
    }
}

impl Drop for Pulling<'_> {
    fn drop(&mut self) {
        if let Err(error) = self.end() {
            tracing::warn!(image = self.image, %error, "note of an image's pull not removed");
        }
    }
}

fn remember<T: PartialEq>(known: &mut Vec<T>, new: T) {
    if !known.contains(&new) {
        known.push(new);
    }
    known.drain(..known.len().saturating_sub(SECRETS_LIMIT));
}

/// On disk before it counts, readable by root alone: hashes of weak passwords can be guessed.
fn write(path: &Path, document: &impl Serialize) -> io::Result<()> {
    fs::create_dir_all(file::parent(path))?;
    file::replace(path, &serde_json::to_vec(document)?, file::PRIVATE, Survives::PowerLoss)
}

fn file_name(text: &str) -> String {
    format!("sha256-{}", HEXLOWER.encode(&Sha256::digest(text)))
}

fn hash_of(credentials: &PullCredentials) -> String {
    let auth = &credentials.auth;
    let pair = serde_json::to_vec(&(&auth.username, &auth.password));
    HEXLOWER.encode(&Sha256::digest(pair.expect("two texts always encode")))
}

/// The image's name without tag and digest.
fn name_of(image: &str) -> String {
    Reference::parse(image).map_or_else(|_| image.to_owned(), |reference| reference.name())
}

/// The image's name with its digest, or else with its tag.
fn identity(image: &str) -> String {
    let Ok(reference) = Reference::parse(image) else { return image.to_owned() };
    format!("{} {}", reference.name(), reference.digest().or(reference.tag()).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runtime::PullAuth;

    fn credentials(password: &str) -> PullCredentials {
        let auth = PullAuth { username: "u".to_owned(), password: password.to_owned() };
        PullCredentials { source: Source::Secret("s".to_owned()), auth }
    }

    fn image(id: &str) -> Image {
        Image { id: id.to_owned(), tags: vec!["docker.io/a/b:1".to_owned()], ..Image::default() }
    }

    #[test]
    fn a_private_image_is_for_accepted_credentials_alone() {
        let root = tempfile::tempdir().unwrap();
        let records = PullRecords::new(root.path());
        let (good, bad) = (credentials("good"), credentials("bad"));
        assert!(records.allow("a/b:1", &image("id"), &[]), "a preloaded image is for everybody");
        let mut pull = records.begin("a/b:1").unwrap();
        assert!(!records.allow("a/b:1", &image("id"), &[]), "while it is pulled nobody knows");
        let now = || "2026-01-01T00:00:00Z".to_owned();
        assert!(pull.succeeded("id", "default", Some(&good), now()).unwrap());
        assert!(!pull.succeeded("id", "default", Some(&good), now()).unwrap());
        drop(pull);
        for records in [records, PullRecords::new(root.path())] {
            assert!(
                records.allow("a/b:2", &image("id"), std::slice::from_ref(&good)),
                "tags do not matter"
            );
            assert!(records.allow("docker.io/a/b:1", &image("id"), &[bad.clone(), good.clone()]));
            assert!(!records.allow("a/b:1", &image("id"), std::slice::from_ref(&bad)));
            assert!(!records.allow("a/b:1", &image("id"), &[]));
            assert!(!records.allow("a/other:1", &image("id"), std::slice::from_ref(&good)));
        }
        let records = PullRecords::new(root.path());
        let mut pull = records.begin("a/b:1").unwrap();
        pull.succeeded("id", "default", None, now()).unwrap();
        drop(pull);
        assert!(records.allow("a/b:1", &image("id"), &[]), "what anybody may pull anybody may use");
        let later = SystemTime::now() + 2 * TIME_RESOLUTION;
        records.retain(&["id".to_owned()], later);
        assert!(!records.allow("a/other:1", &image("id"), &[]));
        records.retain(&[], later);
        assert!(records.allow("a/other:1", &image("id"), &[]));
    }

    #[test]
    fn a_pull_that_was_cut_short_is_no_preloaded_image() {
        let root = tempfile::tempdir().unwrap();
        let records = PullRecords::new(root.path());
        records.begin("a/b:1").unwrap().failed(None, Some("id"));
        let records = PullRecords::new(root.path());
        assert!(!records.allow("a/b:1", &image("id"), &[]));
        assert!(!records.allow("sha256:1d", &image("id"), &[]), "nor under another of its names");
        records.begin("a/b:1").unwrap().failed(Some("id"), Some("id"));
        assert!(!records.allow("a/b:1", &image("id"), &[]), "nor after a refusal");
        let imported = Image { is_imported: true, ..image("id") };
        assert!(records.allow("a/b:1", &imported, &[]), "an import may come during a failing pull");
        records.begin("a/b:1").unwrap().failed(None, None);
        assert!(records.allow("a/b:1", &image("id"), &[]), "nothing was pulled after all");
        std::fs::create_dir_all(root.path().join("image_manager/pulled")).unwrap();
        std::fs::write(records.pulled("id"), "{").unwrap();
        assert!(!records.allow("a/b:1", &image("id"), &[]), "a damaged record allows nothing");
    }

    #[test]
    fn no_kubelet_clears_the_way_to_an_image_that_another_pulls() {
        let root = tempfile::tempdir().unwrap();
        let [one, other] = [(); 2].map(|()| PullRecords::new(root.path()));
        let mut pull = one.begin("a/b:1").unwrap();
        drop(other.begin("a/b:1").unwrap());
        assert!(!other.allow("a/b:1", &image("id"), &[]), "the refused pull has left the intent");

        let mut succeed =
            || pull.succeeded("id", "default", Some(&credentials("good")), String::new());
        succeed().unwrap();
        File::open(one.pulled("id")).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        let listed = SystemTime::now();
        succeed().unwrap();
        drop(pull);
        other.retain(&[], listed);
        assert!(!other.allow("a/b:1", &image("id"), &[]), "the list was older than the pull");
        assert!(!one.intent("a/b:1").exists());
    }

    #[test]
    fn a_pull_of_the_same_build_takes_nothing_from_an_import() {
        let root = tempfile::tempdir().unwrap();
        let records = PullRecords::new(root.path());
        let mut pull = records.begin("registry.test/c:1").unwrap();
        pull.succeeded("id", "default", Some(&credentials("good")), String::new()).unwrap();
        let earlier = Image { is_imported: true, ..image("id") };
        assert!(records.allow("a/b:1", &earlier, &[]));
        assert!(!records.allow("registry.test/c:1", &earlier, &[]));
        assert!(records.allow("registry.test/c:1", &Image { is_users_own: true, ..earlier }, &[]));
    }

    #[test]
    fn upstreams_records_are_read() {
        let root = tempfile::tempdir().unwrap();
        let records = PullRecords::new(root.path());
        let path = records.pulled("testimageref");
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        assert!(
            path.ends_with(
                "sha256-b3c0cc4278800b03a308ceb2611161430df571ca733122f0a40ac8b9792a9064"
            )
        );
        let record = r#"{"kind":"ImagePulledRecord","apiVersion":"kubelet.config.k8s.io/v1beta1","lastUpdatedTime":"2026-01-01T00:00:00Z","imageRef":"testimageref","credentialMapping":{"docker.io/a/public":{"nodePodsAccessible":true}}}"#;
        std::fs::write(path, record).unwrap();
        assert!(records.allow("a/public", &image("testimageref"), &[]));
        assert!(!records.allow("a/private", &image("testimageref"), &[]));
    }
}
