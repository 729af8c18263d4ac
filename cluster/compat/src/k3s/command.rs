//! Performs a command line of k3s.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};
use container_runtime::image::Store;
use local::choice::variable;
use local::{data_dir, files, process};
use settings::cluster_file::k3s;
use settings::{Record, key};

use super::host;
use super::words::{self, Action};

const HELP: &str = "\
This is Coracle, not k3s. Under this name it takes k3s's commands:

  server, agent            coracle server or agent, with k3s's config.yaml and defaults
  server --cluster-reset   coracle server recover, or with a snapshot coracle restore
  kubectl, crictl          coracle kubectl or crictl, for this host's cluster
  ctr images               coracle image: import, export, ls, pull and rm
  etcd-snapshot save, ls   coracle backup
  token                    coracle token
  certificate              coracle certs: check and rotate
  secrets-encrypt status   whether Secrets are encrypted
  check-config             coracle doctor";
const OUTPUT_VARIABLE: &str = "K3S_KUBECONFIG_OUTPUT";

/// `line` has the words after the program's name.
pub fn run(line: &[String]) -> anyhow::Result<()> {
    let (action, named) = words::read(line)?;
    let cluster = || host::data_directory(named.as_deref());
    match action {
        Action::Help => println!("{HELP}"),
        // Scripts take the third word.
        Action::Version => println!(
            "k3s version {} (Coracle {}, not k3s)",
            apiserver::GIT_VERSION,
            env!("CARGO_PKG_VERSION")
        ),
        Action::Kubectl(words) => kubectl(&words)?,
        Action::Serve(words) => serve(words, named.as_deref())?,
        Action::OnCluster(command, words) => exec(on_cluster(command, &cluster()?)?.args(words))?,
        Action::Own(words) => exec(coracle()?.args(words))?,
        Action::Reset { snapshot } => reset(&cluster()?, snapshot.as_deref())?,
        Action::ImageNames => print_image_names(&cluster()?)?,
        Action::EncryptionStatus => print_encryption(&cluster()?)?,
        Action::SaveSnapshot { directory, name } => save(&cluster()?, directory, name.as_deref())?,
        Action::ListSnapshots { directory } => list(&snapshots(&cluster()?, directory)?)?,
    }
    Ok(())
}

/// This program by its own path, so that a list of processes shows Coracle.
fn coracle() -> anyhow::Result<Command> {
    Ok(process::coracle(&std::env::current_exe()?, &[]))
}

fn on_cluster(words: &str, cluster: &Path) -> anyhow::Result<Command> {
    let mut command = coracle()?;
    command.args(words.split(' ')).arg("--data-dir").arg(cluster);
    Ok(command)
}

fn exec(command: &mut Command) -> anyhow::Result<()> {
    let error = command.exec();
    Err(error).with_context(files::cannot("run", Path::new(command.get_program())))
}

/// Under the name `kubectl`, which also the install script gives to Coracle on a host without k3s's files.
pub fn run_kubectl(words: &[OsString]) -> anyhow::Result<()> {
    operate::kubectl::run_by_name(words, host::k3s_kubeconfig())
}

fn kubectl(words: &[String]) -> anyhow::Result<()> {
    let words: Vec<OsString> = words.iter().map(OsString::from).collect();
    operate::kubectl::run_by_name(&words, host::kubeconfig())
}

fn serve(mut line: Vec<String>, directory: Option<&str>) -> anyhow::Result<()> {
    let config =
        words::take(&mut line, &["-c", "--config"]).map(PathBuf::from).or_else(host::config);
    let mut command = coracle()?;
    command.args(&line).arg("--k3s-defaults").envs(local::service::notify::variable());
    if let Some(config) = config {
        command.arg("--config").arg(config);
    }
    if let Some(directory) = directory {
        command
            .args(["--k3s-dir", directory, "--data-dir"])
            .arg(host::within(Path::new(directory)));
        // k3s writes this file wherever its data is. As a variable, it yields to a flag and to the file.
        if line[0] == "server" && host::is_root() && variable(OUTPUT_VARIABLE).is_none() {
            command.env(OUTPUT_VARIABLE, k3s::KUBECONFIG);
        }
    }
    exec(&mut command)
}

