//! An archive's files, extracted or in their own directory.

use std::collections::{BTreeSet, HashMap};
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use super::Progress;
use super::skipping::{Skip, Skipping};
use crate::image::config::{Descriptor, parse};
use crate::image::digest::{self, hex_of};
use crate::image::error::Error;
use crate::image::layer::{decompress, relative, walk};
use crate::image::limits::{MAX_ARCHIVE_LINKS, read_document};
use crate::image::platform::Machine;
use crate::image::staging::{Staged, Staging};
use base::order::Order;
use runtime_contract::Reference;

/// Most links in a row that lead to a file. Docker needs one.
const LINK_STEPS: usize = 4;
/// Far more than the 10 KiB to which `tar` fills an archive up.
const MAX_PADDING: u64 = 1 << 20;

/// Stages all images of an archive that this machine runs.
pub(in crate::image) fn read(
    staging: &Staging<'_>,
    file: File,
    path: &Path,
    progress: &mut impl FnMut(Progress),
) -> Result<Vec<Staged>, Error> {
    let metadata = file.metadata().map_err(Error::io("open", path))?;
    let unpacked = staging.store().unpacked_blobs()?;
    let archive = if metadata.is_dir() {
        Archive {
            origin: path.to_owned(),
            directory: path.to_owned(),
            links: HashMap::new(),
            is_temporary: false,
            unpacked,
            skipped: HashMap::new(),
        }
    } else {
        extract(staging, file, path, metadata.len(), unpacked, progress)?
    };
    if archive.directory.join("index.json").exists() {
        archive.read_layout(staging)
    } else if archive.directory.join("manifest.json").exists() {
        archive.read_docker(staging)
    } else {
        Err(archive
            .no_archive("it has neither index.json (OCI layout) nor manifest.json (docker save)"))
    }
}

pub(super) struct Archive {
    /// The path that the user gave.
    pub(super) origin: PathBuf,
    pub(super) directory: PathBuf,
    /// Links among the archive's files. Older `docker save` writes a repeated layer so.
    links: HashMap<PathBuf, PathBuf>,
    /// True if its files may be moved away.
    is_temporary: bool,
    /// Digests of the layers that the store has.
    unpacked: BTreeSet<String>,
    /// Files that were not extracted, with the store's blobs that take their places.
    pub(super) skipped: HashMap<PathBuf, Descriptor>,
}

fn extract(
    staging: &Staging<'_>,
    file: File,
    path: &Path,
    total: u64,
    unpacked: BTreeSet<String>,
    progress: &mut impl FnMut(Progress),
) -> Result<Archive, Error> {
    let directory = staging.path().join("archive");
    fs::create_dir(&directory).map_err(Error::io("create", &directory))?;
    let mut archive = Archive {
        origin: path.to_owned(),
        directory,
        links: HashMap::new(),
        is_temporary: true,
        unpacked,
        skipped: HashMap::new(),
    };
    let position = file.try_clone().map_err(Error::io("open", path))?;
    let (file, skip) = Skipping::new(file, total);
    let reader = decompress(file).map_err(Error::io("read", path))?;
    let not_tar = |reason: String| Error::NotAnArchive { path: path.to_owned(), reason };
    let rest = walk(reader, &not_tar, |entry, _| {
        archive.extract_entry(staging, entry, &skip)?;
        let done = io::Seek::stream_position(&mut &position).unwrap_or(total);
        progress(Progress::Reading { done, total });
        Ok(())
    })?;
    // The writer of a pipe fails if its padding is not taken. Nothing depends on that.
    let _ = io::copy(&mut rest.take(MAX_PADDING), &mut io::sink());
    Ok(archive)
}

impl Archive {
    /// Writes a file of the archive below the directory. Links are kept in a table and never made, so
    /// that no path leads out of it.
    fn extract_entry<R: Read>(
        &mut self,
        staging: &Staging<'_>,
        entry: &mut tar::Entry<'_, R>,
        skip: &Skip,
    ) -> Result<(), Error> {
        let bad = |reason: String| Error::NotAnArchive { path: self.origin.clone(), reason };
        let raw = entry.path().map_err(|error| bad(error.to_string()))?.into_owned();
        let path = relative(&raw).ok_or_else(|| bad(format!("{raw:?} leads out of it")))?;
        let kind = entry.header().entry_type();
        if kind.is_symlink() || kind.is_hard_link() {
            let target = entry.link_name().ok().flatten().unwrap_or_default().into_owned();
            let base = match kind.is_symlink() {
                true => path.parent().unwrap_or(Path::new("")),
                false => Path::new(""),
            };
            let target = join_within(base, &target)
                .ok_or_else(|| bad(format!("link {raw:?} leads out of it")))?;
            if self.links.len() == MAX_ARCHIVE_LINKS {
                return Err(bad(format!("it is over the limit of {MAX_ARCHIVE_LINKS} links")));
            }
            self.links.insert(path, target);
        } else if kind.is_file() {
            if let Some(stored) = self.reuse(staging, &path, entry.size()) {
                skip.to(entry.raw_file_position().saturating_add(entry.size()));
                self.skipped.insert(path, stored);
                return Ok(());
            }
            let target = self.directory.join(&path);
            let parent = base::file::parent(&target);
            fs::create_dir_all(parent).map_err(Error::io("create", parent))?;
            let mut file = File::create(&target).map_err(Error::io("create", &target))?;
            io::copy(entry, &mut file).map_err(Error::io("write", &target))?;
        }
        Ok(())
    }

