//! An existing backup, as the command line names it.

use std::io::{self, IsTerminal, Read};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use anyhow::Context;
use local::files;
use local::janitor::Scratch;
use test_clusters::cluster::BackupChoice;

use super::Unpacked;
use super::manifest::Manifest;
use crate::encryption::{self, Identities};
use crate::repository::{Location, Repository};

pub const PIPE: &str = "-";

#[derive(Debug, clap::Args)]
pub struct Source {
    /// File of the backup, - for standard input, or its name in --repository [default there: the latest]
    #[arg(value_name = "BACKUP", required_unless_present = "repository")]
    backup: Option<PathBuf>,
    #[command(flatten)]
    location: Location,
    /// Private keys of age that decrypt the backup
    #[arg(long, value_name = "FILE")]
    identity: Option<PathBuf>,
    /// The private keys, read once because their file may be a pipe.
    #[arg(skip)]
    identities: OnceLock<Identities>,
    /// The content of a pipe, once [`Self::file`] has been asked for it.
    #[arg(skip)]
    spool: OnceLock<Scratch>,
    /// Its name in the repository, which must stay the same while a command reads it several times.
    #[arg(skip)]
    found: OnceLock<String>,
}

impl Source {
    /// A bucket has its endpoint and keys in the environment.
    pub fn of_choice(choice: &BackupChoice) -> anyhow::Result<Self> {
        let (location, backup) = match choice.is_repository {
            true => (Location::at(Some(&choice.place))?, choice.name.as_ref().map(PathBuf::from)),
            false => (Location::at(None)?, Some(choice.place.clone())),
        };
        let (identities, spool, found) = Default::default();
        Ok(Self { backup, location, identity: choice.identity.clone(), identities, spool, found })
    }

    fn identities(&self) -> anyhow::Result<&Identities> {
        if let Some(known) = self.identities.get() {
            return Ok(known);
        }
        let read = Identities::read(self.identity.as_deref())?;
        Ok(self.identities.get_or_init(|| read))
    }

    fn name(&self) -> Option<&Path> {
        self.backup.as_deref().filter(|_| !self.location.is_given())
    }

    /// Its file, which can be read several times. `None` in a repository.
    pub fn file(&self) -> anyhow::Result<Option<PathBuf>> {
        let Some(name) = self.name() else { return Ok(None) };
        if name != Path::new(PIPE) && (name.is_file() || name.is_dir()) {
            return Ok(Some(name.to_owned()));
        }
        if let Some(spool) = self.spool.get() {
            return Ok(Some(spool.path().join(PIPE)));
        }
        let (mut stream, scratch) = (self.open(name)?, files::scratch()?);
        let file = self.spool.get_or_init(|| scratch).path().join(PIPE);
        files::replace(&file, files::PRIVATE, &mut |copy| {
            Ok(io::copy(&mut stream, copy).map(drop)?)
        })?;
        Ok(Some(file))
    }

    fn open(&self, name: &Path) -> anyhow::Result<Box<dyn Read>> {
        Ok(match self.spool.get() {
            Some(spool) => Box::new(files::open(&spool.path().join(PIPE))?),
            None if name != Path::new(PIPE) => Box::new(files::open(name)?),
            None if io::stdin().is_terminal() => {
                anyhow::bail!("- is standard input, which is a terminal; pipe the backup into it")
            }
            None => Box::new(io::stdin()),
        })
    }

    fn open_decrypted(&self, name: &Path) -> anyhow::Result<Box<dyn Read>> {
        let (identities, mut stream, mut head) = (self.identities()?, self.open(name)?, Vec::new());
        // What cannot be read, such as a directory, is no backup either.
        let _ = stream.by_ref().take(encryption::MARK.len() as u64).read_to_end(&mut head);
        let (is_encrypted, stream) =
            (head == encryption::MARK, io::Cursor::new(head).chain(stream));
        Ok(match is_encrypted {
            true => Box::new(
                identities.unwrap(stream).with_context(files::cannot("use the backup", name))?,
            ),
            false => Box::new(stream),
        })
    }

    /// Selects the backup of a repository for a restore into the directory `target`.
    pub fn select_for(&self, target: &Path) -> anyhow::Result<()> {
        if self.location.is_given() {
            self.find(&self.location.open()?, Some(target))?;
        }
        Ok(())
    }

    fn find(&self, repository: &Repository, target: Option<&Path>) -> anyhow::Result<&String> {
        if let Some(name) = self.found.get() {
            return Ok(name);
        }
        let given = self.backup.as_ref().map(|name| name.display().to_string());
        let name = repository.find(given, target)?;
        Ok(self.found.get_or_init(|| name))
    }

    /// Gives the tar stream to `consume`. It is verified once it has been read to its end.
    pub fn read<T>(
        &self,
        consume: impl FnOnce(&mut dyn Read) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        if let Some(file) = self.name() {
            let mut stream = flate2::read::GzDecoder::new(self.open_decrypted(file)?);
            anyhow::ensure!(
                stream.header().is_some(),
                "{} is not a file of `coracle backup`; name a directory with --repository",
                file.display()
            );
            return consume(&mut stream).with_context(files::cannot("use the backup", file));
        }
        let repository = self.location.open()?;
        let name = self.find(&repository, None)?;
        let stream = repository.read(name, self.identities()?);
        stream
            .and_then(|mut stream| consume(&mut stream))
            .context(format!("cannot use the backup {name}"))
    }

    /// Reads the whole backup, and keeps all but its images and volumes in `root`.
    pub fn unpack(&self, root: &Path) -> anyhow::Result<Unpacked> {
        self.read(|stream| Unpacked::read(stream, root, None))
    }

    pub fn verify(&self) -> anyhow::Result<Manifest> {
        self.read(|stream| {
            let scratch = files::scratch()?;
            let unpacked = Unpacked::read(stream, scratch.path(), None)?;
            unpacked.check().map(|_| unpacked.manifest)
        })
    }
}
