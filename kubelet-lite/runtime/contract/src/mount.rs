//! Files and devices of the host in a container.

use std::io;
use std::path::PathBuf;

use nix::errno::Errno;
use serde::{Deserialize, Serialize};

use crate::host::kernel::{Mounting, mount};

#[derive(Clone, Debug, Default)]
pub struct Mount {
    pub host_path: PathBuf,
    pub container_path: PathBuf,
    pub readonly: bool,
    /// True if the mounts below it are read-only too.
    pub recursive_readonly: bool,
    pub propagation: Propagation,
    /// Some of `noexec`, `nodev` and `nosuid`.
    pub options: Vec<String>,
    /// The source in place of `host_path`, for a runtime with `Features::image_mounts`.
    pub image: Option<ImageMount>,
}

/// An image that is present, or a directory in it.
#[derive(Clone, Debug)]
pub struct ImageMount {
    pub reference: String,
    pub sub_path: String,
}

/// The direction in which later mounts cross a volume. The numbers are CRI's.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Propagation {
    #[default]
    None = 0,
    HostToContainer = 1,
    Bidirectional = 2,
}

/// A device node of the host, or a directory of such, for a container.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Device {
    pub host_path: PathBuf,
    pub container_path: PathBuf,
    /// Some of `rwm`: read, write, mknod.
    pub permissions: String,
}

impl Mount {
    /// A writable bind mount without options.
    pub fn bind(host_path: impl Into<PathBuf>, container_path: impl Into<PathBuf>) -> Self {
        let (host_path, container_path) = (host_path.into(), container_path.into());
        Self { host_path, container_path, ..Self::default() }
    }

    /// Marks the host's mount that holds the source as shared, if propagation is asked for. systemd
    /// does that to all mounts; in a container and with other init systems they are private.
    pub fn share_source(&self) -> io::Result<()> {
        if self.propagation == Propagation::None {
            return Ok(());
        }
        for path in self.host_path.canonicalize()?.ancestors() {
            match mount(path, Mounting::Shared) {
                Err(Errno::EINVAL) => {} // Not a mount point.
                result => return Ok(result?),
            }
        }
        Err(Errno::EINVAL.into())
    }
}
