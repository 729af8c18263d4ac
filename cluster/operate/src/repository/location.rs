//! The flags that name a repository.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use clap::{Args, FromArgMatches};

use super::storage::Directory;
use super::{Repository, s3};

#[derive(Debug, clap::Args)]
pub struct Location {
    /// Repository of incremental backups: a directory, or s3://BUCKET/PREFIX
    #[arg(long, value_name = "DIR|URL", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    #[arg(value_hint = clap::ValueHint::AnyPath)]
    repository: Option<String>,
    #[command(flatten)]
    s3: s3::Options,
}

impl Location {
    /// As `--repository` without other flags.
    pub fn at(place: Option<&Path>) -> anyhow::Result<Self> {
        let flags = Self::augment_args(clap::Command::new("").no_binary_name(true));
        let words = place.map(|place| format!("--repository={}", place.display()));
        Ok(Self::from_arg_matches(&flags.try_get_matches_from(words)?)?)
    }

    pub fn is_given(&self) -> bool {
        self.repository.is_some()
    }

    /// The repository, if it is given as an absolute path.
    pub fn directory(&self) -> Option<PathBuf> {
        self.repository.as_deref().map(PathBuf::from).filter(|path| path.is_absolute())
    }

    /// The repository, unless it is a bucket.
    pub fn local_path(&self) -> Option<&Path> {
        self.repository.as_deref().filter(|place| !place.contains("://")).map(Path::new)
    }

    /// Refuses a bucket that a service could not reach with these flags.
    pub fn check_for_service(&self) -> anyhow::Result<()> {
        if self.repository.as_ref().is_some_and(|place| place.starts_with("s3://")) {
            let given = [
                ("--s3-endpoint", self.s3.s3_endpoint.is_some() || self.s3.s3_region.is_some()),
                ("--s3-credentials-file", self.s3.s3_credentials_file.is_some()),
            ];
            for (flag, is_given) in given {
                anyhow::ensure!(is_given, "a service does not get this environment; add {flag}");
            }
        }
        Ok(())
    }

    pub fn open(&self) -> anyhow::Result<Repository> {
        let place = self.repository.as_ref().context("name the repository with --repository")?;
        Ok(Repository(match place.split_once("://") {
            None => Box::new(Directory(place.into())),
            Some(("s3", path)) => Box::new(s3::Bucket::open(path, &self.s3)?),
            Some(_) => {
                bail!("--repository is a directory or s3://BUCKET/PREFIX; see --s3-endpoint")
            }
        }))
    }
}
