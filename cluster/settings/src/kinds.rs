//! The types by which a setting tells that it is an input, an output, a directory or a secret.

use std::any::TypeId;
use std::ops::Deref;
use std::path::{Path, PathBuf};

use clap::builder::{MapValueParser, PathBufValueParser, TypedValueParser, ValueParserFactory};
use clap::{Arg, ValueHint};
use serde::{Deserialize, Serialize};

const ARCHIVE_ENDINGS: [&str; 4] = [".tar", ".tgz", ".tar.gz", ".tar.zst"];

macro_rules! paths {
    ($($(#[$doc:meta])* $name:ident,)*) => {$(
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct $name(pub PathBuf);

        impl Deref for $name {
            type Target = Path;

            fn deref(&self) -> &Path {
                &self.0
            }
        }

        impl ValueParserFactory for $name {
            type Parser = MapValueParser<PathBufValueParser, fn(PathBuf) -> Self>;

            fn value_parser() -> Self::Parser {
                PathBufValueParser::new().map(Self)
            }
        }
    )*};
}

paths! {
    /// A file, or a directory of them, without which the cluster does not start. A backup holds it.
    Input,
    /// An input that may appear later.
    OptionalInput,
    /// A file or directory that the cluster writes.
    Output,
    /// A directory of the host, which no backup holds.
    Directory,
    /// Another program's socket. Its URL is always absolute, so it counts as plain.
    Socket,
}

/// An owned copy of an optional path, as the parts' configurations take it.
pub fn owned(path: &Option<impl Deref<Target = Path>>) -> Option<PathBuf> {
    path.as_deref().map(Path::to_owned)
}

/// A value that is never logged, recorded or written into a unit.
#[derive(Clone)]
pub struct Secret(pub String);

impl From<String> for Secret {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl std::fmt::Debug for Secret {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Secret")
    }
}

/// The meaning of a setting's type for those who move, save or show it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Kind {
    Plain,
    Input,
    OptionalInput,
    Output,
    /// Also a value that begins with one, as a mount does.
    Directory,
    /// An input, or the name of an image.
    Image,
    /// `[NAME=]PROGRAM`, with a path or a name for `PATH`.
    Program,
    Secret,
}

pub(crate) fn is<T: 'static>(flag: &Arg) -> bool {
    flag.get_value_parser().type_id() == TypeId::of::<T>()
}

impl Kind {
    pub fn of(flag: &Arg) -> Self {
        match () {
            () if is::<Input>(flag) => Self::Input,
            () if is::<kubelet_lite::pod::credentials::ProviderConfig>(flag) => Self::Input,
            () if is::<OptionalInput>(flag) => Self::OptionalInput,
            () if is::<Output>(flag) => Self::Output,
            () if is::<Secret>(flag) => Self::Secret,
            #[cfg(feature = "node")]
            () if is::<crate::cluster::preload::Image>(flag) => Self::Image,
            () if is::<(String, PathBuf)>(flag) => Self::Program,
            () if is::<Directory>(flag) || flag.get_value_hint() == ValueHint::AnyPath => {
                Self::Directory
            }
            () => Self::Plain,
        }
    }

    pub fn is_path(self) -> bool {
        matches!(self, Self::Input | Self::OptionalInput | Self::Output | Self::Directory)
    }

    /// The value with its path absolute. A relative one begins in `directory`.
    pub(crate) fn anchor(self, value: &str, directory: &Path) -> String {
        let (prefix, path) = match self {
            // Words for standard output and for no directory, and sockets as URLs.
            _ if matches!(value, "" | "-" | "none") || value.contains("://") => {
                return value.to_owned();
            }
            _ if self.is_path() => ("", value),
            Self::Image if is_archive(value, directory) => ("", value),
            Self::Program if value.contains('/') => {
                value.split_at(value.find('=').map_or(0, |at| at + 1))
            }
            _ => return value.to_owned(),
        };
        format!("{prefix}{}", anchored(path, directory).display())
    }
}

/// A path as a user means it. No shell replaces the `~` in a file, or after `=`.
pub(crate) fn anchored(text: &str, directory: &Path) -> PathBuf {
    let path = match text.strip_prefix("~/").zip(std::env::var_os("HOME")) {
        Some((rest, home)) => Path::new(&home).join(rest),
        None => directory.join(text),
    };
    std::path::absolute(&path).unwrap_or(path)
}

/// True if a value of `--image` is a path, which may begin in `directory`. A directory needs `./` before its
/// name, because images are often called like the directory of their sources.
pub fn is_archive(value: &str, directory: &Path) -> bool {
    value.starts_with(['/', '.', '~'])
        || ARCHIVE_ENDINGS.iter().any(|ending| value.ends_with(ending))
        || directory.join(value).is_file()
}

/// True for a path that means something else in each process.
pub fn is_stream(path: &Path) -> bool {
    ["/dev/stdin", "/dev/fd", "/proc/self"].iter().any(|place| path.starts_with(place))
}