fn reset(cluster: &Path, snapshot: Option<&str>) -> anyhow::Result<()> {
    ensure!(
        local::service::notify::variable().is_none(),
        "a service would repeat --cluster-reset at each start; take it out of the unit, and run it once by hand"
    );
    ensure!(
        !data_dir::is_agent(cluster),
        "this is an agent; run the command on one of the servers"
    );
    let keys = host::keys()?;
    let Some(snapshot) = snapshot.or(keys.get("cluster-reset-restore-path")) else {
        return exec(&mut on_cluster("server recover", cluster)?);
    };
    let mut file = std::path::absolute(snapshot)?;
    // `etcd-snapshot ls` shows bare names.
    if !file.exists() && !snapshot.contains('/') {
        file = snapshots(cluster, None)?.join(snapshot);
    }
    exec(on_cluster("restore --force", cluster)?.arg(file))
}

fn print_image_names(cluster: &Path) -> anyhow::Result<()> {
    let path = data_dir::images_path(cluster);
    // Opening a store would create it.
    if !files::names(&path)?.is_empty() {
        for image in Store::open(path)?.list()? {
            image.references.iter().for_each(|reference| println!("{reference}"));
        }
    }
    Ok(())
}

fn print_encryption(cluster: &Path) -> anyhow::Result<()> {
    let record = Record::of_directory(cluster)?.filter(|_| !data_dir::is_agent(cluster));
    let record = record.with_context(|| format!("no server has run in {}", cluster.display()))?;
    let own = cluster.join("pki/encryption.yaml");
    match record.encryption_config() {
        None if record.values.has(key!("encrypt-secrets")) => {
            println!("Encryption Status: Enabled")
        }
        None if !own.exists() => println!("Encryption Status: Disabled"),
        file => println!("Encryption Status: as configured in {}", file.unwrap_or(&own).display()),
    }
    Ok(())
}

/// The directory of the snapshots that are taken on demand.
fn snapshots(cluster: &Path, named: Option<String>) -> anyhow::Result<PathBuf> {
    let keys = host::keys()?;
    ensure!(
        !keys.is_on("etcd-s3"),
        "etcd-s3 is set, and under this name Coracle has only local snapshots; use `coracle backup` with --repository s3://BUCKET"
    );
    let named = named.as_deref().or(keys.get("etcd-snapshot-dir"));
    let usual = || host::k3s_directory(cluster).join("server/db/snapshots");
    Ok(std::path::absolute(named.map_or_else(usual, PathBuf::from))?)
}

fn save(cluster: &Path, directory: Option<String>, name: Option<&str>) -> anyhow::Result<()> {
    let node = data_dir::node_name(cluster).with_context(|| {
        format!("cannot find a server in {}; run this as root on one", cluster.display())
    })?;
    let directory = snapshots(cluster, directory)?;
    std::fs::create_dir_all(&directory).with_context(files::cannot("create", &directory))?;
    let time = jiff::Timestamp::now().as_second();
    let file = directory.join(format!("{}-{node}-{time}", name.unwrap_or("on-demand")));
    eprintln!(
        "note: this is a backup without volumes for `coracle restore`, and has the cluster's keys unencrypted"
    );
    // As in k3s, it is quick and small, and succeeds while a node is down.
    exec(on_cluster("backup", cluster)?.args(["--no-volumes", "--no-images"]).arg(file))
}

fn list(directory: &Path) -> anyhow::Result<()> {
    println!("Name Location Size Created");
    for name in files::names(directory)? {
        let path = directory.join(&name);
        let file = path.metadata().with_context(files::cannot("read", &path))?;
        if file.is_file() {
            let created = jiff::Timestamp::try_from(file.modified()?)?;
            println!("{name} file://{} {} {created:.0}", path.display(), file.len());
        }
    }
    eprintln!("note: `coracle backup ls` lists the scheduled backups");
    Ok(())
}
