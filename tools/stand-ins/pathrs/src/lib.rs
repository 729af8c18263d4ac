//! Stand-in for the crate `pathrs`, through which libcontainer opens paths in a container's root and in `/proc`.
//!
//! libcontainer reads the whole mount table as UTF-8, so one mount with another name, which any pod can make, would
//! stop every start of a container. This crate is the only place between the kernel and that reader, and hands it the
//! table with such bytes escaped.
//!
//! The kernel confines each lookup, with `openat2`. Most of the original emulates that call for kernels before 5.6, on
//! which Coracle runs no pods. Here a missing `openat2` is an error.

mod lookup;
pub mod procfs;
mod root;

pub use self::root::{InodeType, Root};

pub mod error {
    use std::path::{Path, PathBuf};
    use std::{fmt, io};

    /// A failed system call, with the path that it was about.
    #[derive(Debug)]
    pub struct Error {
        path: PathBuf,
        source: io::Error,
    }

    /// The cause of an [`Error`].
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum ErrorKind {
        /// With the `errno`, unless a check of this crate has failed.
        OsError(Option<i32>),
    }

    impl Error {
        pub fn kind(&self) -> ErrorKind {
            ErrorKind::OsError(self.source.raw_os_error())
        }

        pub(crate) fn new(path: &Path, source: io::Error) -> Self {
            Self { path: path.to_owned(), source }
        }
    }

    impl fmt::Display for Error {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            write!(f, "cannot use {}", self.path.display())
        }
    }

    impl std::error::Error for Error {
        fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
            Some(&self.source)
        }
    }
}

pub mod flags {
    use rustix::fs::OFlags;

    /// The flags of `open` that libcontainer names.
    #[derive(Clone, Copy, Debug)]
    pub struct OpenFlags(pub(crate) OFlags);

    impl OpenFlags {
        pub const O_CLOEXEC: Self = Self(OFlags::CLOEXEC);
        pub const O_CREAT: Self = Self(OFlags::CREATE);
        pub const O_DIRECTORY: Self = Self(OFlags::DIRECTORY);
        pub const O_EXCL: Self = Self(OFlags::EXCL);
        pub const O_NOFOLLOW: Self = Self(OFlags::NOFOLLOW);
        pub const O_RDONLY: Self = Self(OFlags::RDONLY);
        pub const O_WRONLY: Self = Self(OFlags::WRONLY);
    }

    impl std::ops::BitOr for OpenFlags {
        type Output = Self;

        fn bitor(self, other: Self) -> Self {
            Self(self.0 | other.0)
        }
    }
}
