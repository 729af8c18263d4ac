//! `coracle bundle`: the facts for a bug report in one archive, without secrets.
//!
//! Secrets, ConfigMaps, keys, kubeconfigs and the logs of pods are never read. A source that fails is named in
//! `errors.txt`, and the rest is still collected.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use base::file::{self, Survives};
use flate2::Compression;
use flate2::write::GzEncoder;
use local::choice::{ClusterChoice, Intent, LocalCluster};
use local::data_dir;
use local::output::printable;
use local::progress::Progress;
use run_process::built_in::recent::ACCESS_LOG;
use serde_json::Value;
use servers::{AGENT_FILE, SERVER_FILE, WITNESS_FILE};

use super::log_source::Source;
use super::redaction::{Redactor, without_request_path};
use super::report::{self, Audience, Report};
use super::{logs, objects, status};

/// Objects of one kind. The bundle's `errors.txt` names the kinds that were cut.
const MAX_OBJECTS: usize = 5000;
const MAX_LOG_LINES: usize = 20_000;
/// The directory in the archive.
const ROOT: &str = "coracle-bundle";
const LISTS: [&str; 13] = [
    "/api/v1/nodes",
    "/api/v1/pods",
    "/api/v1/events",
    "/api/v1/services",
    "/api/v1/persistentvolumeclaims",
    "/api/v1/persistentvolumes",
    "/apis/apps/v1/deployments",
    "/apis/apps/v1/replicasets",
    "/apis/apps/v1/statefulsets",
    "/apis/apps/v1/daemonsets",
    "/apis/batch/v1/jobs",
    "/apis/batch/v1/cronjobs",
    "/apis/networking.k8s.io/v1/ingresses",
];

/// Contents by their relative paths.
type Files = BTreeMap<String, String>;

#[derive(Debug, clap::Args)]
pub struct BundleArguments {
    /// The archive to write, which must not exist [default: coracle-bundle-TIME.tar.gz]
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
    #[command(flatten)]
    choice: ClusterChoice,
}

pub fn run(arguments: &BundleArguments) -> anyhow::Result<()> {
    let cluster = arguments.choice.existing(Intent::Use)?;
    let default = || PathBuf::from(format!("{ROOT}-{}.tar.gz", local::output::stamp()));
    let path = arguments.file.clone().unwrap_or_else(default);
    ensure!(path.symlink_metadata().is_err(), "{} exists; name a new file", path.display());
    let files = collect(&cluster);
    file::replace_with(&path, file::PRIVATE, Survives::PowerLoss, |file: &mut File| {
        pack(&files, file)
    })
    .with_context(|| format!("cannot write {}", path.display()))?;
    for error in files.get("errors.txt").into_iter().flat_map(|errors| errors.lines()) {
        eprintln!("warning: {}", local::output::error_text(&error));
    }
    println!("wrote {}", path.display());
    eprintln!(
        "note: it has no secrets, but names, labels and addresses; read it before you publish it"
    );
    Ok(())
}

/// Writes the files of a bundle into `directory`, which is created if need be. To be called before any thread exists.
pub fn write_directory(cluster: &LocalCluster, directory: &Path) -> anyhow::Result<()> {
    for (name, content) in collect(cluster) {
        let path = directory.join(name);
        let made = fs::DirBuilder::new().recursive(true).mode(0o700).create(file::parent(&path));
        made.and_then(|()| {
            file::replace(&path, content.as_bytes(), file::PRIVATE, Survives::PowerLoss)
        })
        .with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(())
}

fn pack(files: &Files, file: &mut File) -> std::io::Result<()> {
    let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::default()));
    for (name, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(file::PRIVATE);
        header.set_mtime(jiff::Timestamp::now().as_second().unsigned_abs());
        archive.append_data(&mut header, Path::new(ROOT).join(name), content.as_bytes())?;
    }
    archive.into_inner()?.finish().map(drop)
}

fn collect(cluster: &LocalCluster) -> Files {
    let mut bundle = Bundle::default();
    // First: it forks, which a process with threads must not.
    bundle.texts.insert("doctor.txt".to_owned(), crate::doctor::host_report(&cluster.data_dir));
    let _progress = Progress::start("collecting the bundle");
    let report =
        report::gather(cluster, Audience::Public(&mut |object| bundle.redactor.object(object)));
    bundle.texts.insert("status.txt".to_owned(), status::text(&report));
    bundle.texts.insert("version.txt".to_owned(), version());
    let outcomes = [
        bundle.status(&report),
        bundle.flags(cluster, report.pid),
        bundle.objects(cluster, &report),
        bundle.logs(cluster, &report),
        bundle.node_logs(cluster),
    ];
    let errors = outcomes.into_iter().filter_map(Result::err);
    let errors: String = errors.map(|error| printable(&format!("{error:#}")) + "\n").collect();
    bundle.texts.extend((!errors.is_empty()).then(|| ("errors.txt".to_owned(), errors)));
    for name in [SERVER_FILE, AGENT_FILE, WITNESS_FILE] {
        // Only servers have them.
        bundle
            .redactor
            .hide(&base::textfile::read(&cluster.data_dir.join(name)).unwrap_or_default());
    }
    bundle.finish()
}

