//! Starts, queries, kills and removes a cluster for a test.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::os::fd::AsRawFd;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use nix::sys::signal::Signal;
use nix::unistd::{Uid, chown};
use tempfile::TempDir;

use crate::client::{self, Answer};
use crate::leftovers::{leftovers, tag};
use crate::needs::{require_root, require_tool, search_path};
use crate::network::isolate_network;
use crate::process::Process;
use crate::user::{NOBODY, as_nobody};

/// The path of a program that the same cargo run has built, given relative to `target/<profile>`.
pub fn built(program: &str) -> PathBuf {
    let test = std::env::current_exe().expect("a running test has a path");
    let profile =
        test.ancestors().nth(5).expect("target/<profile>/build/<package>/<hash>/out/<test>");
    let path = profile.join(program);
    assert!(
        path.is_file(),
        "{} is missing: cargo build --workspace --bins --examples",
        path.display()
    );
    path
}

/// The binary under test.
pub fn coracle() -> Command {
    let mut command = Command::new(built("coracle"));
    // With it, the kubeconfig would also go to the user behind sudo.
    command.env_remove("SUDO_UID");
    // The machine's /var/log is not for tests.
    command.env("CORACLE_POD_LOGS_DIR", "none");
    // A test that is not about stops does not wait for pods that ignore SIGTERM.
    command.env("CORACLE_GRACE_PERIOD", "0");
    command
}

/// Puts the binary into a directory and returns its path: the target directory may be closed to other users.
pub fn install(directory: &Path) -> PathBuf {
    let (built, installed) = (coracle(), directory.join("coracle"));
    let linked = fs::hard_link(built.get_program(), &installed);
    linked.or_else(|_| fs::copy(built.get_program(), &installed).map(drop)).expect("readable");
    installed
}

/// Makes `nobody` the owner of a directory.
pub fn give_to_nobody(directory: &Path) {
    require_root();
    chown(directory, Some(Uid::from_raw(NOBODY)), None).expect("root may");
}

/// Options of a cluster to start. It listens on free ports, and on loopback unless told otherwise.
#[derive(Clone, Debug)]
pub struct Up {
    runtime: &'static str,
    /// `None` leaves out `--bind-address`.
    address: Option<&'static str>,
    /// Path of the binary for `nobody`, who runs the cluster then.
    rootless: Option<PathBuf>,
    is_ephemeral: bool,
    extra: Vec<String>,
    environment: Vec<(&'static str, PathBuf)>,
}

impl Up {
    fn with(runtime: &'static str) -> Self {
        Self {
            runtime,
            address: Some("127.0.0.1"),
            rootless: None,
            is_ephemeral: false,
            extra: Vec::new(),
            environment: Vec::new(),
        }
    }

    /// Simulated pods.
    pub fn hollow() -> Self {
        Self::with("hollow")
    }

    /// Real containers. Moves the test into a network of its own.
    pub fn containers() -> Self {
        isolate_network();
        // The check for leftover rules reads them with it.
        require_tool("nft");
        Self::with("containers")
    }

    /// The default runtime, which is containers unless a flag implies another.
    pub fn auto() -> Self {
        isolate_network();
        Self::with("auto")
    }

    /// No node.
    pub fn bare() -> Self {
        Self::with("none")
    }

    /// As `nobody`, with a binary in a directory that this user can reach.
    pub fn as_nobody(mut self, binary: PathBuf) -> Self {
        self.rootless = Some(binary);
        self
    }

    /// Listens on all addresses: for tests in a network of their own.
    pub fn on_all_addresses(mut self) -> Self {
        self.address = Some("0.0.0.0");
        self
    }

    /// Listens where `up` does without `--bind-address`.
    pub fn on_default_address(mut self) -> Self {
        self.address = None;
        self
    }

    /// With `--ephemeral`: the cluster creates its data directory, inside the directory that it is given.
    pub fn ephemeral(mut self) -> Self {
        self.is_ephemeral = true;
        self
    }

    pub fn arg(mut self, argument: impl Into<String>) -> Self {
        self.extra.push(argument.into());
        self
    }

