//! The value of a key: bytes in memory, or a handle to bytes on a member's disk.

use std::any::Any;
use std::sync::Arc;
use std::{fmt, io};

use bytes::Bytes;

/// The failure to read a value that is damaged on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Damaged {
    /// Another attempt, or another member, may succeed.
    #[error("store: a value is damaged on this member and not repaired yet")]
    Repairing,
    #[error("store: a value is damaged and has no good copy; see the member's log")]
    Lost,
}

impl From<Damaged> for io::Error {
    fn from(damaged: Damaged) -> Self {
        Self::new(io::ErrorKind::InvalidData, damaged)
    }
}

/// A value on disk.
pub trait Stored: Any + Send + Sync {
    /// See [`Value::read`].
    fn read(self: Arc<Self>) -> Result<Bytes, Damaged>;
}

/// A value. It is cheap to clone and to hold, and stays readable after a compaction.
#[derive(Clone)]
pub struct Value(Content);

#[derive(Clone)]
enum Content {
    InMemory(Bytes),
    Stored { handle: Arc<dyn Stored>, length: usize },
}

impl Value {
    pub fn stored(handle: Arc<dyn Stored>, length: usize) -> Self {
        Self(Content::Stored { handle, length })
    }

    /// The bytes that were written. This may read and check them, and blocks while damage is repaired.
    /// So call it once for one use, and outside of locks.
    pub fn read(&self) -> Result<Bytes, Damaged> {
        self.clone().into_bytes()
    }

    /// Like [`Value::read`].
    pub fn into_bytes(self) -> Result<Bytes, Damaged> {
        match self.0 {
            Content::InMemory(bytes) => Ok(bytes),
            Content::Stored { handle, .. } => handle.read(),
        }
    }

    /// The bytes, unless this is a handle.
    pub fn in_memory(&self) -> Option<&Bytes> {
        match &self.0 {
            Content::InMemory(bytes) => Some(bytes),
            Content::Stored { .. } => None,
        }
    }

    /// The handle, for the store that made it.
    pub fn handle<T: Stored>(&self) -> Option<&T> {
        let Content::Stored { handle, .. } = &self.0 else { return None };
        (&**handle as &dyn Any).downcast_ref()
    }

    pub fn len(&self) -> usize {
        match &self.0 {
            Content::InMemory(bytes) => bytes.len(),
            Content::Stored { length, .. } => *length,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// True if one is a clone of the other. Reads neither.
    pub fn is_same(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (Content::InMemory(one), Content::InMemory(other)) => std::ptr::eq(&**one, &**other),
            (Content::Stored { handle: one, .. }, Content::Stored { handle: other, .. }) => {
                Arc::ptr_eq(one, other)
            }
            _ => false,
        }
    }
}

impl<T: Into<Bytes>> From<T> for Value {
    fn from(bytes: T) -> Self {
        Self(Content::InMemory(bytes.into()))
    }
}

impl Default for Value {
    fn default() -> Self {
        Bytes::new().into()
    }
}

/// For tests and checkers: a damaged value equals only itself. A decision must use [`Value::read`].
impl PartialEq for Value {
    fn eq(&self, other: &Self) -> bool {
        match (self.in_memory(), other.in_memory()) {
            (Some(one), Some(other)) => one == other,
            _ => self.is_same(other) || self.read().is_ok_and(|one| other.read() == Ok(one)),
        }
    }
}

impl Eq for Value {}

impl fmt::Debug for Value {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Content::InMemory(bytes) => bytes.fmt(out),
            Content::Stored { length, .. } => write!(out, "<{length} bytes on disk>"),
        }
    }
}
