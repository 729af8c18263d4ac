//! Calls of `systemctl`.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use nix::unistd::{User, geteuid};
use serde::{Deserialize, Serialize};

use crate::command_line::quote;
use crate::{process, wait};

/// Time for the network and the mounts of a unit, for which systemd itself waits 120 and 90 seconds.
const LAUNCH_TIMEOUT: Duration = Duration::from_secs(300);
/// Has a file for each user whose systemd runs without a login.
const LINGER_DIRECTORY: &str = "/var/lib/systemd/linger";

/// True if systemd manages this host, by the test of sd_booted(3).
pub fn is_running() -> bool {
    Path::new("/run/systemd/system").is_dir()
}

/// True during a shutdown or a reboot.
pub fn is_shutting_down() -> bool {
    // Some releases answer `is-system-running` with "starting" while a unit is not ready, also then.
    let jobs = || Manager::System.call(&["list-jobs", "--no-legend", "shutdown.target"]);
    let starts = |jobs: String| jobs.split_whitespace().any(|word| word == "start");
    is_running() && jobs().is_ok_and(starts)
}

/// An instance of systemd.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub enum Manager {
    #[default]
    System,
    /// The service manager of this process's user.
    User,
}

impl Manager {
    pub fn call(self, words: &[&str]) -> anyhow::Result<String> {
        process::output(Command::new("systemctl").args(self.flag().split_whitespace()).args(words))
    }

    /// The flag of `systemctl` and `coracle install`, with a space before it.
    pub fn flag(self) -> &'static str {
        match self {
            Self::System => "",
            Self::User => " --user",
        }
    }
}

/// A service. An upgrade stores it.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct Unit {
    #[serde(rename = "unit")]
    pub name: String,
    #[serde(default)]
    pub manager: Manager,
}

impl Unit {
    /// The service whose main process is `pid`.
    pub fn of_process(pid: u32) -> Option<Self> {
        let unit = Self::of_cgroups(&cgroups(pid)?)?;
        (is_running() && unit.main_pid().ok()? == pid.to_string()).then_some(unit)
    }

    fn of_cgroups(groups: &str) -> Option<Self> {
        let is_service = |name: &&str| name.ends_with(".service") && !name.starts_with("user@");
        let name = groups.rsplit(['/', '\n']).find(is_service)?.to_owned();
        Some(Self { name, manager: manager_of(groups) })
    }

    /// The line that a user types for a verb of `systemctl`.
    pub fn command(&self, verb: &str) -> String {
        format!("systemctl{} {verb} {}", self.manager.flag(), quote(&self.name))
    }

    /// The flag of `journalctl` that comes before its name.
    pub fn journal_flag(&self) -> &'static str {
        match self.manager {
            Manager::System => "-u",
            Manager::User => "--user-unit",
        }
    }

    /// The line that shows its log.
    pub fn journal(&self) -> String {
        format!("journalctl {} {}", self.journal_flag(), quote(&self.name))
    }

    pub fn stop(&self) -> anyhow::Result<()> {
        self.call(&["stop"]).map(drop)
    }

    /// Starts it anew and waits until `is_ready`.
    pub fn restart(&self, is_ready: &dyn Fn() -> bool) -> anyhow::Result<()> {
        self.stop()?;
        // systemd would wait for ever for a server without a quorum, or for an earlier release, which does not notify.
        self.call(&["start", "--no-block"])?;
        let (name, hint) = (&self.name, format!("see `{}`", self.journal()));
        let (what, mut pid) = (format!("the start of {name}; {hint}"), 0);
        wait::until(&what, LAUNCH_TIMEOUT, &mut || {
            let shown = self.call(&["show", "--property=MainPID,Job,SubState"])?;
            pid = launched(&shown).with_context(|| format!("{name} has ended; {hint}"))?;
            Ok(pid != 0)
        })?;
        wait::for_start(&what, pid, &mut || {
            ensure!(self.main_pid()? == pid.to_string(), "{name} has ended; {hint}");
            Ok(is_ready())
        })
    }

    fn main_pid(&self) -> anyhow::Result<String> {
        self.call(&["show", "--property=MainPID", "--value"])
    }

    fn call(&self, words: &[&str]) -> anyhow::Result<String> {
        self.manager.call(&[words, &["--", &self.name]].concat())
    }
}

