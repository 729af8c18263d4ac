//! The command line of `coracle backup`.

use std::io::{IsTerminal, Write};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::ensure;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use kubelet_lite::volume::transfer::Room;
use local::choice::{ClusterChoice, Intent};
use local::files;
use local::output::{self, OutputFlag};
use local::progress::Progress;
use serde_json::json;

use super::create::{Backup, Extras};
use super::destination::room_in;
use super::manifest::Manifest;
use super::series::Series;
use super::source::PIPE;
use super::{Source, note, series};
use crate::cluster::Cluster;
use crate::encryption::{self, RecipientFlags, Recipients};
use crate::repository::{Location, Repository};
use crate::volumes::Setbacks;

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
    pub(crate) choice: ClusterChoice,
    #[command(flatten)]
    pub(crate) extras: Extras,
    #[command(flatten)]
    recipients: RecipientFlags,
    #[command(flatten)]
    pub(crate) location: Location,
    /// Afterwards remove all but the N latest backups of this cluster; those of its copies stay
    #[arg(long, value_name = "N", requires = "repository")]
    keep: Option<NonZeroUsize>,
    /// Back up at this interval until stopped, counted from the cluster's latest backup in the repository
    #[arg(long, value_name = "DURATION", requires = "repository", value_parser = crate::command::duration)]
    pub(crate) every: Option<Duration>,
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
        /// Number of latest backups to keep of each line; a cluster and its copies have one each
        #[arg(long, value_name = "N", required_unless_present = "drop_line")]
        keep: Option<NonZeroUsize>,
        /// Remove all backups of this line, such as that of a finished restore drill
        #[arg(long, value_name = "LINE", conflicts_with = "keep")]
        drop_line: Option<u32>,
    },
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    match &arguments.command {
        Some(Command::List { location, format }) => list(&location.open()?, *format),
        Some(Command::Verify(source)) => {
            let found = Progress::during("checking the backup", || source.verify());
            found.map(|found| println!("intact: {found}"))
        }
        Some(Command::Prune { location, drop_line: Some(line), .. }) => {
            location.open()?.drop_line(*line).map(|names| series::report_removed(&names))
        }
        Some(Command::Prune { location, keep, .. }) => {
            series::prune(&location.open()?, None, *keep)
        }
        None => create(arguments),
    }
}

fn create(arguments: &Arguments) -> anyhow::Result<()> {
    let recipients = arguments.recipients.read()?;
    let recipients = recipients.as_ref();
    let cluster = match arguments.every {
        // A service starts before its cluster, and must not take another for that reason.
        Some(_) => arguments.choice.named_or_default()?.announce(),
        None => arguments.choice.existing(Intent::Save)?,
    };
    if !arguments.extras.no_volumes || !arguments.extras.no_images {
        run_process::host::rootless::enter_for_files(&local::data_dir::runtime_path(
            &cluster.data_dir,
        ));
    }
    let (cluster, Arguments { location, keep, .. }) = (Cluster::new(cluster), arguments);
    if !location.is_given() {
        let ending = recipients.map_or("", |_| ".age");
        let default = PathBuf::from(format!("coracle-{}.tar.gz{ending}", output::stamp()));
        let file = arguments.file.as_ref().unwrap_or(&default);
        check_file(file, recipients)?;
        let backup = if file == Path::new(PIPE) {
            // What a pipe has got cannot be taken back, so there is one attempt.
            let backup = Backup::begin(&cluster, arguments.extras, &Setbacks::default())?;
            compress(&backup, &mut std::io::stdout().lock(), recipients, None)?;
            eprintln!("saved to standard output: {}", backup.manifest);
            backup
        } else {
            Backup::attempt(&cluster, arguments.extras, &|backup| {
                to_file(backup, file, recipients)
            })?
            .0
        };
        backup.report()?;
        note::saved(&cluster.local.data_dir);
        return Ok(());
    }
    let series =
        Series { cluster: &cluster, extras: arguments.extras, location, keep: *keep, recipients };
    match arguments.every {
        Some(interval) => series.repeat(interval),
        None => series.add(),
    }
}

