//! A shell of root for commands as a user types them.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::{Answer, built, isolate_network, isolate_run, require_tool, run, search_path};

/// Has a home directory, a network, an `/etc`, an `/opt` and a `/var/lib` of its own. Its clusters end with it.
pub struct Shell {
    home: tempfile::TempDir,
    data_dir: Option<PathBuf>,
}

impl Shell {
    #[allow(clippy::new_without_default, reason = "it changes the namespaces of its thread")]
    pub fn new() -> Self {
        isolate_network();
        isolate_run();
        // Before there is a `Shell`, whose end deletes all clusters that it sees.
        run(Command::new("mount").args(["-t", "tmpfs", "lib", "/var/lib"]), "").ok();
        run(Command::new("sh").args(["-c", include_str!("../private-system")]), "").ok();
        let home = tempfile::tempdir().expect("a temporary directory");
        let (coracle, kubectl) = (built("coracle"), require_tool("kubectl"));
        for (name, program) in
            [("coracle", &coracle), ("ezctl", &coracle), ("kind", &coracle), ("kubectl", &kubectl)]
        {
            symlink(program, home.path().join(name)).expect("a new name");
        }
        Self { home, data_dir: None }
    }

    /// Sets `$CORACLE_DATA_DIR` to a path below the home directory.
    pub fn with_data_dir(mut self, path: &str) -> Self {
        self.data_dir = Some(self.home().join(path));
        self
    }

    /// Also the working directory. The named clusters are in `clusters`.
    pub fn home(&self) -> &Path {
        self.home.path()
    }

    pub fn run(&self, line: &str) -> Answer {
        let (mut bash, home) = (Command::new("bash"), self.home());
        bash.args(["-ec", line]).current_dir(home).env_clear().env("HOME", home);
        bash.env("PATH", format!("{}:{}", home.display(), search_path()));
        bash.envs(self.data_dir.iter().map(|path| ("CORACLE_DATA_DIR", path)));
        bash.env("CORACLE_POD_LOGS_DIR", "none").env("CORACLE_GRACE_PERIOD", "0");
        run(bash.env("CORACLE_CLUSTERS_DIR", home.join("clusters")), "")
    }

    #[track_caller]
    pub fn ok(&self, line: &str) -> String {
        self.run(line).ok().trim().to_owned()
    }

    /// Starts a cluster or a server in the background, with its output in `log`. Returns its process ID once it is ready.
    #[track_caller]
    pub fn start(&self, command: &str) -> String {
        // The background process would empty a former `log` only after `grep` may have found its last start in it.
        self.ok(&format!(
            "rm -f log; {command} >log 2>&1 </dev/null &
            until grep -qs '^ready in' log; do kill -0 $! || {{ cat log >&2; exit 1; }}; sleep 0.1; done
            echo $!"
        ))
    }

    #[track_caller]
    pub fn refuses(&self, line: &str, reason: &str) {
        let message = self.run(line).err();
        assert!(message.contains(reason), "{line}: {message}");
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        // `--all` knows only the clusters that have a name.
        if self.data_dir.is_some() {
            self.run("coracle rm --force");
        }
        self.run("coracle rm --all");
    }
}
