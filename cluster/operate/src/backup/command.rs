//! The command line of `coracle backup`.

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use flate2::Compression;
use flate2::write::GzEncoder;
use local::choice::{ClusterChoice, Intent};
use local::files;
use local::output::{self, OutputFlag};
use local::progress::Progress;
use serde_json::json;

use super::Source;
use super::create::{Backup, Extras};
use crate::repository::{Location, Repository};

/// Longest pause after a scheduled backup has failed.
const RETRY_PAUSE: Duration = Duration::from_secs(60);

#[derive(Debug, clap::Args)]
// The subcommands work on backups, and would ignore a cluster.
#[command(args_conflicts_with_subcommands = true, mut_args(|flag| flag.global(false)))]
pub struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// File to write [default: coracle-TIME.tar.gz]
    #[arg(conflicts_with_all = ["repository", "keep", "every"])]
    file: Option<PathBuf>,
    #[command(flatten)]
    choice: ClusterChoice,
    #[command(flatten)]
    extras: Extras,
    #[command(flatten)]
    location: Location,
    /// Afterwards remove all but the N latest backups of the repository
    #[arg(long, value_name = "N", requires = "repository")]
    keep: Option<NonZeroUsize>,
    /// Back up now, and then at this interval until stopped
    #[arg(long, value_name = "DURATION", requires = "repository", value_parser = crate::command::duration)]
    every: Option<Duration>,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// List the backups of a repository, the latest last
    List {
        #[command(flatten)]
        location: Location,
        #[command(flatten)]
        format: OutputFlag,
    },
    /// Read a whole backup and check its checksums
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
        Some(Command::Prune { location, keep }) => prune(&location.open()?, *keep),
        None => create(arguments),
    }
}

fn create(arguments: &Arguments) -> anyhow::Result<()> {
    let cluster = match arguments.every {
        // A service starts before its cluster, and must not take another for that reason.
        Some(_) => arguments.choice.named_or_default()?.announce(),
        None => arguments.choice.existing(Intent::Use)?,
    };
    let data_dir = cluster.data_dir;
    if arguments.extras.volumes {
        run::host::rootless::enter_for_files(&local::data_dir::runtime_path(&data_dir));
    }
    let begin = || Backup::begin(&data_dir, arguments.extras);
    if !arguments.location.is_given() {
        let default = PathBuf::from(format!("coracle-{}.tar.gz", output::stamp()));
        return to_file(&begin()?, arguments.file.as_ref().unwrap_or(&default));
    }
    // Opened each time, because credentials may have been renewed.
    let once = || to_repository(&arguments.location.open()?, &begin()?, arguments.keep);
    let Some(interval) = arguments.every else { return once() };
    arguments.location.open()?;
    loop {
        let (started, mut pause) = (Instant::now(), interval);
        if let Err(error) = once() {
            pause = interval.min(RETRY_PAUSE);
            tracing::error!("the backup failed, next attempt in {pause:?}: {error:#}");
        }
        std::thread::sleep(pause.saturating_sub(started.elapsed()));
    }
}

fn to_file(backup: &Backup, path: &Path) -> anyhow::Result<()> {
    anyhow::ensure!(!path.is_dir(), "{} is a directory; use --repository for one", path.display());
    files::replace(path, files::PRIVATE, &mut |file| {
        let mut gzip = GzEncoder::new(file, Compression::fast());
        backup.write(&mut gzip)?;
        Ok(gzip.try_finish()?)
    })?;
    let size = output::size(path.metadata()?.len());
    println!("saved {} ({size}): {}", path.display(), backup.manifest);
    Ok(())
}

fn to_repository(
    repository: &Repository,
    backup: &Backup,
    keep: Option<NonZeroUsize>,
) -> anyhow::Result<()> {
    let (name, content) = (output::stamp(), backup.manifest.to_string());
    let index = repository.save(&name, &content, &|output| backup.write(output))?;
    println!("saved {name} ({} added): {content}", output::size(index.added));
    keep.map_or(Ok(()), |keep| prune(repository, keep))
}

fn prune(repository: &Repository, keep: NonZeroUsize) -> anyhow::Result<()> {
    for name in repository.prune(keep)? {
        println!("removed {name}");
    }
    Ok(())
}

fn list(repository: &Repository, format: OutputFlag) -> anyhow::Result<()> {
    let (mut rows, mut objects) = (Vec::new(), Vec::new());
    for name in repository.names()? {
        let index = repository.index(&name)?;
        objects.push(json!({
            "name": name, "sizeBytes": index.size, "addedBytes": index.added, "content": index.content,
        }));
        rows.push(vec![name, output::size(index.size), output::size(index.added), index.content]);
    }
    anyhow::ensure!(!rows.is_empty(), "--repository has no backup");
    if format.is_json() {
        return output::json(&objects);
    }
    output::table(&["NAME", "SIZE", "ADDED", "CONTENT"], rows);
    Ok(())
}