    pub fn env(mut self, name: &'static str, value: impl Into<PathBuf>) -> Self {
        self.environment.push((name, value.into()));
        self
    }

    /// The command, for a test that wants it to fail.
    pub fn command(&self, data_dir: &Path) -> Command {
        let mut command = match &self.rootless {
            None => coracle(),
            Some(binary) => {
                let mut command = as_nobody(binary);
                command.env_clear().env("PATH", search_path()).env("CORACLE_GRACE_PERIOD", "0");
                command
            }
        };
        command.args(["up", "--runtime", self.runtime]);
        command.args(self.address.iter().flat_map(|address| ["--bind-address", address]));
        command.args(["--secure-port", "0", "--client-port", "0", "--peer-port", "0"]);
        if self.is_ephemeral {
            command.arg("--ephemeral").env("TMPDIR", data_dir);
        } else {
            command.arg("--data-dir").arg(data_dir);
        }
        command.args(&self.extra).envs(self.environment.iter().cloned());
        command
    }

    /// The command as `nobody`, who may lack access to the binary's directory.
    pub fn command_as_nobody(&self, data_dir: &Path) -> Command {
        require_root();
        let configured = self.command(data_dir);
        let binary = File::open(configured.get_program()).expect("readable");
        let mut command = Command::new(format!("/proc/self/fd/{}", binary.as_raw_fd()));
        command.args(configured.get_args()).uid(NOBODY).gid(NOBODY);
        // The file must stay open until the binary is executed.
        let keep = move || {
            let _ = &binary;
            Ok(())
        };
        // SAFETY: the closure does nothing; it owns the file.
        unsafe { command.pre_exec(keep) };
        command
    }

    /// Starts it in a data directory of its own.
    pub fn start(&self) -> Cluster {
        let directory = tempfile::Builder::new().prefix("coracle-e2e-").tempdir();
        let directory = directory.expect("a temporary directory can be made");
        if self.rootless.is_some() {
            give_to_nobody(directory.path());
        }
        let path = directory.path();
        let data_dir = if self.is_ephemeral { path.to_owned() } else { path.join("data") };
        self.start_on(data_dir, Some(directory))
    }

    /// Starts it on a directory that may hold a cluster already.
    pub fn start_in(&self, data_dir: &Path) -> Cluster {
        self.start_on(data_dir.to_owned(), None)
    }

    fn start_on(&self, data_dir: PathBuf, directory: Option<TempDir>) -> Cluster {
        let cache = tempfile::tempdir().expect("a temporary directory can be made");
        let mut cluster =
            Cluster { up: self.clone(), data_dir, directory, cache, process: None, ready: None };
        cluster.boot().unwrap_or_else(|reason| panic!("{reason}"));
        cluster
    }
}

/// A running cluster. Dropping it stops it, and fails the test if it leaves anything behind.
pub struct Cluster {
    up: Up,
    pub data_dir: PathBuf,
    directory: Option<TempDir>,
    cache: TempDir,
    process: Option<Process>,
    /// The line `ready in …`.
    pub ready: Option<String>,
}

impl Cluster {
    fn boot(&mut self) -> Result<(), String> {
        let mut process = Process::start(self.up.command(&self.data_dir));
        let line = process.next_line().unwrap_or_default();
        if !line.starts_with("ready in") {
            let status = process.wait();
            return Err(format!("no cluster: {line:?}, {status}, log:\n{}", process.log()));
        }
        let export = process.next_line().unwrap_or_default();
        if self.up.is_ephemeral {
            let kubeconfig = Path::new(export.trim_start_matches("export KUBECONFIG="));
            assert!(kubeconfig.starts_with(&self.data_dir), "{export}");
            self.data_dir = kubeconfig.parent().expect("in the data directory").to_owned();
        }
        self.ready = Some(line);
        self.process = Some(process);
        assert_eq!(export.trim(), format!("export KUBECONFIG={}", self.kubeconfig().display()));
        Ok(())
    }

    pub fn kubeconfig(&self) -> PathBuf {
        self.data_dir.join("admin.kubeconfig")
    }

    /// The log so far.
    pub fn log(&self) -> String {
        self.process.as_ref().expect("running").log()
    }

