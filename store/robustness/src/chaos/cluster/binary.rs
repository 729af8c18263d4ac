//! The binary under test.

use std::path::{Path, PathBuf};

use super::ClusterError;
use crate::chaos::disk::io_error;

/// The `coracle` binary.
#[derive(Clone, Debug)]
pub struct Binary(PathBuf);

impl Binary {
    /// Uses the given binary, or the one in this program's directory.
    pub fn find(named: Option<&Path>) -> Result<Self, ClusterError> {
        let path = match named {
            Some(path) => path.to_owned(),
            None => std::env::current_exe()
                .map_err(io_error("find", Path::new("/proc/self/exe")))?
                .with_file_name("coracle"),
        };
        if path.is_file() { Ok(Self(path)) } else { Err(ClusterError::NoBinary { path }) }
    }

    pub fn path(&self) -> &Path {
        &self.0
    }
}
