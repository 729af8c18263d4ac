//! `coracle salvage`: shows what a damaged store has lost, and keeps the rest.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use local::choice::{ClusterChoice, Intent};
use local::control_planes::ControlPlanes;
use local::data_dir;
use local::files::cannot;
use local::output::ask;
use store::salvage::{Loss, REVISION_BUMP, Salvage, SalvageError};
use store::snapshot::SnapshotFormat;

/// Keys that are listed before the question. `--dry-run` lists all.
const MAX_LISTED_KEYS: usize = 40;

/// The prefix of the records of `coracle history`, one of which goes with each write of an object.
const JOURNAL: &[u8] = b"/coracle/history";

#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    cluster: ClusterChoice,
    /// Only show the damage and the loss, with every key
    #[arg(long, conflicts_with_all = ["force", "to"])]
    dry_run: bool,
    /// Give up the lost writes without asking
    #[arg(long, conflicts_with = "to")]
    force: bool,
    /// Write the salvaged state to a new snapshot file, and leave the store as it is
    #[arg(long, value_name = "FILE")]
    to: Option<PathBuf>,
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let chosen = arguments.cluster.decide(Intent::Destroy)?.announce().data_dir;
    let dir = find_store(&chosen)?;
    let cannot_salvage = || format!("cannot salvage {}", dir.display());
    let Some(salvage) = Salvage::examine(&dir).with_context(cannot_salvage)? else {
        println!("The store in {} is not damaged; nothing was changed.", dir.display());
        return Ok(());
    };
    print_findings(&salvage, if arguments.dry_run { usize::MAX } else { MAX_LISTED_KEYS });
    if arguments.dry_run {
        return Ok(());
    }
    if let Some(file) = &arguments.to {
        ensure!(!file.exists(), "{} exists; name a new file with --to", file.display());
        salvage.save(file, SnapshotFormat::Coracle).with_context(cannot("write", file))?;
        println!(
            "Saved {}, for `coracle ctl snapshot restore`. The store is unchanged.",
            file.display()
        );
        return Ok(());
    }
    // The lost end of the log may hide the first join, which the cluster's own files still tell.
    let control_planes = ControlPlanes::read(local::files::parent(&dir))?;
    ensure!(
        !salvage.has_peers && matches!(control_planes, ControlPlanes::Single),
        "{}. If they are all lost, write a snapshot with --to FILE, and restore that",
        SalvageError::HasPeers
    );
    if salvage.loss.is_some() && !arguments.force {
        ensure!(ask("Give these writes up?")?, "nothing was changed; --force does not ask");
    }
    let has_loss = salvage.loss.is_some();
    let kept = salvage.install().with_context(cannot_salvage)?;
    if has_loss {
        data_dir::mark_replaced(&dir)?;
    }
    println!(
        "The store is salvaged, and can be started. Its former files are in {}; check the disk, then remove them.",
        kept.display()
    );
    Ok(())
}

/// The member's directory, which is in the folder `member` of `chosen`, `chosen` itself, or the store of the cluster there.
fn find_store(chosen: &Path) -> anyhow::Result<PathBuf> {
    let is_store = |dir: &PathBuf| store::Embedded::exists_in(dir) || dir.join("wal").is_dir();
    let places =
        [store::MemberFolder::new(chosen).store(), chosen.to_owned(), data_dir::store_path(chosen)];
    let dir = places.into_iter().find(is_store);
    let dir = dir.with_context(|| {
        format!("{} has no store; name its directory with --data-dir", chosen.display())
    })?;
    // The member could not read the files that another user writes. It has made its lock file itself.
    if let Ok(lock) = dir.join("LOCK").metadata() {
        ensure!(
            lock.uid() == rustix::process::geteuid().as_raw(),
            "the store in {} belongs to user {}; run this command as that user",
            dir.display(),
            lock.uid()
        );
    }
    Ok(dir)
}

fn print_findings(salvage: &Salvage, max_keys: usize) {
    println!("Damage: {}", salvage.damage.without_advice());
    let keys = if salvage.keys() == 1 { "key" } else { "keys" };
    println!("Kept:   all up to revision {}, with {} {keys}", salvage.revision, salvage.keys());
    match &salvage.loss {
        Some(loss) => println!("Lost:   {}", describe(loss, max_keys).join("\n")),
        None if salvage.has_peers => {
            println!("Lost:   nothing of its own; the other members may have later writes")
        }
        None => println!("Lost:   nothing"),
    }
}

fn describe(loss: &Loss, max_keys: usize) -> Vec<String> {
    let mut extent = Vec::new();
    if loss.entries > 0 {
        extent.push(format!(
            "the later log entries ({}, of which {} cannot be read)",
            loss.entries, loss.unreadable
        ));
    }
    if loss.is_open_ended {
        extent.push("any writes in the log's unreadable end".to_owned());
    }
    let mut lines = vec![extent.join(", and ")];
    let keys: Vec<_> = loss.keys.iter().filter(|(key, _)| !key.starts_with(JOURNAL)).collect();
    if !keys.is_empty() {
        lines.push("The readable entries write or delete these keys:".to_owned());
    }
    for (key, end) in keys.iter().take(max_keys) {
        let range = if end.is_empty() { "" } else { " up to " };
        lines.push(format!("  {}{range}{}", key.escape_ascii(), end.escape_ascii()));
    }
    if keys.len() > max_keys {
        lines.push(format!("  and {} more, which --dry-run lists", keys.len() - max_keys));
    }
    for (count, what) in [(loss.auth_changes, "users and roles"), (loss.lease_changes, "leases")] {
        if count > 0 {
            lines.push(format!("Lost changes of the store's {what}: {count}"));
        }
    }
    lines.push(format!(
        "The revision rises by {REVISION_BUMP} and the earlier ones are compacted, so that watchers list again."
    ));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loss_names_its_keys_and_what_is_unknown() {
        let keys = [("/coracle/history/1", ""), ("a\x1b", ""), ("b", "c"), ("d", "")];
        let keys = keys.into_iter().map(|(key, end)| (key.into(), end.into())).collect();
        let loss = Loss {
            entries: 5,
            unreadable: 1,
            is_open_ended: true,
            keys,
            auth_changes: 1,
            lease_changes: 0,
        };
        let expected = [
            "the later log entries (5, of which 1 cannot be read), and any writes in the log's unreadable end",
            "The readable entries write or delete these keys:",
            "  a\\x1b",
            "  b up to c",
            "  and 1 more, which --dry-run lists",
            "Lost changes of the store's users and roles: 1",
        ];
        assert_eq!(describe(&loss, 2)[..6], expected);
    }
}
