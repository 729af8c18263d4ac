//! `coracle crictl`: runs the machine's crictl against one node.
//!
//! crictl opens logs by their paths and streams over loopback, so it has to run in the node's namespaces. The
//! program and the socket go there as descriptors, which also suits a path that is too long for an address.

use std::ffi::OsString;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use anyhow::{Context, ensure};
use kubelet_lite::runtime::CRI_SOCKET;
use local::choice::{ClusterChoice, Intent, LocalCluster};
use local::data_dir;
use local::nodes::Roster;
use rustix::fs::{Mode, OFlags};

use super::enter;

const PROGRAM: &str = "crictl";
const CONFIG_VARIABLE: &str = "CRI_CONFIG_FILE";

/// Arguments of `coracle crictl`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// Name or number of a node on this machine [default: the first]
    #[arg(long, value_name = "NODE")]
    node: Option<String>,
    #[command(flatten)]
    choice: ClusterChoice,
    /// The command and the flags of crictl
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    command: Vec<OsString>,
}

pub fn run(arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let cluster = arguments.choice.running(Intent::Use)?;
    let program = super::real_program::find(PROGRAM)
        .context("crictl is not on PATH: install the package cri-tools")?;
    let program = inheritable(&program).with_context(local::files::cannot("open", &program))?;
    let node = arguments.node.as_deref().unwrap_or("1");
    let member = member_directory(&cluster, node)?;
    let path =
        data_dir::runtime_path(member.as_ref().unwrap_or(&cluster.data_dir)).join(CRI_SOCKET);
    let socket = inheritable(&path).with_context(|| {
        format!("the node has to run, with the built-in runtime: cannot open {}", path.display())
    })?;
    if member.is_some() {
        enter::join_namespaces(&cluster, node)?;
    }
    let endpoint = format!("unix://{}", path_of(&socket));
    let mut command = Command::new(path_of(&program));
    command.arg0(PROGRAM).args(&arguments.command);
    command.env("CONTAINER_RUNTIME_ENDPOINT", &endpoint).env("IMAGE_SERVICE_ENDPOINT", &endpoint);
    if std::env::var_os(CONFIG_VARIABLE).is_none() && !Path::new("/etc/crictl.yaml").exists() {
        command.env(CONFIG_VARIABLE, "/dev/null"); // crictl warns of a missing file.
    }
    if member.is_none() {
        return Err(command.exec()).context("cannot run crictl");
    }
    enter::wait(command.spawn().context("cannot run crictl")?).map(ExitCode::from)
}

/// The directory of a node with namespaces of its own. `None` for the node of the cluster's process.
fn member_directory(cluster: &LocalCluster, node: &str) -> anyhow::Result<Option<PathBuf>> {
    let roster = Roster::read(&cluster.data_dir)?;
    if let Some(number) = roster.find(node) {
        return Ok(Some(roster.kubelet(&cluster.data_dir, number)));
    }
    let is_first = node == "1" || data_dir::node_name(&cluster.data_dir).as_deref() == Some(node);
    ensure!(is_first, "this cluster has no node {node} on this machine; see `coracle node ls`");
    Ok(None)
}

fn inheritable(path: &Path) -> std::io::Result<OwnedFd> {
    Ok(rustix::fs::open(path, OFlags::PATH, Mode::empty())?)
}

fn path_of(file: &OwnedFd) -> String {
    format!("/proc/self/fd/{}", file.as_raw_fd())
}
