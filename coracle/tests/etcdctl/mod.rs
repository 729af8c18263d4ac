//! `coracle ctl` under the name `etcdctl`: against a stock etcd, and compared with stock etcdctl.

mod long_running;
mod stock;
mod tls;

use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use nix::sys::signal::Signal;
use tests::{Answer, Process, eventually, free_port, require_etcd};

/// This binary, to run under the name `etcdctl`.
fn ours() -> PathBuf {
    PathBuf::from(env!("CARGO_BIN_EXE_coracle"))
}

/// Stock etcdctl of the release whose output `coracle ctl` matches, or the program in `CTL_TEST_ETCDCTL`.
fn stock() -> PathBuf {
    std::env::var_os("CTL_TEST_ETCDCTL").map_or_else(|| require_etcd("etcdctl"), PathBuf::from)
}

/// A stock etcd, or the program in `CTL_TEST_SERVER`, which takes its flags.
fn server() -> PathBuf {
    std::env::var_os("CTL_TEST_SERVER").map_or_else(|| require_etcd("etcd"), PathBuf::from)
}

/// A running server with an empty store. Its ids depend only on its port.
struct Server {
    process: Process,
    program: PathBuf,
    endpoint: String,
    directory: tempfile::TempDir,
}

impl Server {
    fn start(program: &Path, port: u16) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory can be made");
        let endpoint = format!("http://127.0.0.1:{port}");
        // Unoptimized and on a busy machine, a login at the default cost outlasts etcdctl's dial timeout.
        let process = spawn(program, &endpoint, directory.path(), &["--bcrypt-cost=4"]);
        Self { process, program: program.to_owned(), endpoint, directory }.ready()
    }

    /// With TLS, from the files `ca.crt`, `server.crt` and `server.key` in a directory.
    fn start_secured(program: &Path, port: u16, files: &Path) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory can be made");
        let endpoint = format!("https://127.0.0.1:{port}");
        let file = |name: &str| files.join(name).display().to_string();
        let (cert, key, authority) = (file("server.crt"), file("server.key"), file("ca.crt"));
        let flags = [
            "--client-cert-auth",
            "--cert-file",
            &cert,
            "--key-file",
            &key,
            "--trusted-ca-file",
            &authority,
        ];
        let process = spawn(program, &endpoint, directory.path(), &flags);
        Self { process, program: program.to_owned(), endpoint, directory }
    }

    /// The same store in a new process, which has no connections and tokens of the old one.
    fn restart(mut self) -> Self {
        self.process.end(Signal::SIGKILL);
        // Etcd does not start where a killed one left its socket.
        let _ = std::fs::remove_file(self.directory.path().join("socket:1"));
        self.process = spawn(&self.program, &self.endpoint, self.directory.path(), &[]);
        self.ready()
    }

    fn ready(self) -> Self {
        // A refusal shows that it is ready too: with authentication on, `member list` needs a user.
        let answers =
            |outcome: Answer| outcome.succeeded() || outcome.stderr.contains("user name is empty");
        eventually("the server", || answers(self.ours(&["member", "list"])));
        self
    }

    /// Its Unix socket.
    fn socket(&self) -> String {
        format!("unix://{}", self.directory.path().join("socket:1").display())
    }

    /// Runs `coracle ctl` against it.
    fn ours(&self, words: &[&str]) -> Answer {
        run(&ours(), &[&["--endpoints", self.endpoint.as_str()], words].concat(), "")
    }

    fn follow(&self, program: &Path, words: &[&str]) -> Process {
        follow(program, &[&["--endpoints", self.endpoint.as_str()], words].concat(), "")
    }
}

fn spawn(program: &Path, endpoint: &str, directory: &Path, flags: &[&str]) -> Process {
    let listen = format!("{endpoint},unix://socket:1");
    let mut command = Command::new(program);
    command
        .arg0("etcd")
        .arg("--data-dir")
        .arg(directory.join("data"))
        .args(["--name", "one", "--initial-cluster", "one=http://127.0.0.1:1"])
        .args(["--initial-advertise-peer-urls", "http://127.0.0.1:1"])
        .args(["--listen-peer-urls", "http://127.0.0.1:0"])
        .args(["--listen-client-urls", &listen, "--advertise-client-urls", endpoint])
        .args(flags)
        .current_dir(directory);
    Process::start(command)
}

fn command(program: &Path, words: &[&str]) -> Command {
    let mut command = Command::new(program);
    command.arg0("etcdctl").args(words);
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("ETCDCTL_") {
            command.env_remove(name);
        }
    }
    command.env_remove("KUBECONFIG").env_remove("CORACLE_DATA_DIR");
    command
}

/// Runs a program to its end.
fn run(program: &Path, words: &[&str], input: &str) -> Answer {
    tests::run(&mut command(program, words), input)
}

/// Starts a long-running program.
fn follow(program: &Path, words: &[&str], input: &str) -> Process {
    Process::with_input(command(program, words), input)
}

/// Sends SIGTERM and returns the exit code.
fn terminate(mut process: Process) -> Option<i32> {
    process.end(Signal::SIGTERM).code()
}
