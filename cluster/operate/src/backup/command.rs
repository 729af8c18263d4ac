//! The command line of `coracle backup`.

use std::io::{IsTerminal, Write};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::ensure;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use local::choice::{ClusterChoice, Intent};
use local::files;
use local::output::{self, OutputFlag};
use local::progress::Progress;
use serde_json::json;

use super::create::{Backup, Extras};
use super::manifest::Manifest;
use super::source::PIPE;
use super::{Source, series};
use crate::cluster::Cluster;
use crate::encryption::{self, RecipientFlags, Recipients};
use crate::repository::{Location, Repository};

#[derive(Debug, clap::Args)]
// The subcommands work on backups, and would ignore a cluster.
#[command(args_conflicts_with_subcommands = true, mut_args(|flag| flag.global(false)))]
pub struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// File to write, - for standard output [default: coracle-TIME.tar.gz, and .age if it is encrypted]
    #[arg(conflicts_with_all = ["repository", "keep", "every"])]
    file: Option<PathBuf>,
    #[command(flatten)]
    choice: ClusterChoice,
    #[command(flatten)]
    extras: Extras,
    #[command(flatten)]
    recipients: RecipientFlags,
    #[command(flatten)]
    location: Location,
    /// Afterwards remove all but the N latest backups of the repository
    #[arg(long, value_name = "N", requires = "repository")]
    keep: Option<NonZeroUsize>,
    /// Back up at this interval until stopped, counted from the repository's latest backup
    #[arg(long, value_name = "DURATION", requires = "repository", value_parser = crate::command::duration)]
    every: Option<Duration>,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// List the backups of a repository, the latest last
    #[command(name = "ls", alias = "list")]
    List {
        #[command(flatten)]
        location: Location,
        #[command(flatten)]
        format: OutputFlag,
    },
    /// Read a whole backup, and decrypt its objects with its own keys
    Verify(Source),
    /// Remove old backups of a repository, and the data that only they use
    Prune {
        #[command(flatten)]
        location: Location,
        /// Number of latest backups to keep
        #[arg(long, value_name = "N")]
        keep: NonZeroUsize,
    },
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    match &arguments.command {
        Some(Command::List { location, format }) => list(&location.open()?, *format),
        Some(Command::Verify(source)) => {
            let found = Progress::during("checking the backup", || source.verify());
            found.map(|found| println!("intact: {found}"))
        }
        Some(Command::Prune { location, keep }) => series::prune(&location.open()?, Some(*keep)),
        None => create(arguments),
    }
}

fn create(arguments: &Arguments) -> anyhow::Result<()> {
    let recipients = arguments.recipients.read()?;
    let recipients = recipients.as_ref();
    let cluster = match arguments.every {
        // A service starts before its cluster, and must not take another for that reason.
        Some(_) => arguments.choice.named_or_default()?.announce(),
        None => arguments.choice.existing(Intent::Use)?,
    };
    if arguments.extras.volumes {
        run::host::rootless::enter_for_files(&local::data_dir::runtime_path(&cluster.data_dir));
    }
    let (cluster, Arguments { location, keep, .. }) = (Cluster::new(cluster), arguments);
    let begin = || Backup::begin(&cluster, arguments.extras);
    if !location.is_given() {
        let ending = recipients.map_or("", |_| ".age");
        let default = PathBuf::from(format!("coracle-{}.tar.gz{ending}", output::stamp()));
        let file = arguments.file.as_ref().unwrap_or(&default);
        check_file(file, recipients)?;
        return to_file(&begin()?, file, recipients);
    }
    if let Some(interval) = arguments.every {
        return series::repeat(location, interval, *keep, recipients, &begin);
    }
    let repository = location.open()?;
    series::save(&repository, &begin()?, recipients)?;
    series::prune(&repository, *keep)
}

fn check_file(path: &Path, recipients: Option<&Recipients>) -> anyhow::Result<()> {
    if path == Path::new(PIPE) {
        ensure!(
            !std::io::stdout().is_terminal(),
            "- is standard output, which is a terminal; pipe it into a command"
        );
        return Ok(());
    }
    ensure!(!path.is_dir(), "{} is a directory; use --repository for one", path.display());
    // Scripts reserve a name with an empty file.
    if path.is_file() && path.metadata()?.len() > 0 {
        let is_encrypted = encryption::is_backup(files::open(path)?);
        ensure!(
            !is_encrypted || recipients.is_some(),
            "{} is an encrypted backup; give --recipient, or choose another name",
            path.display()
        );
        let is_backup =
            is_encrypted || Manifest::read(&mut GzDecoder::new(files::open(path)?)).is_ok();
        ensure!(is_backup, "{} exists and is not a backup; choose another name", path.display());
    }
    Ok(())
}

fn to_file(backup: &Backup, path: &Path, recipients: Option<&Recipients>) -> anyhow::Result<()> {
    let compress = |output: &mut dyn Write| {
        // Dropping it after a failure would append the checksum, and a pipe's reader would get a short backup that passes.
        let mut gzip = std::mem::ManuallyDrop::new(GzEncoder::new(output, Compression::fast()));
        backup.write(&mut *gzip)?;
        gzip.try_finish()?;
        anyhow::Ok(gzip.get_mut().flush()?)
    };
    let write = |output: &mut dyn Write| {
        let Some(recipients) = recipients else { return compress(output) };
        let mut encrypted = recipients.wrap(output)?;
        compress(&mut encrypted)?;
        Ok(encrypted.finish()?.flush()?)
    };
    if path == Path::new(PIPE) {
        write(&mut std::io::stdout().lock())?;
        eprintln!("saved to standard output: {}", backup.manifest);
        return Ok(());
    }
    files::replace(path, files::PRIVATE, &mut |file| write(file))?;
    let size = output::size(path.metadata()?.len());
    println!("saved {} ({size}): {}", path.display(), backup.manifest);
    Ok(())
}

fn list(repository: &Repository, format: OutputFlag) -> anyhow::Result<()> {
    let (mut rows, mut objects) = (Vec::new(), Vec::new());
    for name in repository.names()? {
        let index = repository.index(&name)?;
        objects.push(json!({
            "name": name, "sizeBytes": index.size, "addedBytes": index.added, "content": index.content,
            "encrypted": index.is_encrypted(),
        }));
        let content =
            format!("{}{}", index.content, if index.is_encrypted() { ", encrypted" } else { "" });
        rows.push(vec![name, output::size(index.size), output::size(index.added), content]);
    }
    ensure!(!rows.is_empty(), "--repository has no backup");
    if format.is_json() {
        return output::json(&objects);
    }
    output::table(&["NAME", "SIZE", "ADDED", "CONTENT"], rows);
    Ok(())
}
