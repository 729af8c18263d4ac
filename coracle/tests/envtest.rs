//! `coracle envtest`: its folder, the levels, and the end of the servers with their suite.

use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;
use tests::{Answer, Process, eventually, free_port, free_ports, require_tool, run};

const PROGRAM: &str = env!("CARGO_BIN_EXE_coracle");

fn envtest(program: impl AsRef<Path>, cache: &Path) -> Command {
    let mut command = Command::new(program.as_ref());
    command.arg("envtest").env("XDG_CACHE_HOME", cache).env_remove("CORACLE_ENVTEST");
    command
}

fn folder(command: &mut Command) -> PathBuf {
    run(command, "").ok().trim_end().into()
}

/// A program below a shell that stands for the suite. Dropping it kills only the shell.
fn start_below_a_shell(program: &Path, line: &str, level: &str) -> (Process, String) {
    let mut shell = Command::new("sh");
    shell.args(["-c", r#""$@" >/dev/null & echo $!; wait"#, "sh"]).arg(program);
    shell.args(line.split_whitespace()).env("CORACLE_ENVTEST", level);
    let shell = Process::start(shell);
    let pid = shell.next_line().expect("the pid");
    (shell, pid)
}

fn listens(port: u16) -> bool {
    TcpStream::connect(("127.0.0.1", port)).is_ok()
}

fn etcd_flags(data: &Path, port: u16) -> String {
    let url = format!("http://127.0.0.1:{port}");
    format!(
        "--data-dir={} --listen-client-urls={url} --advertise-client-urls={url} \
         --listen-peer-urls=http://127.0.0.1:0 --unsafe-no-fsync",
        data.display()
    )
}

/// Both servers, with envtest's flags and some that suites add.
struct Suite {
    shells: Vec<Process>,
    /// Of etcd and of the API.
    ports: [u16; 2],
    directory: TempDir,
}

impl Suite {
    fn start(level: &str) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory can be made");
        let (path, ports) = (directory.path(), free_ports::<2>());
        let assets = folder(&mut envtest(PROGRAM, path));
        fs::write(path.join("tokens"), "secret,tester,1,system:masters\n").expect("written");
        let api = format!(
            "--etcd-servers=http://127.0.0.1:{0} --bind-address=127.0.0.1 --secure-port=1 \
             --secure-port={1} --cert-dir={2} --token-auth-file={2}/tokens --authorization-mode=RBAC \
             --disable-admission-plugins=ServiceAccount --feature-gates=WatchList=true \
             --enable-admission-plugins=OwnerReferencesPermissionEnforcement \
             --runtime-config=resource.k8s.io/v1=true",
            ports[0],
            ports[1],
            path.display()
        );
        let etcd = etcd_flags(&path.join("data"), ports[0]);
        let mut shells = Vec::new();
        for (name, line, port) in [("etcd", etcd, ports[0]), ("kube-apiserver", api, ports[1])] {
            shells.push(start_below_a_shell(&assets.join(name), &line, level).0);
            eventually("a server listens", || listens(port));
        }
        let server = format!("https://127.0.0.1:{}", ports[1]);
        let kubeconfig = format!(
            "---\n{{apiVersion: v1, kind: Config, current-context: c, \
             clusters: [{{name: c, cluster: {{server: '{server}', certificate-authority: apiserver.crt}}}}], \
             users: [{{name: c, user: {{token: secret}}}}], \
             contexts: [{{name: c, context: {{cluster: c, user: c}}}}]}}"
        );
        fs::write(path.join("kubeconfig"), kubeconfig).expect("written");
        let suite = Self { shells, ports, directory };
        // The port is bound before the certificate is written. envtest waits for this path too.
        eventually("the API is healthy", || suite.kubectl("get --raw /healthz").succeeded());
        suite
    }

    fn kubectl(&self, line: &str) -> Answer {
        let mut command = Command::new(require_tool("kubectl"));
        command.arg("--cache-dir").arg(self.directory.path().join("kubectl"));
        self.call(&mut command, line, "")
    }

    fn control(&self, line: &str, input: &str) -> Answer {
        self.call(Command::new(PROGRAM).arg("test"), line, input)
    }

    fn call(&self, command: &mut Command, line: &str, input: &str) -> Answer {
        let kubeconfig = self.directory.path().join("kubeconfig");
        run(command.args(line.split(' ')).env("KUBECONFIG", kubeconfig), input)
    }

    /// Kills the shells, and waits for the end of their servers.
    fn kill(mut self) {
        self.shells.clear();
        eventually("the servers have ended", || !self.ports.into_iter().any(listens));
    }
}

#[test]
#[ignore = "needs kubectl"]
fn each_place_of_the_binary_has_one_folder() {
    let cache = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("made");
    let target = |link: PathBuf| fs::canonicalize(link).expect("a link to a program");
    let folders: Vec<PathBuf> = std::thread::scope(|scope| {
        let calls = [(); 8].map(|()| scope.spawn(|| folder(&mut envtest(PROGRAM, cache.path()))));
        calls.into_iter().map(|call| call.join().expect("no call fails")).collect()
    });
    let first = &folders[0];
    assert!(folders.iter().all(|other| other == first), "{folders:?}");
    let arch = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
    for directory in
        [first.clone(), first.join(format!("k8s/1.{}.0-linux-{arch}", base::version::MINOR))]
    {
        assert_eq!(target(directory.join("kube-apiserver")), target(PROGRAM.into()));
        assert_eq!(target(directory.join("kubectl")), target(require_tool("kubectl")));
    }

    let moved = cache.path().join("coracle-moved");
    fs::hard_link(PROGRAM, &moved).expect("on the same file system");
    let second = folder(&mut envtest(&moved, cache.path()));
    assert_eq!(target(second.join("etcd")), target(moved));
    assert_eq!(target(first.join("etcd")), target(PROGRAM.into()));

    let without_kubectl = folder(envtest(PROGRAM, cache.path()).env("PATH", cache.path()));
    assert!(without_kubectl.join("etcd").exists());
    let stand_in = run(&mut Command::new(without_kubectl.join("kubectl")), "").err();
    assert!(stand_in.contains("kubectl was not in PATH"), "{stand_in}");
    let refused = run(envtest(PROGRAM, cache.path()).env("CORACLE_ENVTEST", "all"), "");
    assert!(refused.stderr.contains("use api, cleanup or cluster"), "{}", refused.stderr);
}

#[test]
#[ignore = "needs kubectl"]
fn only_servers_from_the_folder_end_with_their_parent() {
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    let (link, port) = (directory.path().join("etcd"), free_port());
    std::os::unix::fs::symlink(PROGRAM, &link).expect("a link");
    let (shell, pid) =
        start_below_a_shell(&link, &etcd_flags(&directory.path().join("data"), port), "");
    eventually("the other etcd listens", || listens(port));
    drop(shell);

    let suite = Suite::start("");
    let has_controls = suite.kubectl("get --raw /coracle/v1").succeeded();
    suite.kill();
    let has_outlived = listens(port);
    run(Command::new("sh").args(["-c", "kill -KILL $0", &pid]), "").ok();
    assert!(has_outlived && !has_controls, "{has_outlived} {has_controls}");
}

#[test]
#[ignore = "needs kubectl"]
fn the_level_cleanup_deletes_namespaces_and_adds_nothing() {
    let suite = Suite::start("cleanup");
    suite.kubectl("get --raw /coracle/v1").ok();
    suite.kubectl("create namespace used").ok();
    suite.kubectl("create deployment web --image=none -n used").ok();
    suite.kubectl("delete namespace used --timeout=60s").ok();
    assert_eq!(suite.kubectl("get nodes,serviceaccounts,deployments -A -o name").ok(), "");
    suite.kill();
}

#[test]
#[ignore = "needs kubectl"]
fn the_level_cluster_runs_pods() {
    let suite = Suite::start("cluster");
    suite.kubectl("create deployment web --image=none").ok();
    suite.kubectl("rollout status deployment/web --timeout=60s").ok();
    suite.kubectl("logs deployment/web").ok();
    suite.kubectl("delete deployment web --cascade=foreground --timeout=60s").ok();
    suite.kill();
}

#[test]
#[ignore = "needs kubectl"]
fn the_controls_work_in_a_suite() {
    let suite = Suite::start("cluster");
    suite.kubectl("create cronjob hourly --image=none --schedule=@hourly").ok();
    suite.control("save", "").ok();

    suite.control("rules set -", "faults: [{fault: lostAnswer, user: tester, verb: create}]").ok();
    let lost = suite.kubectl("create configmap stored");
    assert!(!lost.succeeded(), "{}", lost.stdout);
    suite.kubectl("get configmap stored").ok();

    suite.control("reset", "").ok();
    assert_eq!(suite.kubectl("get configmap stored --ignore-not-found").ok(), "");

    suite.control("clock advance 1h", "").ok();
    eventually("the CronJob has run", || !suite.kubectl("get jobs -o name").ok().is_empty());
    suite.kill();
}

#[test]
#[ignore = "needs make"]
fn a_makefiles_version_reaches_the_servers_and_an_impossible_one_is_named() {
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    let makefile = "ENVTEST_K8S_VERSION ?= $(shell echo 1.29)\ntest:\n\t$(KUBEBUILDER_ASSETS)/kube-apiserver \
                    --etcd-servers=http://127.0.0.1:1 2>/dev/null\n";
    fs::write(directory.path().join("Makefile"), makefile).expect("written");
    let mut command = envtest(PROGRAM, directory.path());
    command.current_dir(&directory).arg("--").arg(require_tool("make")).arg("test");
    let refusal = run(&mut command, "").err();
    assert!(
        refusal.contains("and not 1.29; choose another with --kubernetes-version"),
        "{refusal}"
    );
}
