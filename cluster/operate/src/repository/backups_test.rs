//! A repository in a directory.

use std::io::Read;
use std::num::NonZeroUsize;

use anyhow::Result;
use local::files;

use super::Repository;
use super::lock::BACKUP;
use super::storage::Directory;

fn repository() -> Result<(Repository, tempfile::TempDir)> {
    let directory = files::scratch()?;
    Ok((Repository(Box::new(Directory(directory.path().into()))), directory))
}

fn save(repository: &Repository, name: &str, bytes: &[u8]) -> Result<u64> {
    Ok(repository.save(name, "", &|output| Ok(output.write_all(bytes)?))?.added)
}

fn read(repository: &Repository, name: &str) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    repository.read(name)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

#[test]
fn an_insertion_adds_little_and_survives_pruning() -> Result<()> {
    let (repository, _directory) = repository()?;
    let first: Vec<u8> = (0..475_000_u32).flat_map(u32::to_le_bytes).collect();
    let second = [b"new", &first[..]].concat();
    let (whole, added) = (save(&repository, "1", &first)?, save(&repository, "2", &second)?);
    assert!(added < whole / 2, "{added} of {whole}");
    let before = repository.0.list("chunks")?.len();
    assert_eq!(repository.prune(NonZeroUsize::MIN)?, ["1"]);
    assert_eq!(repository.0.list("chunks")?.len(), before - 1);
    assert!(read(&repository, &repository.find(None)?)? == second);
    Ok(())
}

#[test]
fn pruning_yields_to_a_backup_unless_its_lock_has_expired() -> Result<()> {
    let (repository, _directory) = repository()?;
    save(&repository, "1", b"one")?;
    save(&repository, "2", b"two")?;
    let lock = BACKUP.announce(&*repository.0)?;
    repository.prune(NonZeroUsize::MIN)?;
    assert_eq!(repository.0.list("chunks")?.len(), 2);
    drop(lock);
    repository.0.put("locks", "backup-0-1000", Vec::new())?;
    repository.prune(NonZeroUsize::MIN)?;
    assert_eq!(repository.0.list("chunks")?, [files::sha256(b"two")]);
    Ok(())
}

#[test]
fn damage_is_named_and_stops_pruning() -> Result<()> {
    let (repository, _directory) = repository()?;
    save(&repository, "1", b"one")?;
    save(&repository, "2", b"two")?;
    let (one, two) = (files::sha256(b"one"), files::sha256(b"two"));
    repository.0.put("chunks", &one, repository.0.get("chunks", &two)?)?;
    assert!(read(&repository, "1").is_err_and(|error| error.to_string().contains(&one)));
    repository.0.put("backups", "3.json", b"{}".into())?;
    assert!(repository.prune(NonZeroUsize::MIN).is_err());
    assert_eq!(read(&repository, "2")?, b"two");
    Ok(())
}
