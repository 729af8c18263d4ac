//! The control planes of a data directory's cluster, and the keys that they share.
//!
//! Whatever changes keys or membership asks here who else is affected
//! (`docs/design/certificates.md`).

use std::fs::{self, File};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, ensure};
use base::file::{self, Survives};
use certs::cluster::{AuthorityKind, ClusterAuthority};
use certs::rotation::REVOCATION_LISTS;
use certs::x509::{Certificate, PrivateKey};
use serde::Deserialize;
use serde_json::Value;

use crate::data_dir::{self, Entry};
use crate::files::{self, cannot};
use crate::nodes::Roster;

const ENCRYPTION: &str = "encryption.yaml";
/// In `pki/`: the last encryption keys with which this control plane's API server has read the whole store.
/// A file of `--encryption-provider-config` gets no such copy, so that its keys stay off the store's disk.
pub const LAST_GOOD_ENCRYPTION: &str = "encryption.yaml.last-good";
const MOVED: &str = "moved.json";
/// In `pki/` of a further control plane: each former content of its other shared files.
const REPLACED: &str = "replaced";
/// Files of `pki/` that all control planes share. `ca.crt` is last: a directory that has it has all.
#[rustfmt::skip]
pub const SHARED_FILES: [&str; 21] = [
    MOVED, ENCRYPTION, REVOCATION_LISTS,
    "sa.next.key", "sa.key", "sa.pub",
    "etcd/ca.next.key", "etcd/ca.next.crt", "etcd/ca.rollover", "etcd/ca.key", "etcd/ca.crt",
    "front-proxy-ca.next.key", "front-proxy-ca.next.crt", "front-proxy-ca.rollover",
    "front-proxy-ca.key", "front-proxy-ca.crt",
    "ca.next.key", "ca.next.crt", "ca.rollover", "ca.key", "ca.crt",
];
/// The lock of a PKI is held while keys are generated, but a paused node may hold it for good.
const LOCK_TIMEOUT: Duration = Duration::from_secs(30);
const LOCK_PAUSE: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub enum ControlPlanes {
    /// The directory shares its keys and its store with no other.
    Single,
    Isolated(IsolatedPlanes),
    /// The URLs of the servers on other hosts.
    Servers(Vec<String>),
}

/// Several control planes on this machine. The first has the cluster's data directory and the original of each
/// shared key. The others have copies, and take no step of a rollover by themselves.
#[derive(Clone, Debug)]
pub struct IsolatedPlanes {
    pub first: ControlPlane,
    pub others: Vec<ControlPlane>,
}

#[derive(Clone, Debug)]
pub struct ControlPlane {
    pub name: String,
    pub data_dir: PathBuf,
}

impl ControlPlanes {
    /// The directory of any isolated control plane leads to all of them.
    pub fn read(data_dir: &Path) -> anyhow::Result<Self> {
        if let Some(planes) = IsolatedPlanes::read(data_dir)? {
            return Ok(Self::Isolated(planes));
        }
        if let Some(planes) = IsolatedPlanes::around(data_dir)? {
            return Ok(Self::Isolated(planes));
        }
        let others = other_servers(data_dir)?;
        if others.is_empty() || data_dir::is_copy(data_dir) {
            return Ok(Self::Single);
        }
        Ok(Self::Servers(others))
    }
}

/// The URLs in `server.json`, unless its server has left them.
fn other_servers(data_dir: &Path) -> anyhow::Result<Vec<String>> {
    #[derive(Default, Deserialize)]
    #[serde(default, rename_all = "camelCase")]
    struct Server {
        others: Vec<String>,
        is_removed: bool,
    }
    let path = Entry::Server.at(data_dir);
    let server = if path.exists() { files::read_json(&path)? } else { Server::default() };
    Ok(if server.is_removed { Vec::new() } else { server.others })
}

impl IsolatedPlanes {
    /// `None` unless the cluster of `data_dir` has several isolated control planes.
    pub fn read(data_dir: &Path) -> anyhow::Result<Option<Self>> {
        let nodes = Roster::read(data_dir)?.isolated.filter(|nodes| nodes.control_planes > 1);
        Ok(nodes.map(|nodes| {
            let plane = |number| ControlPlane {
                name: nodes.name(number),
                data_dir: nodes.store_directory(data_dir, number),
            };
            Self { first: plane(1), others: (2..=nodes.control_planes).map(plane).collect() }
        }))
    }

    /// The control planes of the cluster whose `nodes/NAME/data` is `data_dir`.
    fn around(data_dir: &Path) -> anyhow::Result<Option<Self>> {
        let Ok(own) = data_dir.canonicalize() else { return Ok(None) };
        let Some(cluster) = own.ancestors().nth(3).filter(|path| data_dir::exists(path)) else {
            return Ok(None);
        };
        Ok(Self::read(cluster)?.filter(|planes| planes.all().any(|one| one.data_dir == own)))
    }

    pub fn all(&self) -> impl Iterator<Item = &ControlPlane> {
        std::iter::once(&self.first).chain(&self.others)
    }