    /// Stages the store's copy of a layer: `blobs/sha256/<hex>`, or Podman's `<hex>.tar`.
    fn reuse(&self, staging: &Staging<'_>, path: &Path, size: u64) -> Option<Descriptor> {
        let digest = format!("sha256:{}", path.file_stem()?.to_str()?);
        self.unpacked.contains(&digest).then(|| staging.add_stored_layer(digest, size))?
    }

    pub(super) fn add_blob(
        &self,
        staging: &Staging<'_>,
        descriptor: &Descriptor,
    ) -> Result<(), Error> {
        let path = Path::new("blobs/sha256").join(hex_of(&descriptor.digest)?);
        if !self.directory.join(&path).exists() && staging.has(&descriptor.digest)? {
            return Ok(()); // Taken already, or the store has it from another image.
        }
        if self.reuse(staging, &path, descriptor.size).is_some() {
            return Ok(());
        }
        let file = self.file(&path).map_err(|_| Error::MissingBlob {
            what: self.origin.display().to_string(),
            digest: descriptor.digest.clone(),
        })?;
        self.add(staging, &file, Some(&descriptor.digest), &descriptor.media_type)?;
        Ok(())
    }

    pub(super) fn no_such_platform(&self, foreign: &[String]) -> Error {
        Error::NoSuchPlatform {
            image: format!("{:?}", self.origin),
            machine: Machine::this().to_string(),
            available: match foreign {
                [] => "nothing at all".to_owned(),
                foreign => foreign.join(", "),
            },
        }
    }

    pub(super) fn full_names(&self, names: Vec<String>) -> Result<Vec<String>, Error> {
        let mut full = vec![];
        for name in names {
            // In an OCI layout the annotation is often a bare tag.
            full.push(match name.contains(['/', ':']) {
                true => Reference::parse(&name)?.to_string(),
                false => self.name_after_file(Some(&name))?,
            });
        }
        full.order();
        full.dedup();
        Ok(full)
    }

    /// An image without a name is called after its file: `web.tar.gz` holds `web:latest`.
    pub(super) fn name_after_file(&self, tag: Option<&str>) -> Result<String, Error> {
        let file = self.origin.file_name().and_then(|name| name.to_str()).unwrap_or("image");
        let stem = file.split(".tar").next().unwrap_or(file);
        let stem = stem.trim_end_matches(".tgz").trim_end_matches(".oci").to_lowercase();
        let tag = tag.unwrap_or("latest");
        if Reference::parse(&stem).is_err() {
            let reason =
                "an image in it has no name: save it by its name, or to a file such as web.tar";
            return Err(self.no_archive(reason));
        }
        Ok(Reference::parse(&format!("{stem}:{tag}"))?.to_string())
    }

    pub(super) fn document<T: serde::de::DeserializeOwned>(&self, path: &Path) -> Result<T, Error> {
        parse(&self.read_document(path)?, &self.name_of(path))
    }

    pub(super) fn read_document(&self, path: &Path) -> Result<Vec<u8>, Error> {
        let file = self.file(path)?;
        read_document(File::open(&file).map_err(Error::io("read", &file))?, &self.name_of(path))
    }

    fn name_of(&self, path: &Path) -> String {
        format!("{} in {}", path.display(), self.origin.display())
    }

    /// Stages a file and checks its digest if it is known.
    pub(super) fn add(
        &self,
        staging: &Staging<'_>,
        file: &Path,
        expected: Option<&str>,
        media_type: &str,
    ) -> Result<Descriptor, Error> {
        if let Some(expected) = expected {
            let (actual, _) = digest::of_file(file)?;
            if actual != expected {
                return Err(Error::DigestMismatch { expected: expected.to_owned(), actual });
            }
        }
        if self.is_temporary {
            return staging.add_file(file, media_type);
        }
        let copy = staging.path().join("copy");
        fs::copy(file, &copy).map_err(Error::io("copy", file))?;
        staging.add_file(&copy, media_type)
    }

    /// Path of a file of the archive, after its links.
    pub(super) fn file(&self, path: &Path) -> Result<PathBuf, Error> {
        let file = self.directory.join(self.follow(path)?);
        let real = file.canonicalize().map_err(|_| self.lacks(path))?;
        let directory =
            self.directory.canonicalize().map_err(Error::io("open", &self.directory))?;
        match real.starts_with(directory) && real.is_file() {
            true => Ok(file),
            false => Err(self.lacks(path)),
        }
    }

    pub(super) fn follow(&self, path: &Path) -> Result<PathBuf, Error> {
        let mut path = relative(path).ok_or_else(|| self.lacks(path))?;
        for _ in 0..LINK_STEPS {
            match self.links.get(&path) {
                Some(target) => path = target.clone(),
                None => return Ok(path),
            }
        }
        Err(self.no_archive("its links form a loop"))
    }

    fn lacks(&self, path: &Path) -> Error {
        self.no_archive(&format!("it lacks {}", path.display()))
    }

    pub(super) fn no_archive(&self, reason: &str) -> Error {
        Error::NotAnArchive { path: self.origin.clone(), reason: reason.to_owned() }
    }
}

/// Resolves a link's target without leaving the archive.
fn join_within(base: &Path, target: &Path) -> Option<PathBuf> {
    let mut joined = base.to_owned();
    for component in target.components() {
        match component {
            std::path::Component::Normal(name) => joined.push(name),
            std::path::Component::CurDir => {}
            std::path::Component::ParentDir => {
                if !joined.pop() {
                    return None;
                }
            }
            std::path::Component::RootDir | std::path::Component::Prefix(_) => return None,
        }
    }
    Some(joined)
}
