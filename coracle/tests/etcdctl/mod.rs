//! `coracle ctl` under the name `etcdctl`: against a stock etcd, and compared with stock etcdctl.

mod long_running;
mod stock;
mod tls;

use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use tests::free_port;

/// Timeout of every wait.
const TIMEOUT: Duration = Duration::from_secs(60);

/// This binary, to run under the name `etcdctl`.
fn ours() -> PathBuf {
    PathBuf::from(env!("CARGO_BIN_EXE_coracle"))
}

/// Stock etcdctl of the release whose output `coracle ctl` matches, or the program in `CTL_TEST_ETCDCTL`.
fn stock() -> Option<PathBuf> {
    if let Some(path) = std::env::var_os("CTL_TEST_ETCDCTL") {
        return Some(path.into());
    }
    tests::find_etcd("etcdctl")
}

/// A stock etcd, or the program in `CTL_TEST_SERVER`, which takes its flags.
fn server() -> Option<PathBuf> {
    let named = std::env::var_os("CTL_TEST_SERVER").map(PathBuf::from);
    named.or_else(|| tests::find_etcd("etcd"))
}

/// A running server with an empty store. Its ids depend only on its port.
struct Server {
    child: Child,
    program: PathBuf,
    endpoint: String,
    directory: tempfile::TempDir,
}

impl Server {
    fn start(program: &Path, port: u16) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory can be made");
        let endpoint = format!("http://127.0.0.1:{port}");
        // Unoptimized and on a busy machine, a login at the default cost outlasts etcdctl's dial timeout.
        let child = spawn(program, &endpoint, directory.path(), &["--bcrypt-cost=4"]);
        Self { child, program: program.to_owned(), endpoint, directory }.ready()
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
        let child = spawn(program, &endpoint, directory.path(), &flags);
        Self { child, program: program.to_owned(), endpoint, directory }
    }

    /// The same store in a new process, which has no connections and tokens of the old one.
    fn restart(mut self) -> Self {
        self.stop();
        self.child = spawn(&self.program, &self.endpoint, self.directory.path(), &[]);
        self.ready()
    }

    fn ready(self) -> Self {
        let deadline = Instant::now() + TIMEOUT;
        // A refusal shows that it is ready too: with authentication on, `member list` needs a user.
        let answers = |outcome: Outcome| outcome.ok() || outcome.err.contains("user name is empty");
        while !answers(self.ours(&["member", "list"])) {
            assert!(Instant::now() < deadline, "the server does not get ready");
            std::thread::sleep(Duration::from_millis(50));
        }
        self
    }

    fn stop(&mut self) {
        // It may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
        // Etcd does not start where a killed one left its socket.
        let _ = std::fs::remove_file(self.directory.path().join("socket:1"));
    }

    /// Its Unix socket.
    fn socket(&self) -> String {
        format!("unix://{}", self.directory.path().join("socket:1").display())
    }

    /// Runs `coracle ctl` against it.
    fn ours(&self, words: &[&str]) -> Outcome {
        run(&ours(), &[&["--endpoints", self.endpoint.as_str()], words].concat(), "")
    }

    fn follow(&self, program: &Path, words: &[&str]) -> Following {
        Following::start(program, &[&["--endpoints", self.endpoint.as_str()], words].concat(), "")
    }
}

fn spawn(program: &Path, endpoint: &str, directory: &Path, flags: &[&str]) -> Child {
    let log = std::fs::File::create(directory.join("log")).expect("writable");
    let listen = format!("{endpoint},unix://socket:1");
    Command::new(program)
        .arg0("etcd")
        .arg("--data-dir")
        .arg(directory.join("data"))
        .args(["--name", "one", "--initial-cluster", "one=http://127.0.0.1:1"])
        .args(["--initial-advertise-peer-urls", "http://127.0.0.1:1"])
        .args(["--listen-peer-urls", "http://127.0.0.1:0"])
        .args(["--listen-client-urls", &listen, "--advertise-client-urls", endpoint])
        .args(flags)
        .current_dir(directory)
        .stdout(Stdio::null())
        .stderr(log)
        .spawn()
        .expect("the server starts")
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop();
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Outcome {
    code: Option<i32>,
    out: String,
    err: String,
}

impl Outcome {
    fn ok(&self) -> bool {
        self.code == Some(0)
    }
}

fn command(program: &Path, words: &[&str]) -> Command {
    let mut command = Command::new(program);
    command
        .arg0("etcdctl")
        .args(words)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("ETCDCTL_") {
            command.env_remove(name);
        }
    }
    command.env_remove("KUBECONFIG").env_remove("CORACLE_DATA_DIR");
    command
}

/// Runs a program to its end.
fn run(program: &Path, words: &[&str], input: &str) -> Outcome {
    let mut child = command(program, words).spawn().expect("the program starts");
    let mut stdin = child.stdin.take().expect("piped");
    // The program may have ended without reading its input.
    let _ = stdin.write_all(input.as_bytes());
    drop(stdin);
    let output = child.wait_with_output().expect("the program ends");
    Outcome {
        code: output.status.code(),
        out: String::from_utf8_lossy(&output.stdout).into_owned(),
        err: String::from_utf8_lossy(&output.stderr).into_owned(),
    }
}

/// A long-running program whose output is read line by line.
struct Following {
    child: Child,
    stdin: std::process::ChildStdin,
    lines: Receiver<String>,
}

impl Drop for Following {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Following {
    fn start(program: &Path, words: &[&str], input: &str) -> Self {
        let mut child = command(program, words).spawn().expect("the program starts");
        let mut stdin = child.stdin.take().expect("piped");
        stdin.write_all(input.as_bytes()).expect("the program reads");
        stdin.flush().expect("the program reads");
        let output = BufReader::new(child.stdout.take().expect("piped"));
        let (sender, lines) = channel();
        std::thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                if sender.send(line).is_err() {
                    break;
                }
            }
        });
        Self { child, stdin, lines }
    }

    /// The next lines of its output.
    fn take(&self, count: usize) -> Vec<String> {
        (0..count).map(|_| self.lines.recv_timeout(TIMEOUT).expect("another line")).collect()
    }

    /// Writes to its standard input.
    fn says(mut self, input: &str) -> Self {
        self.stdin.write_all(input.as_bytes()).expect("the program reads");
        self
    }

    /// True if it has printed nothing more.
    fn is_silent(&self) -> bool {
        self.lines.try_recv().is_err()
    }

    /// Sends SIGTERM and waits for the end.
    fn end(mut self) -> Option<i32> {
        let pid = nix::unistd::Pid::from_raw(i32::try_from(self.child.id()).expect("a pid"));
        nix::sys::signal::kill(pid, nix::sys::signal::Signal::SIGTERM).expect("it runs");
        self.child.wait().expect("it ends").code()
    }
}
