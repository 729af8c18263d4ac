//! The scope that systemd delegates to a node of root.
//!
//! ```text
//! /coracle-TAG.scope ─┬─ shims    the template and its forks
//!                     └─ pods     limited as a whole
//! ```
//!
//! It is a unit beside the node's own, so the limits and the end of that one do not reach it. It lasts as long as
//! it has a process, and is requested again for the next one.

use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{fs, io};

use network::Names;
use runtime_contract::host::dbus::Argument::{Flag, Properties, Text};
use runtime_contract::host::dbus::Variant;

use super::delegation::{SCOPE_POLL_INTERVAL, SCOPE_TIMEOUT, call_manager, request_scope};
use super::unified::{PROCS, named};
use super::{directory, is_populated, is_unified, kill_all, remove_tree, weight};

/// The private socket of systemd, which works without a bus daemon.
pub(crate) const SOCKET: &str = "/run/systemd/private";
pub(crate) const SUFFIX: &str = ".scope";
const SHIMS: &str = "shims";
/// Time between SIGTERM and SIGKILL for what the node has left at a shutdown of the host.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause after a refusal, which is mostly for a scope of this name that is just ending.
const REFUSAL_PAUSE: Duration = Duration::from_millis(50);

/// Held while a process enters, so that no other takes the new, empty scope for a stale one.
static ENTERING: Mutex<()> = Mutex::new(());

#[derive(Clone, Debug)]
pub(crate) struct Scope {
    unit: String,
}

impl Scope {
    /// The cluster's scope, whether or not this host has it.
    pub(crate) fn of(names: &Names) -> Self {
        Self { unit: format!("{}{SUFFIX}", names.cgroup()) }
    }

    /// `None` unless this is root on cgroup v2, and systemd has the same view of processes and groups.
    pub(crate) fn offered(names: &Names) -> Option<Self> {
        let own = std::process::id().to_string();
        let is_offered = nix::unistd::geteuid().is_root()
            && !network::node_netns::is_separate()
            && is_unified()
            && Path::new(SOCKET).exists()
            && fs::read_link("/proc/self").is_ok_and(|pid| pid == Path::new(&own))
            && fs::read_to_string("/proc/1/cgroup")
                .is_ok_and(|groups| groups.lines().any(|line| line == "0::/init.scope"));
        is_offered.then(|| Self::of(names))
    }

    pub(crate) fn pods(&self) -> String {
        format!("/{}/pods", self.unit)
    }

    pub(crate) fn unit(&self) -> &str {
        &self.unit
    }

    pub(crate) fn has_processes(&self) -> bool {
        is_populated(&self.directory())
    }

    fn directory(&self) -> PathBuf {
        directory(Path::new(&self.unit))
    }

    /// Moves a process to the shims. The scope is stopped after `services`, and before the disk of `runtime_dir` is
    /// unmounted. Blocking.
    pub(crate) fn enter(
        &self,
        pid: u32,
        runtime_dir: &Path,
        services: &[String],
    ) -> io::Result<()> {
        let _entering = ENTERING.lock().unwrap_or_else(PoisonError::into_inner);
        let deadline = Instant::now() + SCOPE_TIMEOUT;
        let mut request = None;
        while !self.has_processes() {
            if Instant::now() > deadline {
                let reason = match request {
                    Some(Err(error)) => format!("{error}"),
                    Some(Ok(())) | None => "it has not started".to_owned(),
                };
                let unit = &self.unit;
                return Err(io::Error::other(format!(
                    "systemd gives no scope for pods: {reason}; see `journalctl -u {unit}`"
                )));
            }
            match request {
                Some(Ok(())) => std::thread::sleep(SCOPE_POLL_INTERVAL),
                Some(Err(_)) | None => request = Some(self.request(pid, runtime_dir, services)),
            }
        }
        let shims = self.directory().join(SHIMS);
        let moved = fs::create_dir_all(&shims);
        let moved = moved.and_then(|()| fs::write(shims.join(PROCS), pid.to_string()));
        moved.map_err(|error| named(&shims, &error))
    }

    fn request(&self, pid: u32, runtime_dir: &Path, services: &[String]) -> io::Result<()> {
        // A stale group with controllers for its children would take no process.
        let _ = remove_tree(&self.directory());
        let (groups, disk) =
            (fs::read_to_string("/proc/self/cgroup")?, runtime_dir.canonicalize()?);
        let nodes: Vec<&str> =
            services.iter().map(String::as_str).chain(unit_in(&groups)).collect();
        let disk = disk.to_str();
        let properties = [
            ("Description", Variant::Text("Coracle's pods")),
            // At the top, where its weight counts against that of the system's services.
            ("Slice", Variant::Text("-.slice")),
            // Units stop in the reverse order, so the node ends its pods before systemd would.
            ("Before", Variant::Texts(&nodes)),
            ("RequiresMountsFor", Variant::Texts(disk.as_slice())),
            ("TimeoutStopUSec", Variant::Number(STOP_TIMEOUT.as_micros() as u64)),
        ];
        request_scope(Path::new(SOCKET), &self.unit, pid, &properties).inspect_err(|_| {
            if !self.has_processes() {
                self.stop();
            }
            std::thread::sleep(REFUSAL_PAUSE);
        })
    }

    /// The files of the scope's own group are systemd's to write. Blocking.
    pub(crate) fn set_cpu_shares(&self, shares: u64) -> io::Result<()> {
        let properties = [("CPUWeight", Variant::Number(weight(shares)))];
        let arguments = [Text(&self.unit), Flag(true), Properties(&properties)];
        call_manager(Path::new(SOCKET), "SetUnitProperties", &arguments)
    }

    /// Kills its processes, upon which systemd removes it. Blocking.
    pub(crate) fn kill(&self) -> io::Result<()> {
        let deadline = Instant::now() + SCOPE_TIMEOUT;
        while self.has_processes() {
            if Instant::now() > deadline {
                return Err(io::Error::other(format!("{} still has processes", self.unit)));
            }
            kill_all(&self.unit);
            std::thread::sleep(SCOPE_POLL_INTERVAL);
        }
        Ok(())
    }

    /// Best effort: mostly the unit is gone already.
    fn stop(&self) {
        let _ = call_manager(Path::new(SOCKET), "StopUnit", &[Text(&self.unit), Text("replace")]);
    }
}

/// The unit of the system in a `/proc/PID/cgroup`. Those further down are a user's.
fn unit_in(groups: &str) -> Option<&str> {
    let path = groups.lines().find_map(|line| line.strip_prefix("0::"))?;
    path.split('/').find(|name| name.ends_with(".service") || name.ends_with(SUFFIX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_unit_of_a_process_is_the_systems() {
        for (groups, unit) in [
            ("0::/system.slice/coracle-server.service\n", Some("coracle-server.service")),
            ("1:name=a:/b.service\n0::/user.slice/session-3.scope\n", Some("session-3.scope")),
            ("0::/user.slice/user@7.service/app.slice/a.scope\n", Some("user@7.service")),
            ("0::/\n", None),
        ] {
            assert_eq!(unit_in(groups), unit, "{groups}");
        }
    }
}
