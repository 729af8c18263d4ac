//! The content of a backup.

use std::io::Write;
use std::path::{Path, PathBuf};

use local::command_line::CommandLine;
use local::data_dir::{self, IMAGES, VOLUMES};
use local::files;
use local::progress::Progress;
use store::snapshot::SnapshotFormat;
use tempfile::TempDir;

use super::archive::{Archive, Owner};
use super::manifest::{self, CONFIG, DATA, MANIFEST, Manifest, SNAPSHOT};
use super::snapshot;

/// Entries of a data directory in every backup, beside kubeadm's `*.conf`.
const ALWAYS: [&str; 7] = [
    data_dir::FORMAT,
    local::nodes::FILE,
    "pki",
    data_dir::KUBECONFIG,
    "server-token",
    "service-ranges",
    CONFIG,
];
/// Flags of a first start, which a restored server has behind it.
const JOIN_FLAGS: [&str; 4] = ["--server", "--token", "--token-file", "--replace"];
/// Flags of files that the cluster writes.
const OUTPUT_FLAGS: [&str; 2] = ["--audit-log-path", "--subnet-file"];

#[derive(Clone, Copy, Debug, clap::Args)]
pub struct Extras {
    /// Include the persistent volumes of this host's class `standard`
    #[arg(long)]
    pub volumes: bool,
    /// Include the container images of this host
    #[arg(long)]
    pub images: bool,
}

/// A backup whose snapshot has been taken.
pub struct Backup {
    pub manifest: Manifest,
    scratch: TempDir,
    /// Flags with the files that they name.
    config: Vec<(String, PathBuf)>,
}

impl Backup {
    pub fn begin(path: &Path, extras: Extras) -> anyhow::Result<Self> {
        data_dir::require(path)?;
        anyhow::ensure!(!data_dir::is_agent(path), "this is an agent; back up one of the servers");
        let scratch = files::scratch()?;
        let file = scratch.path().join(SNAPSHOT);
        let save = || snapshot::save(path, &file, SnapshotFormat::Coracle);
        Progress::during("taking a snapshot of the store", save)?;
        let status = store::snapshot::status(&file)?;
        let pid = data_dir::holder(path);
        let mut arguments = arguments(path, pid)?;
        if let Some(name) =
            data_dir::server_name(path).filter(|name| *name != local::node_name::host_name())
        {
            arguments.set("--node-name", name);
        }
        let config = pid.map(|pid| config_files(&arguments, pid)).unwrap_or_default();
        let node = data_dir::node_name(path).unwrap_or_else(local::node_name::host_name);
        let manifest = Manifest {
            format: manifest::FORMAT,
            release: env!("CARGO_PKG_VERSION").to_owned(),
            created: jiff::Timestamp::now().as_second(),
            node: arguments.value("--node-name").unwrap_or(&node).to_owned(),
            data_dir: path.to_owned(),
            arguments,
            revision: status.revision,
            keys: status.total_keys,
            volumes: extras.volumes,
            images: extras.images,
        };
        let text = serde_json::to_vec_pretty(&manifest)?;
        files::write(&scratch.path().join(MANIFEST), files::PRIVATE, &text)?;
        Ok(Self { manifest, scratch, config })
    }

    pub fn write(&self, output: &mut dyn Write) -> anyhow::Result<()> {
        let progress = Progress::start("writing the backup");
        let mut output = progress.count(output);
        let (mut archive, data) = (Archive::new(&mut output), Path::new(DATA));
        let path = &self.manifest.data_dir;
        for name in [MANIFEST, SNAPSHOT] {
            archive.add(&self.scratch.path().join(name), Path::new(name), Owner::Cluster)?;
        }
        let mut names = files::names(path)?;
        names.retain(|name| ALWAYS.contains(&name.as_str()) || name.ends_with(".conf"));
        if self.manifest.images {
            // The index first: an image's blobs are there before it. Layers are unpacked on use.
            names.extend(["index.json", "blobs"].map(|name| format!("{IMAGES}/{name}")));
        }
        for name in names {
            archive.add(&path.join(&name), &data.join(&name), Owner::Cluster)?;
        }
        for (flag, file) in &self.config {
            let name = data.join(CONFIG).join(flag.trim_start_matches('-'));
            archive.add(file, &name, Owner::Cluster)?;
        }
        if self.manifest.volumes
            && let Some(volumes) = files::optional(path.join(VOLUMES).canonicalize())?
        {
            archive.add(&volumes, &data.join(VOLUMES), Owner::Pods)?;
        }
        Ok(archive.finish()?)
    }
}

fn arguments(path: &Path, pid: Option<u32>) -> anyhow::Result<CommandLine> {
    let Some(pid) = pid else {
        eprintln!("note: the cluster is stopped, so its flags and their files are not included");
        let command = if path.join(data_dir::SERVER).exists() { "server" } else { "up" };
        return Ok(CommandLine(vec![command.to_owned()]));
    };
    let mut arguments = CommandLine::of_process(pid)?;
    for flag in JOIN_FLAGS {
        arguments.take(flag);
    }
    arguments.0.retain(|word| word != "--memory" && word != "--ephemeral");
    Ok(arguments)
}

fn config_files(arguments: &CommandLine, pid: u32) -> Vec<(String, PathBuf)> {
    let mut found = Vec::new();
    for (flag, value) in arguments.paths() {
        let file = Path::new(&format!("/proc/{pid}/cwd")).join(&value);
        if OUTPUT_FLAGS.contains(&flag.as_str()) || flag.ends_with("-dir") {
            continue;
        }
        if file.is_file() {
            found.push((flag, file));
        } else {
            eprintln!("note: {flag} {value} is not included: it is not a readable file");
        }
    }
    found
}
