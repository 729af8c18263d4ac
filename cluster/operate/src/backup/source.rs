//! An existing backup, as the command line names it.

use std::io::{self, Read};
use std::path::{Path, PathBuf};

use anyhow::Context;
use local::files;

use super::manifest::Manifest;
use crate::repository::Location;

#[derive(Debug, clap::Args)]
pub struct Source {
    /// File of the backup, or its name in --repository [default there: the latest]
    #[arg(value_name = "BACKUP", required_unless_present = "repository")]
    backup: Option<PathBuf>,
    #[command(flatten)]
    location: Location,
}

impl Source {
    pub fn file(&self) -> Option<&Path> {
        self.backup.as_deref().filter(|_| !self.location.is_given())
    }

    /// Gives the tar stream to `consume`. It is verified once it has been read to its end.
    pub fn read<T>(
        &self,
        consume: impl FnOnce(&mut dyn Read) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        if let Some(file) = self.file() {
            let mut stream = flate2::read::GzDecoder::new(files::open(file)?);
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
            let manifest = Manifest::read(stream)?;
            io::copy(stream, &mut io::sink())?;
            Ok(manifest)
        })
    }
}
