//! The rule by which a cluster that has only simulated its pods goes on doing so.
//!
//! Its nodes and volumes have nothing behind them, and its images need not exist. So only a setting that asks for
//! containers ends the simulation, and not a start that leaves out `--runtime`.

use std::path::Path;

use kubelet_lite::RuntimeKind;
use local::data_dir::{self, Entry};

use crate::kinds::Kind;
use crate::{Record, Recorded, Role, key};

impl Record {
    /// These settings with `--runtime hollow`, if they leave the runtime open and the cluster of `data_dir` has only
    /// simulated its pods. Else `None`.
    pub fn keeping_simulation(&self, data_dir: &Path) -> Option<Self> {
        let last = Recorded::read(data_dir).ok()??.record;
        let has_simulated = last.role == Role::Up
            && !last.is_temporary()
            && last.runtime() == RuntimeKind::Hollow
            && !data_dir::has_run_containers(data_dir);
        if has_simulated && !self.is_temporary() { self.as_simulated() } else { None }
    }

    /// These settings of `up` with `--runtime hollow`. `None` if they name a runtime, or if one of them needs
    /// containers, as `--ingress` does.
    pub fn as_simulated(&self) -> Option<Self> {
        let is_open = matches!(self.values.get(key!("runtime")), None | Some("auto"));
        if self.role != Role::Up || !is_open {
            return None;
        }
        let mut simulated = self.clone();
        simulated.values.set(key!("runtime"), Kind::Plain, RuntimeKind::Hollow);
        #[cfg(feature = "node")]
        if !simulated.is_valid() && self.is_valid() {
            return None;
        }
        Some(simulated)
    }

    #[cfg(feature = "node")]
    fn is_valid(&self) -> bool {
        crate::cluster::Settings::of(self).is_ok_and(|settings| settings.check_services().is_ok())
    }

    /// Names the runtime in a record of 0.3.0 or earlier. There `auto` meant simulated pods on several nodes, and on a
    /// host without containers. Such a host has left no trace of a container, but neither has a restore.
    pub(crate) fn name_former_simulation(&mut self, data_dir: &Path) {
        let lacked_containers = || {
            !data_dir::has_run_containers(data_dir) && !Entry::RestoredFrom.at(data_dir).exists()
        };
        if self.runtime() == RuntimeKind::Auto
            && (self.nodes() > 1 || lacked_containers())
            && let Some(simulated) = self.as_simulated()
        {
            *self = simulated;
        }
    }
}

#[cfg(all(test, feature = "node"))]
mod tests {
    use local::command_line::CommandLine;

    use super::*;

    /// The writer of a directory's record.
    #[derive(Clone, Copy, Debug, PartialEq)]
    enum Release {
        Former,
        Present,
    }

    #[test]
    fn only_a_cluster_that_has_simulated_goes_on_unasked() -> anyhow::Result<()> {
        use Release::{Former, Present};
        const REAL: &str = "runtime/network.json";
        const RESTORED: &str = "restored-from";
        let record = |line| Record::unresolved(&CommandLine::from(line).0, Path::new("/"));
        for (release, last, trace, next, is_kept) in [
            (Former, "up --nodes=3", None, "up --nodes=3", true),
            (Former, "up --nodes=100", Some(RESTORED), "up --nodes=200 --runtime=auto", true),
            (Former, "up", None, "up --max-pods=7", true),
            (Former, "up", None, "up --runtime=containers", false),
            (Former, "up", Some(REAL), "up --nodes=3", false),
            (Former, "up", Some(RESTORED), "up", false),
            (Former, "up --nodes=3 --isolated", None, "up --nodes=3", false),
            (Former, "up --runtime=none", None, "up", false),
            (Former, "server", None, "up", false),
            (Present, "up --nodes=3", None, "up --nodes=3", false),
            (Present, "up --runtime=hollow", None, "up --nodes=3", true),
            (Present, "up --runtime=hollow", None, "up --ingress", false),
            (Present, "up --runtime=hollow", None, "up --memory", false),
            (Present, "up --runtime=hollow", None, "server", false),
            (Present, "up --runtime=hollow", Some(REAL), "up", false),
        ] {
            let directory = tempfile::tempdir()?;
            let path = directory.path();
            record(last)?.write(path)?;
            if release == Former {
                let file = Entry::Settings.at(path);
                let text = std::fs::read_to_string(&file)?;
                std::fs::write(file, text.replace("names_simulation", "unknown"))?;
            }
            std::fs::create_dir(Entry::Runtime.at(path))?;
            trace.map(|name| std::fs::write(path.join(name), "")).transpose()?;
            let kept = record(next)?.keeping_simulation(path).map(|kept| kept.runtime());
            let expected = is_kept.then_some(RuntimeKind::Hollow);
            assert_eq!(kept, expected, "{release:?} {last}, {trace:?}, then {next}");
        }
        Ok(())
    }
}
