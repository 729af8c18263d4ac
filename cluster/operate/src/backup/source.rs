//! An existing backup, as the command line names it.

use std::io::{self, IsTerminal, Read};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use anyhow::Context;
use local::files;
use tempfile::TempDir;

use super::Unpacked;
use super::manifest::Manifest;
use crate::repository::Location;

pub const PIPE: &str = "-";

#[derive(Debug, clap::Args)]
pub struct Source {
    /// File of the backup, - for standard input, or its name in --repository [default there: the latest]
    #[arg(value_name = "BACKUP", required_unless_present = "repository")]
    backup: Option<PathBuf>,
    #[command(flatten)]
    location: Location,
    /// The content of a pipe, once [`Self::file`] has been asked for it.
    #[arg(skip)]
    spool: OnceLock<TempDir>,
}

impl Source {
    fn name(&self) -> Option<&Path> {
        self.backup.as_deref().filter(|_| !self.location.is_given())
    }

    /// Its file, which can be read several times. `None` in a repository.
    pub fn file(&self) -> anyhow::Result<Option<PathBuf>> {
        let Some(name) = self.name() else { return Ok(None) };
        if name != Path::new(PIPE) && (name.is_file() || name.is_dir()) {
            return Ok(Some(name.to_owned()));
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

    /// Gives the tar stream to `consume`. It is verified once it has been read to its end.
    pub fn read<T>(
        &self,
        consume: impl FnOnce(&mut dyn Read) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        if let Some(file) = self.name() {
            let mut stream = flate2::read::GzDecoder::new(self.open(file)?);
            anyhow::ensure!(
                stream.header().is_some(),
                "{} is not a file of `coracle backup`; name a directory with --repository",
                file.display()
            );
            return consume(&mut stream).with_context(files::cannot("use the backup", file));
        }
        let repository = self.location.open()?;
        let name = repository.find(self.backup.as_ref().map(|name| name.display().to_string()))?;
        consume(&mut repository.read(&name)?).context(format!("cannot use the backup {name}"))
    }

    pub fn verify(&self) -> anyhow::Result<Manifest> {
        self.read(|stream| {
            let scratch = files::scratch()?;
            let unpacked = Unpacked::read(stream, scratch.path(), None)?;
            unpacked.check().map(|_| unpacked.manifest)
        })
    }
}