/// Keeps a restored copy, and a member that is behind, from overwriting a later state of the cluster. An encrypted
/// file does not tell its state.
fn refuse_older(path: &Path, new: &Manifest) -> anyhow::Result<()> {
    if path == Path::new(PIPE) || !path.is_file() {
        return Ok(());
    }
    let Ok(old) = Manifest::read(&mut GzDecoder::new(files::open(path)?)) else { return Ok(()) };
    let is_behind = new.may_be_behind
        && new.writer.cluster == old.writer.cluster
        && new.revision < old.revision;
    let is_known = old.writer.cluster.is_some();
    ensure!(
        !(is_known && (is_behind || new.writer.is_copy_behind(&old.writer, old.revision))),
        "{} is a backup from {} with writes that this directory lacks; choose another name",
        path.display(),
        output::printable(&old.writer.place)
    );
    Ok(())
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
    refuse_older(path, &backup.manifest)?;
    // The file that is there may have the last copy of a volume.
    let is_taken = path.metadata().is_ok_and(|file| file.len() > 0);
    let beside = base::file::with_ending(path, "incomplete");
    let path = if is_taken && backup.has_unwanted_gaps() { &beside } else { path };
    let room = room_in(files::parent(path), &backup.manifest.data_dir)?;
    backup.require_room(&room)?;
    files::replace(path, files::PRIVATE, &mut |file| {
        compress(backup, file, recipients, Some(&room))
    })?;
    let size = output::size(path.metadata()?.len());
    println!("saved {} ({size}): {}", path.display(), backup.manifest);
    Ok(())
}

fn compress(
    backup: &Backup,
    output: &mut dyn Write,
    recipients: Option<&Recipients>,
    room: Option<&Room>,
) -> anyhow::Result<()> {
    let compress = |output: &mut dyn Write| {
        // Dropping it after a failure would append the checksum, and a pipe's reader would get a short backup that passes.
        let mut gzip = std::mem::ManuallyDrop::new(GzEncoder::new(output, Compression::fast()));
        backup.write(&mut *gzip, room)?;
        gzip.try_finish()?;
        anyhow::Ok(gzip.get_mut().flush()?)
    };
    let Some(recipients) = recipients else { return compress(output) };
    let mut encrypted = recipients.wrap(output)?;
    compress(&mut encrypted)?;
    Ok(encrypted.finish()?.flush()?)
}

fn list(repository: &Repository, format: OutputFlag) -> anyhow::Result<()> {
    let (mut rows, mut objects) = (Vec::new(), Vec::new());
    let lines = repository.lines()?;
    let has_copies = lines.numbers().len() > 1;
    for name in repository.names()? {
        let index = repository.index(&name)?;
        let lineage = lines.0.iter().find(|it| it.name == name).map(|it| &it.lineage);
        let line = lineage.map(|lineage| lineage.line);
        let place = lineage.and_then(|lineage| Some(lineage.writer.as_ref()?.place.as_str()));
        objects.push(json!({
            "name": name, "sizeBytes": index.size, "addedBytes": index.added, "content": index.content,
            "encrypted": index.is_encrypted(), "line": line, "from": place,
        }));
        let content =
            format!("{}{}", index.content, if index.is_encrypted() { ", encrypted" } else { "" });
        let mut row = vec![name, output::size(index.size), output::size(index.added), content];
        if has_copies {
            row.push(line.map_or("-".to_owned(), |line| line.to_string()));
            row.push(output::printable(place.unwrap_or("-")));
        }
        rows.push(row);
    }
    ensure!(!rows.is_empty(), "--repository has no backup");
    if format.is_json() {
        return output::json(&objects);
    }
    let mut header = vec!["NAME", "SIZE", "ADDED", "CONTENT"];
    if has_copies {
        header.extend(["LINE", "FROM"]);
    }
    output::table(&header, rows);
    Ok(())
}
