//! The start of a test cluster from a backup. A higher crate knows backups, and lends the function that opens one.

use std::io::Read;
use std::path::{Path, PathBuf};

use apiserver::ServiceRanges;
use apiserver::access::Encryption;
use local::exit::Usage;
use local::janitor::Scratch;
use settings::test_cluster::TestSettings;

use super::{Level, TestClusterOptions, outbound};

/// The first bytes of gzip and of age.
const MARKS: [&[u8]; 2] = [b"\x1f\x8b", b"age-"];
/// Their webhooks cannot be reached, and would refuse every write.
const WEBHOOK_PLUGINS: [&str; 2] = ["MutatingAdmissionWebhook", "ValidatingAdmissionWebhook"];
/// These would delete or scale objects by real time, or by the load of simulated pods.
const CONTROLLERS: [&str; 3] = ["*", "-token-cleaner", "-horizontal-pod-autoscaler"];

/// Unpacks a backup into a directory, which the caller removes.
pub type OpenBackup = fn(&BackupChoice, &Path) -> anyhow::Result<OpenedBackup>;

pub struct BackupChoice {
    /// A file, or a repository.
    pub place: PathBuf,
    pub is_repository: bool,
    pub name: Option<String>,
    pub identity: Option<PathBuf>,
    /// True if simulated nodes will run on it.
    pub has_nodes: bool,
}

pub struct OpenedBackup {
    /// The directory of a store with one member, and with all keys at their revisions.
    pub store: PathBuf,
    /// Seconds since 1970.
    pub created: i64,
    pub service_ranges: Option<ServiceRanges>,
    /// The EncryptionConfiguration of its objects.
    pub keys: Option<PathBuf>,
    /// The prefix with which they were encrypted.
    pub etcd_prefix: String,
}

pub struct Backup {
    pub opened: OpenedBackup,
    _scratch: Scratch,
}

impl BackupChoice {
    /// `None` if `--from` names no backup.
    pub(super) fn of(options: &TestClusterOptions, level: Level) -> Result<Option<Self>, Usage> {
        let TestClusterOptions { from, from_backup: name, identity, .. } = options.clone();
        let Some(place) = from else { return Ok(None) };
        let is_repository = place.is_dir() || place.starts_with("s3://");
        let is_backup = is_repository || has_mark(&place);
        if name.is_some() && !is_repository {
            return Err(Usage("--from-backup needs a repository in --from".to_owned()));
        }
        Ok(is_backup.then_some(Self {
            place,
            is_repository,
            name,
            identity,
            has_nodes: level == Level::Cluster,
        }))
    }
}

/// A pipe would lose the bytes, so it counts as a saved state.
fn has_mark(path: &Path) -> bool {
    let mut head = [0; 4];
    path.is_file()
        && std::fs::File::open(path).and_then(|mut file| file.read_exact(&mut head)).is_ok()
        && MARKS.iter().any(|mark| head.starts_with(mark))
}

impl Backup {
    /// Also cuts this process off from other servers, and fits the defaults of `settings` to that.
    pub(super) fn open(
        choice: &BackupChoice,
        open: OpenBackup,
        settings: &mut TestSettings,
    ) -> anyhow::Result<Self> {
        outbound::restrict();
        for plugin in WEBHOOK_PLUGINS {
            settings.api.admission.disable_unless_enabled(plugin);
        }
        let controllers = &mut settings.parts.controllers.controllers;
        if *controllers == ["*"] {
            *controllers = CONTROLLERS.map(String::from).into();
        }
        let scratch = Scratch::create()?;
        Ok(Self { opened: open(choice, scratch.path())?, _scratch: scratch })
    }
}

impl OpenedBackup {
    pub(super) fn encryption(&self) -> anyhow::Result<Option<Encryption>> {
        let Some(file) = &self.keys else { return Ok(None) };
        let mut keys = Encryption::read(file)?;
        keys.etcd_prefix.clone_from(&self.etcd_prefix);
        Ok(Some(keys))
    }
}
