//! The settings of a server's own files: its further kubeconfig, its scheduled backups, its disk for volumes.

use std::num::NonZeroUsize;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::Path;

use anyhow::{Context, bail, ensure};
use local::data_dir::Entry;
use local::exit::Usage;
use local::files::{self, cannot};
use objects::schedule::Schedule;

use crate::declaration::Declared;
use crate::k3s_kubeconfig;
use crate::kinds::{Directory, Output, Secret};

#[derive(Clone, Debug, Default, Declared)]
#[setting(scope = EachNode, topic = Kubeconfig)]
pub struct KubeconfigOutput {
    /// Keep a copy of the administrator's kubeconfig in this file
    #[arg(long, value_name = "FILE")]
    write_kubeconfig: Option<Output>,
    /// Permissions of the administrator's kubeconfig and its copy, in octal [default: 600]
    #[arg(long, value_name = "MODE", value_parser = mode)]
    write_kubeconfig_mode: Option<u32>,
    /// Group that owns them, by name or number
    #[arg(long, value_name = "GROUP")]
    #[setting(value_type = IntegerOrText)]
    write_kubeconfig_group: Option<String>,
}

fn mode(text: &str) -> Result<u32, &'static str> {
    let mode = u32::from_str_radix(text.trim_start_matches("0o"), 8).ok();
    mode.filter(|mode| *mode <= 0o777).ok_or("octal permissions such as 644 are expected")
}

impl KubeconfigOutput {
    /// Brings the copy, the mode and the group up to date.
    pub fn refresh(&self, admin: &Path) -> anyhow::Result<()> {
        let group = self.write_kubeconfig_group.as_deref().map(group_id).transpose()?;
        let copy = self.write_kubeconfig.as_deref();
        let foreign = copy.filter(|copy| is_of_real_k3s(copy, admin));
        if let Some(file) = foreign {
            tracing::warn!(
                "{} is k3s's own, and stays; remove it and restart, or name another file with --write-kubeconfig",
                file.display()
            );
        }
        let copy = copy.filter(|_| foreign.is_none());
        if let Some(copy) = copy {
            let (text, parent) = (base::textfile::read(admin)?, files::parent(copy));
            let former = std::fs::read_to_string(copy).ok();
            let renamed = k3s_kubeconfig::text(&text, former.as_deref());
            let text = renamed.filter(|_| copy.ends_with("k3s.yaml")).unwrap_or(text);
            if let Err(error) = refresh_default(former.as_deref(), &text) {
                tracing::warn!("kubectl's own kubeconfig is out of date: {error:#}");
            }
            if former.as_ref() != Some(&text) {
                std::fs::create_dir_all(parent).with_context(cannot("create", parent))?;
                files::write(copy, files::PRIVATE, text.as_bytes())?;
            }
        }
        let mode = self.write_kubeconfig_mode.or(copy.map(|_| files::PRIVATE));
        for path in copy.into_iter().chain([admin]) {
            if group.is_some() {
                std::os::unix::fs::chown(path, None, group)
                    .with_context(cannot("give --write-kubeconfig-group to", path))?;
            }
            if let Some(mode) = mode {
                std::fs::set_permissions(path, PermissionsExt::from_mode(mode))
                    .with_context(cannot("give --write-kubeconfig-mode to", path))?;
            }
        }
        Ok(())
    }
}

/// True for the file that a k3s beside this server has written. An import takes it over.
fn is_of_real_k3s(copy: &Path, admin: &Path) -> bool {
    let read = |path: &Path| base::textfile::read(path).unwrap_or_default();
    copy.ends_with("k3s.yaml")
        && k3s_kubeconfig::is_foreign(&read(copy), &read(admin))
        && !Entry::Imported.at(files::parent(admin)).exists()
}

/// The content with which the install script asks for a copy in `~/.kube/config`.
const PLACEHOLDER: &str = "# Coracle's server fills this file.\n";

/// Keeps `~/.kube/config` up to date for as long as it is an unchanged copy.
fn refresh_default(former: Option<&str>, text: &str) -> anyhow::Result<()> {
    let Some(path) = std::env::home_dir().map(|home| home.join(".kube/config")) else {
        return Ok(());
    };
    let user = nix::unistd::geteuid().as_raw();
    let is_own = path
        .symlink_metadata()
        .is_ok_and(|file| file.is_file() && std::os::unix::fs::MetadataExt::uid(&file) == user);
    let is_outdated = |present: String| {
        present != text && (present == PLACEHOLDER || Some(present.as_str()) == former)
    };
    if is_own && base::textfile::read(&path).is_ok_and(is_outdated) {
        files::write(&path, files::PRIVATE, text.as_bytes())?;
    }
    Ok(())
}

fn group_id(name: &str) -> anyhow::Result<u32> {
    let named = || Some(nix::unistd::Group::from_name(name).ok()??.gid.as_raw());
    let id = name.parse().ok().or_else(named);
    id.with_context(|| format!("--write-kubeconfig-group: this host has no group {name:?}"))
}