    /// The others that belong to the first one's cluster. The rest get the keys when they join.
    pub fn joined(&self) -> impl Iterator<Item = &ControlPlane> {
        let is_founded = self.is_founded();
        self.others.iter().filter(move |other| is_founded && other.pki().join("ca.crt").exists())
    }

    /// False before the first start, and after a restore: the first control plane then founds the store anew.
    pub fn is_founded(&self) -> bool {
        !matches!(Entry::Server.at(&self.first.data_dir).try_exists(), Ok(false))
    }

    /// True if the first control plane knows no others, although they have been members. `server recover` of an
    /// earlier release leaves this state, in which both sides would serve.
    pub fn is_split(&self) -> bool {
        let first = files::read_json::<Value>(&Entry::Server.at(&self.first.data_dir));
        first.is_ok_and(|first| first["others"].as_array().is_some_and(Vec::is_empty))
            && self.joined().any(|other| data_dir::identity(&other.data_dir).is_some())
    }

    /// Renames the directories of the stopped others, which then join anew. Returns a line on each for the user.
    pub fn set_others_aside(&self) -> anyhow::Result<Vec<String>> {
        let mut lines = Vec::new();
        for ControlPlane { name, data_dir } in &self.others {
            if data_dir.exists() {
                let aside = data_dir.with_extension(format!(
                    "{}{}",
                    crate::data_dir::REPLACED,
                    crate::output::stamp()
                ));
                file::rename(data_dir, &aside, Survives::PowerLoss)
                    .with_context(cannot("move", data_dir))?;
                lines.push(format!("the former store of {name} is in {}", aside.display()));
            }
        }
        Ok(lines)
    }

    /// Gives the others the first one's shared keys, whether they run or not. Idempotent, and blocking.
    pub fn share_keys(&self) -> anyhow::Result<()> {
        let source = self.first.pki();
        let mut outcome = Ok(());
        // One that fails must not keep a revocation from the rest.
        for other in self.joined() {
            let copied = copy_keys(&source, &other.pki());
            let context = || format!("cannot give {} the cluster's keys", other.name);
            outcome = outcome.and(copied.with_context(context));
        }
        outcome
    }
}

impl ControlPlane {
    pub fn pki(&self) -> PathBuf {
        Entry::Pki.at(&self.data_dir)
    }

    /// The stores that it has set aside.
    pub fn former_stores(&self) -> Vec<PathBuf> {
        store::set_aside::list(&data_dir::store_path(&self.data_dir))
    }
}

/// A shared file that differs from its original.
struct Outdated {
    name: &'static str,
    /// `None` if the file has to go.
    content: Option<Vec<u8>>,
}

impl Outdated {
    fn is_well_formed(&self) -> bool {
        let Some(content) = &self.content else { return true };
        let Ok(text) = base::textfile::decode(content) else { return false };
        match self.name {
            ENCRYPTION => findings::parse_yaml::<Value>(findings::without_last_mark(&text))
                .is_ok_and(|file| file["resources"][0]["providers"][0].is_object()),
            MOVED => serde_json::from_str::<Value>(&text).is_ok_and(|file| file.is_object()),
            name if name.ends_with(".key") => PrivateKey::from_pem(&text).is_ok(),
            name if name.ends_with(".crt") => {
                Certificate::all_from_pem(&text).is_ok_and(|all| !all.is_empty())
            }
            _ => text.contains("-----END "),
        }
    }
}

fn outdated(source: &Path, target: &Path) -> anyhow::Result<Vec<Outdated>> {
    let read = |path: PathBuf| files::optional(fs::read(&path)).with_context(cannot("read", &path));
    let mut found = Vec::new();
    for name in SHARED_FILES {
        // Without the record of a rollover, a control plane takes no step by itself.
        let is_record = name.ends_with(".rollover");
        let content = if is_record { None } else { read(source.join(name))? };
        // The copy of a lasting key outlives the loss of its original.
        let may_go = is_record || name.contains(".next.");
        if (content.is_some() || may_go) && content != read(target.join(name))? {
            found.push(Outdated { name, content });
        }
    }
    Ok(found)
}

fn copy_keys(source: &Path, target: &Path) -> anyhow::Result<()> {
    if outdated(source, target)?.is_empty() {
        return Ok(());
    }
    let _locks = [lock(source)?, lock(target)?];
    let (whole, damaged): (Vec<_>, Vec<_>) =
        outdated(source, target)?.into_iter().partition(Outdated::is_well_formed);
    check_keys(source)?;
    let refusal = |file: &Outdated| {
        anyhow!(
            "{} is damaged, and is not copied; mend it, or replace it with {}",
            source.join(file.name).display(),
            target.join(file.name).display()
        )
    };
    // The files of the CAs only fit together. The other two must not hold back a step of a rollover.
    if let Some(file) = damaged.iter().find(|file| ![ENCRYPTION, MOVED].contains(&file.name)) {
        return Err(refusal(file));
    }
    for Outdated { name, content } in whole {
        let path = target.join(name);
        keep_former(target, name)?;
        match content {
            Some(content) if name.ends_with(".crt") => certs::write_public(&path, &content)?,
            Some(content) => certs::write_private(&path, &content)?,
            None => files::remove(&path)?,
        }
    }
    damaged.first().map_or(Ok(()), |file| Err(refusal(file)))
}

