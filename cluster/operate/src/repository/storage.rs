//! Objects in folders, and their simplest home: a directory.

use std::io::Read;
use std::path::PathBuf;

use anyhow::{Context, ensure};
use local::files;

/// Largest object that is read: the index of a backup of about 2 TB.
pub const MAX_OBJECT_BYTES: usize = 256 << 20;

pub fn check_size(bytes: u64, what: &str) -> anyhow::Result<()> {
    let limit = MAX_OBJECT_BYTES >> 20;
    ensure!(
        bytes <= MAX_OBJECT_BYTES as u64,
        "{what} is over the limit of {limit} MiB for a file of a repository"
    );
    Ok(())
}

/// Writes are atomic, and visible to every later call.
pub trait Storage {
    fn put(&self, folder: &str, name: &str, content: Vec<u8>) -> anyhow::Result<()>;
    fn get(&self, folder: &str, name: &str) -> anyhow::Result<Vec<u8>>;
    fn list(&self, folder: &str) -> anyhow::Result<Vec<String>>;
    fn delete(&self, folder: &str, name: &str) -> anyhow::Result<()>;

    /// False for a service that keeps checksums of its own.
    fn can_rot(&self) -> bool {
        false
    }
}

pub struct Directory(pub PathBuf);

impl Storage for Directory {
    fn can_rot(&self) -> bool {
        true
    }

    fn put(&self, folder: &str, name: &str, content: Vec<u8>) -> anyhow::Result<()> {
        files::private_directory(&self.0.join(folder))?;
        files::write(&self.0.join(folder).join(name), files::PRIVATE, &content)
    }

    fn get(&self, folder: &str, name: &str) -> anyhow::Result<Vec<u8>> {
        let (path, mut content) = (self.0.join(folder).join(name), Vec::new());
        let file = files::open(&path)?;
        let size = file.metadata().with_context(files::cannot("read", &path))?.len();
        check_size(size, &path.to_string_lossy())?;
        let read = file.take(MAX_OBJECT_BYTES as u64).read_to_end(&mut content);
        read.with_context(files::cannot("read", &path))?;
        Ok(content)
    }

    fn list(&self, folder: &str) -> anyhow::Result<Vec<String>> {
        files::names(&self.0.join(folder))
    }

    fn delete(&self, folder: &str, name: &str) -> anyhow::Result<()> {
        files::remove(&self.0.join(folder).join(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_over_the_limit_is_refused_unread() -> anyhow::Result<()> {
        let scratch = files::scratch()?;
        let storage = Directory(scratch.path().to_owned());
        storage.put("backups", "1.json", Vec::new())?;
        std::fs::File::create(scratch.path().join("backups/1.json"))?.set_len((256 << 20) + 1)?;
        let error = storage.get("backups", "1.json").map(drop).unwrap_err().to_string();
        assert!(error.contains("1.json is over the limit of 256 MiB"), "{error}");
        Ok(())
    }
}