fn version() -> String {
    format!(
        "coracle {}\nKubernetes API {}\nlinux/{}\n",
        env!("CARGO_PKG_VERSION"),
        base::version::GIT_VERSION,
        std::env::consts::ARCH,
    )
}

#[derive(Default)]
struct Bundle {
    redactor: Redactor,
    texts: Files,
    values: BTreeMap<String, Value>,
}

impl Bundle {
    fn status(&mut self, report: &Report) -> anyhow::Result<()> {
        self.values.insert("status.json".to_owned(), serde_json::to_value(report)?);
        Ok(())
    }

    fn flags(&mut self, cluster: &LocalCluster, pid: Option<u32>) -> anyhow::Result<()> {
        if let Some(record) = settings::Record::of_directory(&cluster.data_dir)? {
            let words = self.redactor.flags(&record.command_line(&cluster.data_dir).0);
            self.texts.insert("flags.txt".to_owned(), words.join(" ") + "\n");
        }
        pid.map(drop).with_context(|| format!("no objects: {cluster} does not run"))
    }

    fn objects(&mut self, cluster: &LocalCluster, report: &Report) -> anyhow::Result<()> {
        // The report has the reason, and an agent may list nothing.
        if report.pods.is_none() || data_dir::is_agent(&cluster.data_dir) {
            return Ok(());
        }
        let (api, mut cut) = (objects::connect(&cluster.data_dir)?, Vec::<&str>::new());
        for path in LISTS {
            let (kind, mut items) = (path.rsplit('/').next().unwrap_or(path), Vec::new());
            objects::each(&api, path, &mut |mut object| {
                self.redactor.object(&mut object);
                items.push(object);
                items.len() < MAX_OBJECTS
            })?;
            cut.extend((items.len() == MAX_OBJECTS).then_some(kind));
            self.values.insert(format!("objects/{kind}.json"), Value::Array(items));
        }
        ensure!(cut.is_empty(), "only the first {MAX_OBJECTS} are included of {}", cut.join(", "));
        Ok(())
    }

    /// Adds the logs of all isolated nodes but the first.
    fn node_logs(&mut self, cluster: &LocalCluster) -> anyhow::Result<()> {
        let nodes = local::nodes::list(cluster)?.into_iter();
        let mut outcome = Ok(());
        for node in nodes.filter(|node| node.log != cluster.log && node.log.exists()) {
            let mut source = Source::File { path: node.log, offset: 0 };
            let copied = logs::tail(&mut source, MAX_LOG_LINES, &|_| true).map(|lines| {
                let text = lines
                    .iter()
                    .map(|line| printable(&without_request_path(&line.text)) + "\n")
                    .collect();
                self.texts.insert(format!("logs/nodes/{}.log", node.name), text);
            });
            outcome = outcome.and(copied);
        }
        outcome
    }

    fn logs(&mut self, cluster: &LocalCluster, report: &Report) -> anyhow::Result<()> {
        let mut sources: Vec<Source> = Source::lasting(cluster).into_iter().collect();
        sources.extend(Source::memory(cluster));
        ensure!(!sources.is_empty(), "no log: it went to the terminal that ran the cluster");
        for source in &mut sources {
            // A bundle is made to be published, and the access log is about visitors.
            let lines = logs::tail(source, MAX_LOG_LINES, &|line| line.part != ACCESS_LOG)?;
            let of = |part: Option<&str>| -> String {
                let own = lines
                    .iter()
                    .filter(|line| part.is_none_or(|part| logs::is_of_part(line, part)));
                own.map(|line| printable(&without_request_path(&line.text)) + "\n").collect()
            };
            self.texts.entry("logs/all.log".to_owned()).or_insert_with(|| of(None));
            for part in &report.parts {
                let (name, text) = (format!("logs/{}.log", part.name), of(Some(&part.name)));
                self.texts.extend((!text.is_empty()).then_some((name, text)));
            }
        }
        Ok(())
    }

    fn finish(self) -> Files {
        let Self { redactor, texts, values } = self;
        let texts = texts.into_iter().map(|(name, text)| (name, redactor.text(&text)));
        let values = values.into_iter().map(|(name, mut value)| {
            redactor.strings(&mut value);
            (name, format!("{value:#}\n"))
        });
        texts.chain(values).collect()
    }
}