/// Saves a copy that is about to be replaced, since a well-formed original may still be the wrong one.
fn keep_former(pki: &Path, name: &str) -> anyhow::Result<()> {
    let path = pki.join(name);
    let former = files::optional(fs::read(&path)).with_context(cannot("read", &path))?;
    let Some(former) = former else { return Ok(()) };
    let kept = if name == ENCRYPTION {
        // Only the API server can tell that a key is no longer needed, and it then replaces this file.
        pki.join(LAST_GOOD_ENCRYPTION)
    } else {
        let digest = files::sha256(&former);
        pki.join(REPLACED).join(format!("{}.{digest:.16}", name.replace('/', "-")))
    };
    if !kept.exists() {
        certs::write_private(&kept, &former)?;
    }
    Ok(())
}

/// A damaged original must not replace its whole copies.
fn check_keys(pki: &Path) -> anyhow::Result<()> {
    for kind in AuthorityKind::ALL {
        ClusterAuthority::read(pki, kind, &Default::default())?;
    }
    certs::LiveTokenKeys::open(pki)?;
    certs::RevocationFile::of_cluster(pki.join(REVOCATION_LISTS)).read()?;
    Ok(())
}

/// Takes the lock under which `certs` changes a PKI, with a bound on the wait.
fn lock(pki: &Path) -> anyhow::Result<File> {
    let path = pki.join(".lock");
    let file = File::options().append(true).create(true).mode(files::PRIVATE).open(&path);
    let file = file.with_context(cannot("open", &path))?;
    let begun = Instant::now();
    while let Err(error) = file.try_lock() {
        ensure!(
            begun.elapsed() < LOCK_TIMEOUT,
            "cannot lock {}: {error}; resume its node if it is paused",
            path.display()
        );
        std::thread::sleep(LOCK_PAUSE);
    }
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_follow_a_whole_original_and_outlive_a_lost_one() -> anyhow::Result<()> {
        let scratch = tempfile::tempdir()?;
        let [source, target] = ["source", "target"].map(|name| scratch.path().join(name));
        for pki in [&source, &target] {
            certs::ClusterPki::ensure(pki, &Default::default())?;
        }
        let is_same = |name| fs::read(source.join(name)).ok() == fs::read(target.join(name)).ok();
        fs::write(source.join("ca.rollover"), "step announce")?;
        fs::write(target.join("ca.next.key"), "stale")?;
        fs::write(target.join(ENCRYPTION), "the only copy")?;
        copy_keys(&source, &target)?;
        let differing: Vec<_> = SHARED_FILES.into_iter().filter(|name| !is_same(*name)).collect();
        assert_eq!(differing, [ENCRYPTION, "ca.rollover"]);
        assert!(!is_same("apiserver.key"));

        let good = fs::read(target.join("sa.key"))?;
        for provider in ["aescbc", "aesgcm"] {
            let wrong = format!("resources: [{{providers: [{{{provider}: {{}}}}]}}]");
            fs::write(source.join(ENCRYPTION), wrong)?;
            fs::write(source.join("sa.key"), PrivateKey::generate(Default::default())?.to_pem()?)?;
            copy_keys(&source, &target)?;
            assert!(is_same(ENCRYPTION) && is_same("sa.key"));
        }
        assert_eq!(fs::read_to_string(target.join(LAST_GOOD_ENCRYPTION))?, "the only copy");
        let kept = target.join(REPLACED).join(format!("sa.key.{:.16}", files::sha256(&good)));
        assert_eq!(fs::read(kept)?, good);

        for name in SHARED_FILES.into_iter().filter(|name| !name.ends_with(".rollover")) {
            let path = source.join(name);
            let whole = fs::read(&path);
            for damaged in ["", "damaged"] {
                fs::write(&path, damaged)?;
                assert!(copy_keys(&source, &target).is_err(), "{name}");
                assert!(!is_same(name), "{name}");
            }
            match whole {
                Ok(whole) => fs::write(&path, whole)?,
                Err(_) => fs::remove_file(&path)?,
            }
            copy_keys(&source, &target)?;
        }
        Ok(())
    }

    #[test]
    fn a_removed_server_has_no_say_over_the_others() -> anyhow::Result<()> {
        let scratch = tempfile::tempdir()?;
        for (state, expected) in [
            (r#"{"others": ["u"]}"#, r#"Servers(["u"])"#),
            (r#"{"others": ["u"], "isRemoved": true}"#, "Single"),
            (r#"{"others": []}"#, "Single"),
        ] {
            fs::write(Entry::Server.at(scratch.path()), state)?;
            assert_eq!(format!("{:?}", ControlPlanes::read(scratch.path())?), expected);
        }
        Ok(())
    }
}
