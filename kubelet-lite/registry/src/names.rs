//! Names of repositories, tags and digests. Each is valid as the name of a file.

use std::fmt;

use container_runtime::image::Reference;

use crate::error::Error;

const ALGORITHM: &str = "sha256:";

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Repository(String);

impl Repository {
    pub fn parse(text: &str) -> Result<Self, Error> {
        match Reference::parse(&format!("localhost/{text}")) {
            Ok(image) if image.repository() == text => Ok(Self(text.to_owned())),
            _ => Err(Error::Name(text.to_owned())),
        }
    }

    /// `None` for a name that [`Self::file_name`] does not make.
    pub fn of_file(name: &str) -> Option<Self> {
        Self::parse(&name.replace('+', "/")).ok()
    }

    /// One component, so that `app` and `app/tags` have separate directories.
    pub fn file_name(&self) -> String {
        self.0.replace('/', "+")
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Repository {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tag(String);

impl Tag {
    pub fn parse(text: &str) -> Result<Self, Error> {
        match Reference::parse(&format!("localhost/a:{text}")) {
            Ok(image) if image.tag() == Some(text) => Ok(Self(text.to_owned())),
            _ => Err(Error::Tag(text.to_owned())),
        }
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Digest(String);

impl Digest {
    pub fn parse(text: &str) -> Result<Self, Error> {
        match Reference::parse(&format!("localhost/a@{text}")) {
            Ok(_) => Ok(Self(text.to_owned())),
            Err(_) => Err(Error::Digest(text.to_owned())),
        }
    }

    pub fn of_bytes(bytes: &[u8]) -> Self {
        Self(container_runtime::image::digest_of(bytes))
    }

    pub fn of_hex(hex: &str) -> Option<Self> {
        Self::parse(&format!("{ALGORITHM}{hex}")).ok()
    }

    pub fn hex(&self) -> &str {
        &self.0[ALGORITHM.len()..]
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub fn verify(&self, actual: &str) -> Result<(), Error> {
        match self.0 == actual {
            true => Ok(()),
            false => Err(Error::Mismatch { expected: self.0.clone(), actual: actual.to_owned() }),
        }
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The name of a manifest within its repository.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Version {
    Tag(Tag),
    Digest(Digest),
}

impl Version {
    pub fn parse(text: &str) -> Result<Self, Error> {
        match text.contains(':') {
            true => Digest::parse(text).map(Self::Digest),
            false => Tag::parse(text).map(Self::Tag),
        }
    }

    pub fn unknown_in(&self, repository: &Repository) -> Error {
        Error::NoManifest(match self {
            Self::Tag(tag) => format!("{repository}:{}", tag.as_str()),
            Self::Digest(digest) => format!("{repository}@{digest}"),
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UploadId(String);

impl UploadId {
    pub fn random() -> Self {
        Self::of_number(rand::random())
    }

    pub fn parse(text: &str) -> Result<Self, Error> {
        u128::from_str_radix(text, 16).map(Self::of_number).or(Err(Error::NoUpload))
    }

    fn of_number(number: u128) -> Self {
        Self(format!("{number:032x}"))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}
