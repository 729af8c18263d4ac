//! Objects in folders, and their simplest home: a directory.

use std::io::Read;
use std::path::PathBuf;

use anyhow::Context;

use crate::files;

/// Largest object that is read: the index of a backup of about 2 TB.
pub const MAX_OBJECT_BYTES: usize = 256 << 20;

/// Writes are atomic, and visible to every later call.
pub trait Storage {
    fn put(&self, folder: &str, name: &str, content: Vec<u8>) -> anyhow::Result<()>;
    fn get(&self, folder: &str, name: &str) -> anyhow::Result<Vec<u8>>;
    fn list(&self, folder: &str) -> anyhow::Result<Vec<String>>;
    fn delete(&self, folder: &str, name: &str) -> anyhow::Result<()>;
}

pub struct Directory(pub PathBuf);

impl Storage for Directory {
    fn put(&self, folder: &str, name: &str, content: Vec<u8>) -> anyhow::Result<()> {
        files::private_directory(&self.0.join(folder))?;
        files::write(&self.0.join(folder).join(name), files::PRIVATE, &content)
    }

    fn get(&self, folder: &str, name: &str) -> anyhow::Result<Vec<u8>> {
        let (path, mut content) = (self.0.join(folder).join(name), Vec::new());
        let read = files::open(&path)?.take(MAX_OBJECT_BYTES as u64).read_to_end(&mut content);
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
