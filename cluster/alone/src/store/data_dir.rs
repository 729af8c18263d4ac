//! Chooses and checks the data directory of a member.
//!
//! The store of a cluster contains its Secrets, and `coracle up` serves it only to clients with certificates.
//! A member without client authentication therefore refuses it.

use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, bail};
use store::MemberFolder;
use store_flags::settings::{ProgramName, Settings};

/// File that identifies a directory as that of a member.
const IDENTITY: &str = "member.json";

/// Directory of a cluster's store, in the data directory of `coracle up`.
const STORE: &str = "store";

/// Returns the data directory, created with mode 0700 if missing.
pub fn prepare(settings: &Settings, program: ProgramName) -> anyhow::Result<PathBuf> {
    let path = match (&settings.store.data_dir, program) {
        (Some(path), _) => path.clone(),
        (None, ProgramName::Etcd) => PathBuf::from(format!("{}.etcd", settings.store.name)),
        (None, ProgramName::Coracle) => default_data_dir(&local::data_dir::or_default(None)?),
    };
    check(&path, settings.requires_certificates())?;
    let created = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&path);
    created.with_context(|| format!("cannot create data directory {}", path.display()))?;
    Ok(path)
}

/// `<data directory of up>-store`: `/var/lib/coracle-store` for root. Earlier versions used `store` in the
/// data directory of `up`; a member that was created there, and not by `up`, is found again.
fn default_data_dir(cluster: &Path) -> PathBuf {
    let former = cluster.join(STORE);
    if MemberFolder::new(&former).has_member() && !local::data_dir::exists(cluster) {
        return former;
    }
    let mut name = cluster.as_os_str().to_owned();
    name.push("-store");
    PathBuf::from(name)
}

/// The data directory of the cluster whose store is in `path`.
pub fn cluster_of(path: &Path) -> Option<&Path> {
    path.parent().filter(|parent| path.ends_with(STORE) && local::data_dir::exists(parent))
}

/// The data directory for which the store in `path` was restored, until `coracle up` first starts there.
///
/// A restore for a member writes into `member` instead. A member of 0.2.0 has a log, or lies among other files.
fn restored_for(path: &Path) -> Option<&Path> {
    let find = |name: &str| path.join(name).symlink_metadata();
    let is_unused = find(IDENTITY).is_ok_and(|file| file.is_file()) && find("wal").is_err();
    let parent = path.parent().filter(|_| is_unused && path.ends_with(STORE))?;
    let is_free = local::data_dir::foreign_entry(parent).is_ok_and(|entry| entry.is_none());
    (is_free && !local::data_dir::exists(parent)).then_some(parent)
}

/// Refuses directories of `coracle up`. `guarded` is true if only clients and peers with
/// certificates can connect, as with `coracle up` itself.
fn check(path: &Path, guarded: bool) -> anyhow::Result<()> {
    let shown = path.display();
    // A start would move its files into `member`, where `up` does not look.
    if let Some(cluster) = restored_for(&std::path::absolute(path)?) {
        return Err(restored_for_up(cluster));
    }
    if MemberFolder::new(path).has_member() {
        if let Some(cluster) = cluster_of(path).filter(|_| !guarded) {
            let (cluster, pki) = (cluster.display(), cluster.join("pki/etcd"));
            let pki = pki.display();
            bail!(
                "{shown} is the store of the cluster in {cluster}, with all its Secrets, and anyone who can \
                 connect to this member could read them. Start the cluster with `coracle up --data-dir \
                 {cluster}`, choose another directory with --data-dir, or require certificates: \
                 `coracle store --data-dir {shown} --listen-client-urls https://127.0.0.1:2379 \
                 --trusted-ca-file {pki}/ca.crt --cert-file {pki}/server.crt --key-file {pki}/server.key \
                 --listen-peer-urls https://127.0.0.1:2380 --peer-trusted-ca-file {pki}/ca.crt \
                 --peer-cert-file {pki}/peer.crt --peer-key-file {pki}/peer.key`"
            );
        }
        return Ok(());
    }
    if local::data_dir::exists(path) {
        bail!(
            "{shown} is the data directory of a cluster: start it with `coracle up --data-dir {shown}`, or \
             choose another directory with --data-dir"
        );
    }
    if path.join(STORE).join(IDENTITY).exists() {
        return Err(restored_for_up(path));
    }
    Ok(())
}

fn restored_for_up(cluster: &Path) -> anyhow::Error {
    let shown = cluster.display();
    anyhow!(
        "{shown} was restored for `coracle up --data-dir {shown}`. For a member that runs alone, name it \
         when you restore: `coracle ctl snapshot restore FILE --name default --data-dir DIR`"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Creates empty files in a new directory; `format` marks the data directory of `up`.
    fn directory(files: &[&str]) -> tempfile::TempDir {
        let directory = tempfile::tempdir().expect("a directory");
        for file in files {
            let path = directory.path().join(file);
            std::fs::create_dir_all(path.parent().expect("it has one")).expect("made");
            let text = if *file == "format" { "coracle data directory, layout 1\n" } else { "" };
            std::fs::write(path, text).expect("written");
        }
        directory
    }

    #[test]
    fn a_clusters_store_is_refused_unless_clients_need_certificates() {
        let cluster = directory(&["format", "store/member.json"]);
        let store = cluster.path().join("store");
        let refusal = check(&store, false).expect_err("it has Secrets").to_string();
        for part in ["coracle up --data-dir", "--trusted-ca-file", "pki/etcd/peer.crt"] {
            assert!(refusal.contains(part), "{part}: {refusal}");
        }
        check(&store, true).expect("guarded as by up");
        assert!(check(cluster.path(), true).is_err(), "not the directory of a member");
    }

    #[test]
    fn directories_of_other_programs_are_named() {
        let refusal =
            check(directory(&["store/member.json"]).path(), true).expect_err("refused").to_string();
        assert!(refusal.contains("restored for `coracle up"), "{refusal}");
        for files in [&[][..], &["member.json"], &["store/notes", "other"]] {
            check(directory(files).path(), false).expect("a member may have it");
        }
    }

    #[test]
    fn a_store_that_was_restored_for_up_is_left_to_it() {
        let restored = directory(&["store/member.json", "store/member"]);
        let refusal = check(&restored.path().join("store"), true).expect_err("refused").to_string();
        let command = format!("`coracle up --data-dir {}`", restored.path().display());
        assert!(refusal.contains(&command), "{refusal}");
        for files in [
            &["store/member/coracle/member.json"][..],
            &["store/member.json", "store/wal/1.wal"],
            &["store/member.json", "other"],
        ] {
            check(&directory(files).path().join("store"), false).expect("it is a member's");
        }
    }

    #[test]
    fn the_default_is_apart_from_up_but_a_member_is_found_where_it_was() {
        let parent = directory(&[]);
        let cluster = parent.path().join("coracle");
        assert_eq!(default_data_dir(&cluster), parent.path().join("coracle-store"));
        for identity in ["store/member.json", "store/member/coracle/member.json"] {
            let former = directory(&[identity]);
            assert_eq!(default_data_dir(former.path()), former.path().join("store"));
        }
        let of_up = directory(&["store/member.json", "format"]);
        assert_ne!(default_data_dir(of_up.path()), of_up.path().join("store"));
    }
}
