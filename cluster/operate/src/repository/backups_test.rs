//! A repository in a directory.

use std::io::Read;
use std::num::NonZeroUsize;

use anyhow::Result;
use local::files;

use super::lines::Lineage;
use super::lock::BACKUP;
use super::storage::Directory;
use super::{Owner, Repository, Sealing, names};
use crate::encryption::Identities;
use crate::encryption::tests::pair;

const FIRST: &str = "20270301-120000-000";
const SECOND: &str = "20270301-180000-500";

fn repository() -> Result<(Repository, local::janitor::Scratch)> {
    let directory = files::scratch()?;
    Ok((Repository(Box::new(Directory(directory.path().into()))), directory))
}

fn save(repository: &Repository, name: &str, bytes: &[u8]) -> Result<u64> {
    Ok(repository
        .save(name, "", &Lineage::default(), None, &|output| Ok(output.write_all(bytes)?))?
        .added)
}

fn read(repository: &Repository, name: &str) -> Result<Vec<u8>> {
    decrypt(repository, name, &Identities::default())
}

fn decrypt(repository: &Repository, name: &str, identities: &Identities) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    repository.read(name, identities)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

#[test]
fn an_insertion_adds_little_and_survives_pruning() -> Result<()> {
    let (repository, _directory) = repository()?;
    let first: Vec<u8> = (0..475_000_u32).flat_map(u32::to_le_bytes).collect();
    let second = [b"new", &first[..]].concat();
    let (whole, added) = (save(&repository, FIRST, &first)?, save(&repository, SECOND, &second)?);
    assert!(added < whole / 2, "{added} of {whole}");
    let before = repository.0.list("chunks")?.len();
    assert_eq!(repository.prune(None, NonZeroUsize::MIN)?, [FIRST]);
    assert_eq!(repository.0.list("chunks")?.len(), before - 1);
    assert!(read(&repository, &repository.find(None, None)?)? == second);
    Ok(())
}

#[test]
fn pruning_yields_to_a_backup_unless_its_lock_has_expired() -> Result<()> {
    let (repository, _directory) = repository()?;
    save(&repository, FIRST, b"one")?;
    save(&repository, SECOND, b"two")?;
    let lock = BACKUP.announce(&*repository.0)?;
    repository.prune(None, NonZeroUsize::MIN)?;
    assert_eq!(repository.0.list("chunks")?.len(), 2);
    drop(lock);
    repository.0.put("locks", "backup-0-1000", Vec::new())?;
    repository.prune(None, NonZeroUsize::MIN)?;
    assert_eq!(repository.0.list("chunks")?, [files::sha256(b"two")]);
    Ok(())
}

#[test]
fn damage_is_named_and_stops_pruning() -> Result<()> {
    let (repository, _directory) = repository()?;
    save(&repository, FIRST, b"one")?;
    save(&repository, SECOND, b"two")?;
    let (one, two) = (files::sha256(b"one"), files::sha256(b"two"));
    repository.0.put("chunks", &one, repository.0.get("chunks", &two)?)?;
    assert!(read(&repository, FIRST).is_err_and(|error| error.to_string().contains(&one)));
    repository.0.put("backups", "3.json", b"{}".into())?;
    assert!(repository.prune(None, NonZeroUsize::MIN).is_err());
    assert_eq!(read(&repository, SECOND)?, b"two");
    save(&repository, SECOND, b"one")?;
    assert_eq!(read(&repository, SECOND)?, b"one", "a new backup replaces a damaged chunk");
    Ok(())
}

#[test]
fn the_oldest_is_pruned_whatever_the_clock_says() -> Result<()> {
    let (repository, _directory) = repository()?;
    save(&repository, "renamed", b"kept")?;
    let mut former = None;
    for stamp in [FIRST, "19700101-000030-000", "20990101-000000-000", SECOND, SECOND] {
        let name = names::next(&repository.names()?, stamp);
        save(&repository, &name, b"")?;
        assert_eq!(repository.find(None, None)?, name);
        assert_eq!(
            repository.prune(None, NonZeroUsize::MIN)?,
            Vec::from_iter(former.replace(name))
        );
    }
    Ok(())
}

#[test]
fn a_schedule_goes_on_from_the_latest_backup() -> Result<()> {
    let hour = std::time::Duration::from_secs(3600);
    for (now, hours) in
        [("2027-03-01T13", 5), ("2027-03-01T11", 5), ("2027-03-01T19", 0), ("1970-01-01T00", 0)]
    {
        assert_eq!(
            names::until_due(&[FIRST.into()], format!("{now}:00Z").parse()?, 6 * hour),
            hours * hour
        );
    }
    Ok(())
}

#[test]
fn a_repository_with_backups_goes_only_to_the_cluster_of_its_oldest_and_latest() -> Result<()> {
    let (repository, _directory) = repository()?;
    let owner = |uid: &str| Owner { uid: Some(uid.into()), authority: "shared".into() };
    let takes = |uid| {
        repository
            .claim(&owner(uid), &|stream| Ok(owner(&std::io::read_to_string(stream)?)))
            .is_ok()
    };
    save(&repository, FIRST, b"a")?;
    save(&repository, SECOND, b"b")?;
    assert_eq!(["a", "b"].map(takes), [false, false]);
    save(&repository, SECOND, b"a")?;
    assert_eq!(["b", "a", "b", "a"].map(takes), [false, true, false, true]);
    Ok(())
}

#[test]
fn encrypted_backups_share_and_repair_chunks_only_for_the_same_keys() -> Result<()> {
    let ((repository, _directory), (public, private), (other, others)) =
        (repository()?, pair(), pair());
    let save = |name, recipients, secret: &str| {
        let sealing = Sealing::new(recipients, secret.as_bytes());
        let saved = repository.save(name, "", &Lineage::default(), Some(&sealing), &|output| {
            Ok(output.write_all(b"one")?)
        });
        saved.map(|index| index.added)
    };
    assert!(save(FIRST, &public, "a")? > 0 && save(SECOND, &public, "a")? == 0);
    let name = repository.0.list("chunks")?.remove(0);
    assert_ne!(name, files::sha256(b"one"));
    let mut stored = repository.0.get("chunks", &name)?;
    assert!(stored.starts_with(b"age-encryption.org/v1"));
    stored[200] ^= 1;
    repository.0.put("chunks", &name, stored)?;
    assert!(
        decrypt(&repository, FIRST, &private).is_err_and(|error| error.to_string().contains(&name))
    );
    assert!(save(SECOND, &public, "a")? > 0);
    assert_eq!(decrypt(&repository, FIRST, &private)?, b"one");

    assert!(save(SECOND, &public, "b")? > 0 && save(SECOND, &other, "a")? > 0);
    assert!(decrypt(&repository, SECOND, &private).is_err() && read(&repository, SECOND).is_err());
    assert_eq!(repository.prune(None, NonZeroUsize::MIN)?, [FIRST]);
    assert_eq!(repository.0.list("chunks")?.len(), 1);
    assert_eq!(decrypt(&repository, SECOND, &others)?, b"one");
    Ok(())
}
