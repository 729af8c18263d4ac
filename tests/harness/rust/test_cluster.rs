//! Starts and queries a `coracle test-cluster`.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};

use serde_json::Value;
use tempfile::TempDir;

use crate::client::{Answer, kubectl, run};
use crate::{coracle, until};

/// Dropping it closes its standard input, and fails the test unless it ends well and leaves no file.
pub struct TestCluster {
    /// The JSON line.
    pub announced: Value,
    pub kubeconfig: PathBuf,
    pub controller_kubeconfig: PathBuf,
    process: Child,
    /// Its `TMPDIR`.
    temporary: TempDir,
    cache: TempDir,
}

impl TestCluster {
    /// Its log goes to the test's standard error.
    #[track_caller]
    pub fn start(flags: &[&str]) -> Self {
        let [temporary, cache] = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
        let mut command = coracle();
        command.arg("test-cluster").args(flags).env("TMPDIR", temporary.path());
        let spawned = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let (mut process, mut line) = (spawned.expect("the binary starts"), String::new());
        let mut output = BufReader::new(process.stdout.take().expect("piped"));
        output.read_line(&mut line).expect("readable");
        let announced: Value = serde_json::from_str(&line)
            .unwrap_or_else(|_| panic!("it printed {line:?} and ended with {:?}", process.wait()));
        let path = |name: &str| PathBuf::from(announced[name].as_str().expect("a path"));
        let (kubeconfig, controller_kubeconfig) =
            (path("kubeconfig"), path("controllerKubeconfig"));
        Self { announced, kubeconfig, controller_kubeconfig, process, temporary, cache }
    }

    /// kubectl as the administrator.
    #[track_caller]
    pub fn kubectl(&self, args: &[&str]) -> Answer {
        self.kubectl_with(&self.kubeconfig, args, "")
    }

    /// kubectl as the controller.
    #[track_caller]
    pub fn controller(&self, args: &[&str]) -> Answer {
        self.kubectl_with(&self.controller_kubeconfig, args, "")
    }

    #[track_caller]
    pub fn kubectl_with(&self, kubeconfig: &Path, args: &[&str], input: &str) -> Answer {
        run(&mut kubectl(kubeconfig, self.cache.path(), args), input)
    }

    /// Applies a manifest as the administrator.
    #[track_caller]
    pub fn apply(&self, manifest: &str) {
        let args = ["apply", "--validate=false", "-f", "-"];
        // Older versions of kubectl take YAML that begins with a brace for JSON.
        self.kubectl_with(&self.kubeconfig, &args, &format!("---\n{manifest}")).ok();
    }

    /// `coracle test ARGS`, with `input` on its standard input.
    #[track_caller]
    pub fn test(&self, args: &[&str], input: &str) -> Answer {
        run(coracle().arg("test").args(args).env("KUBECONFIG", &self.kubeconfig), input)
    }
}

impl Drop for TestCluster {
    fn drop(&mut self) {
        drop(self.process.stdin.take());
        if std::thread::panicking() {
            return;
        }
        let status = until("the end of the test cluster", || {
            self.process.try_wait().expect("a child").ok_or("it runs")
        });
        assert!(status.success(), "the test cluster ended with {status}");
        let left = std::fs::read_dir(self.temporary.path()).expect("readable");
        let left: Vec<_> = left.flatten().map(|entry| entry.path()).collect();
        assert!(left.is_empty(), "the test cluster left {left:?}");
    }
}