fn cgroups(pid: u32) -> Option<String> {
    std::fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()
}

/// The manager of a process with this `/proc/PID/cgroup`. Its line alone counts: on cgroup v1, those of the
/// controllers name the user's manager for a login too.
fn manager_of(groups: &str) -> Manager {
    let is_systemds = |line: &&str| line.starts_with("0::") || line.contains(":name=systemd:");
    match groups.lines().filter(is_systemds).any(|line| line.contains("/user@")) {
        true => Manager::User,
        false => Manager::System,
    }
}

/// A note if the user's systemd runs `pid`, and will end it after the last logout.
pub fn logout_note_for(pid: u32) -> Option<String> {
    (manager_of(&cgroups(pid)?) == Manager::User).then(logout_note)?
}

/// A note if the user's systemd runs only while the user is logged in.
pub fn logout_note() -> Option<String> {
    // A static binary finds no account that comes from LDAP.
    let listed = User::from_uid(geteuid()).ok().flatten().map(|user| user.name);
    let name = listed.or_else(|| std::env::var("USER").ok())?;
    let note =
        "note: the cluster ends at your last logout; `loginctl enable-linger` keeps it running";
    (!Path::new(LINGER_DIRECTORY).join(name).exists()).then(|| note.to_owned())
}

/// The main process in the output of `systemctl show`: 0 while it is still to come, and `None` if it has ended.
fn launched(shown: &str) -> Option<u32> {
    let property =
        |name| shown.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
    let is_queued = !property("Job=").is_empty() && !property("SubState=").contains("auto-restart");
    property("MainPID=").parse().ok().filter(|pid| *pid != 0 || is_queued)
}

/// The file in which the service of a role finds its token. An agent removes it once it has joined.
pub fn installed_token(role: &str) -> std::path::PathBuf {
    format!("/etc/coracle/{role}.token").into()
}

#[cfg(test)]
mod tests {
    use super::{Manager, Unit};

    #[test]
    fn the_cgroup_of_a_process_names_its_service_and_the_manager() {
        let user = "/user.slice/user-7.slice/user@7.service";
        for (groups, expected) in [
            ("0::/system.slice/a.service".to_owned(), Some("systemctl stop a.service")),
            (format!("0::{user}/app.slice/a.service/b/c"), Some("systemctl --user stop a.service")),
            (
                format!("2:name=systemd:{user}/a.service\n1:pids:{user}"),
                Some("systemctl --user stop a.service"),
            ),
            (format!("0::{user}/app.slice/coracle-1.scope"), None),
        ] {
            let found = Unit::of_cgroups(&groups).map(|unit| unit.command("stop"));
            assert_eq!(found.as_deref(), expected, "{groups}");
        }
    }

    #[test]
    fn a_unit_that_an_earlier_release_has_stored_is_the_systems() {
        let unit: Unit = serde_json::from_str(r#"{"unit": "a.service"}"#).expect("a unit");
        assert_eq!(unit.manager, Manager::System);
    }

    #[test]
    fn a_service_without_a_process_has_ended_unless_its_start_is_queued() {
        for (shown, expected) in [
            ("MainPID=7\nSubState=start\nJob=12", Some(7)),
            ("MainPID=0\nSubState=dead\nJob=12", Some(0)),
            ("MainPID=0\nSubState=failed\nJob=", None),
            ("MainPID=0\nSubState=auto-restart\nJob=12", None),
        ] {
            assert_eq!(super::launched(shown), expected, "{shown}");
        }
    }
}