#[derive(Clone, Debug, Default, Declared)]
#[setting(scope = EachNode, topic = Store)]
pub struct BackupSchedule {
    /// Back up this server at the times of a cron expression, in UTC
    #[arg(long, value_name = "CRON", requires = "backup_repository", value_parser = objects::schedule::parse)]
    pub backup_schedule: Option<Schedule>,
    /// Directory or s3://BUCKET/PREFIX below which each server has a repository, named after its node
    #[arg(long, value_name = "DIR|URL", requires = "backup_schedule")]
    pub backup_repository: Option<Directory>,
    /// Number of scheduled backups to keep [default: 5]
    #[arg(long, value_name = "N", requires = "backup_schedule")]
    pub backup_keep: Option<NonZeroUsize>,
    /// Include the local and hostPath volumes of every node in the scheduled backups [default: true]
    #[arg(long, requires = "backup_schedule")]
    #[arg(value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub backup_volumes: Option<bool>,
    /// Encrypt the scheduled backups for this public key of age; may be repeated
    #[arg(long, value_name = "KEY", requires = "backup_schedule")]
    pub backup_recipient: Vec<String>,
    /// URL of the S3 service
    #[arg(long, value_name = "URL", requires = "backup_schedule")]
    pub backup_s3_endpoint: Option<String>,
    /// Region of the bucket [default: us-east-1]
    #[arg(long, value_name = "REGION", requires = "backup_schedule")]
    pub backup_s3_region: Option<String>,
    /// Id of the key for the bucket [default: $AWS_ACCESS_KEY_ID]
    #[arg(long, value_name = "ID", requires = "backup_schedule")]
    pub backup_s3_access_key: Option<Secret>,
    /// Secret of that key; put it into the file of --config [default: $AWS_SECRET_ACCESS_KEY]
    #[arg(long, value_name = "SECRET", requires = "backup_schedule")]
    pub backup_s3_secret_key: Option<Secret>,
}

impl BackupSchedule {
    pub fn check(&self) -> Result<(), Usage> {
        let checked = self.backup_recipient.iter().try_for_each(|key| recipient(key).map(drop));
        checked.map_err(|reason| Usage(format!("--backup-recipient: {reason}")))
    }
}

/// Parses a public key. This is no parser for clap, whose error would quote a private key.
#[expect(deprecated, reason = "the age of distributions knows no post-quantum keys")]
pub fn recipient(text: &str) -> Result<age::x25519::Recipient, &'static str> {
    text.parse().map_err(|_| match text.starts_with("AGE-SECRET-KEY-") {
        true => "this is a private key; give the public one, which `age-keygen -y` prints",
        false => {
            "this is no public X25519 key of age, which begins with age1 and has 62 characters"
        }
    })
}

#[derive(Clone, Debug, Declared)]
pub struct VolumesPlace {
    /// Keep local volumes in this directory; <data-dir>/volumes becomes a link to it
    #[arg(long, value_name = "DIR")]
    #[setting(scope = EachNode, topic = Nodes, effect = Lasting, no_export_flag)]
    volumes_dir: Option<Directory>,
}

impl VolumesPlace {
    /// Refuses if volumes lie elsewhere already, or if the disk is that of this directory's original.
    pub fn link(&self, data_dir: &Path) -> anyhow::Result<()> {
        self.make_link(data_dir)?;
        crate::cluster::volume_disks::take(data_dir, Vec::new())
    }

    fn make_link(&self, data_dir: &Path) -> anyhow::Result<()> {
        let Some(target) = self.volumes_dir.as_deref() else { return Ok(()) };
        let link = Entry::Volumes.at(data_dir);
        if files::is_same(&link, target) {
            return Ok(());
        }
        let (shown, wanted) = (link.display(), target.display());
        match std::fs::read_link(&link) {
            Ok(present) if present == target => {
                bail!("--volumes-dir {wanted} is gone; mount or create it")
            }
            Ok(present) => bail!(
                "--volumes-dir: {shown} leads to {}; move the volumes to {wanted}, and remove that link",
                present.display()
            ),
            Err(_) => ensure!(
                !link.exists() || std::fs::remove_dir(&link).is_ok(),
                "--volumes-dir: {shown} has volumes; move them to {wanted} unless that has newer ones, or leave the setting out"
            ),
        }
        let made = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(target);
        made.with_context(cannot("create", target))?;
        std::os::unix::fs::symlink(target, &link).with_context(cannot("create", &link))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_import_takes_the_kubeconfig_of_k3s() -> anyhow::Result<()> {
        let data = tempfile::tempdir()?;
        let admin = Entry::Kubeconfig.at(data.path());
        let copy = data.path().join("k3s.yaml");
        for (cluster, expected) in [("coracle", false), ("default", true)] {
            std::fs::write(&copy, format!("contexts:\n- context:\n    cluster: {cluster}\n"))?;
            assert_eq!(is_of_real_k3s(&copy, &admin), expected);
        }
        std::fs::write(Entry::Imported.at(data.path()), "")?;
        assert!(!is_of_real_k3s(&copy, &admin));
        Ok(())
    }

    #[test]
    fn volumes_are_linked_once_and_never_hidden() -> anyhow::Result<()> {
        let (data, disk) = (tempfile::tempdir()?, tempfile::tempdir()?);
        let place =
            |name: &str| VolumesPlace { volumes_dir: Some(Directory(disk.path().join(name))) };
        std::fs::create_dir_all(data.path().join("volumes/pvc-1"))?;
        assert!(place("a").link(data.path()).is_err());
        std::fs::remove_dir(data.path().join("volumes/pvc-1"))?;
        place("a").link(data.path())?;
        place("a").link(data.path())?;
        assert_eq!(std::fs::read_link(data.path().join("volumes"))?, disk.path().join("a"));
        assert!(place("b").link(data.path()).is_err());
        Ok(())
    }
}
