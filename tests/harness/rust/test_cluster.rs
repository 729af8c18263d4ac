//! Starts and queries a `coracle test-cluster`.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use crate::client::{Answer, kubectl, run};
use crate::{Process, coracle};

/// Dropping it closes its standard input, and fails the test unless it ends well and leaves no file.
pub struct TestCluster {
    /// The JSON line.
    pub announced: Value,
    pub kubeconfig: PathBuf,
    pub controller_kubeconfig: PathBuf,
    process: Process,
    /// Its `TMPDIR`.
    temporary: TempDir,
    cache: TempDir,
}

impl TestCluster {
    #[track_caller]
    pub fn start(flags: &[&str]) -> Self {
        Self::start_as(coracle(), flags)
    }

    /// `command` is the binary, with the environment that the test wants.
    #[track_caller]
    pub fn start_as(mut command: Command, flags: &[&str]) -> Self {
        let [temporary, cache] = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
        command.arg("test-cluster").args(flags).env("TMPDIR", temporary.path());
        let mut process = Process::with_input(command, "");
        let line = process.next_line().unwrap_or_default();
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
        self.process.close_input();
        if std::thread::panicking() {
            return;
        }
        let status = self.process.wait();
        assert!(status.success(), "the test cluster ended with {status}");
        let left = std::fs::read_dir(self.temporary.path()).expect("readable");
        let left: Vec<_> = left.flatten().map(|entry| entry.path()).collect();
        assert!(left.is_empty(), "the test cluster left {left:?}");
    }
}