    pub fn pid(&self) -> u32 {
        self.process.as_ref().expect("running").pid()
    }

    /// `run.json`.
    pub fn addresses(&self) -> serde_json::Value {
        let text = fs::read(self.data_dir.join("run.json")).expect("a running cluster");
        serde_json::from_slice(&text).expect("JSON")
    }

    pub fn kubectl(&self, args: &[impl AsRef<OsStr>]) -> Answer {
        self.kubectl_with(args, "")
    }

    /// kubectl with text on its standard input.
    pub fn kubectl_with(&self, args: &[impl AsRef<OsStr>], input: &str) -> Answer {
        client::run(&mut self.kubectl_command(args), input)
    }

    pub fn kubectl_command(&self, args: &[impl AsRef<OsStr>]) -> Command {
        client::kubectl(&self.kubeconfig(), self.cache.path(), args)
    }

    /// `kubectl get -o jsonpath=…`, as text.
    #[track_caller]
    pub fn field(&self, object: &[&str], path: &str) -> String {
        let output = format!("jsonpath={path}");
        let args: Vec<&str> =
            ["get", "-o", &output].into_iter().chain(object.iter().copied()).collect();
        self.kubectl(&args).ok()
    }

    pub fn etcdctl(&self, args: &[impl AsRef<OsStr>]) -> Answer {
        client::run(&mut self.etcdctl_command(args), "")
    }

    pub fn etcdctl_command(&self, args: &[impl AsRef<OsStr>]) -> Command {
        let addresses = self.addresses();
        let endpoint = addresses["client"].as_str().expect("an etcd listener");
        client::etcdctl(endpoint, &self.data_dir.join("pki/etcd"), args)
    }

    /// `coracle ctl`, which finds the cluster by its data directory.
    pub fn ctl(&self, args: &[impl AsRef<OsStr>]) -> Answer {
        self.ctl_with(args, "")
    }

    pub fn ctl_with(&self, args: &[impl AsRef<OsStr>], input: &str) -> Answer {
        let mut command = coracle();
        command.arg("ctl").arg("--cluster-dir").arg(&self.data_dir).args(args);
        client::run(&mut command, input)
    }

    /// Sends signals without a pause and waits for the end; returns the log and the exit code.
    pub fn end(&mut self, signals: &[Signal]) -> Answer {
        let mut process = self.process.take().expect("running");
        for signal in signals {
            process.signal(*signal);
        }
        let code = process.wait().code();
        // The children of other clusters may outlive them with the log open.
        let stderr = if self.up.is_ephemeral { process.whole_log() } else { process.log() };
        Answer { code, stdout: String::new(), stderr }
    }

    /// Ctrl-C, until it has ended.
    pub fn stop(&mut self) -> Answer {
        self.end(&[Signal::SIGINT])
    }

    /// kill -9.
    pub fn kill(&mut self) {
        self.end(&[Signal::SIGKILL]);
    }

    /// Starts it again on the same data directory.
    pub fn restart(&mut self) {
        assert!(self.process.is_none(), "stop or kill it first");
        self.boot().unwrap_or_else(|reason| panic!("{reason}"));
    }

    /// The number of entries in the temporary directory that holds the data directory.
    pub fn files(&self) -> usize {
        fs::read_dir(self.directory.as_ref().expect("its own directory")).expect("readable").count()
    }

    /// Processes, mounts, interfaces, namespaces and cgroups of the cluster.
    pub fn leftovers(&self) -> Vec<String> {
        tag(&self.data_dir).map(|tag| leftovers(&self.data_dir, &tag)).unwrap_or_default()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // After a kill its pods still run: another start adopts them, and its stop ends them.
        let is_up = self.process.is_some()
            || self.up.runtime == "containers" && self.data_dir.exists() && self.boot().is_ok();
        let stopped = is_up.then(|| self.stop());
        if std::thread::panicking() {
            return;
        }
        assert_eq!(self.leftovers(), [""; 0], "of {}: {stopped:?}", self.data_dir.display());
        if let Some(directory) = self.directory.take() {
            directory.close().expect("nothing is in its way");
        }
    }
}
