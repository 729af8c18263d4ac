//! Calls of `systemctl`.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};

use crate::{process, wait};

/// Time for the network and the mounts of a unit, for which systemd itself waits 120 and 90 seconds.
const LAUNCH_TIMEOUT: Duration = Duration::from_secs(300);

/// True if systemd manages this host, by the test of sd_booted(3).
pub fn is_running() -> bool {
    Path::new("/run/systemd/system").is_dir()
}

pub fn systemctl(words: &[&str]) -> anyhow::Result<String> {
    process::output(Command::new("systemctl").args(words))
}

fn main_pid(unit: &str) -> anyhow::Result<String> {
    systemctl(&["show", "--property=MainPID", "--value", "--", unit])
}

/// The system service whose main process is `pid`.
pub fn unit_of(pid: u32) -> Option<String> {
    let groups = std::fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?;
    let unit = groups.rsplit(['/', '\n']).find(|name| name.ends_with(".service"))?;
    (is_running() && main_pid(unit).ok()? == pid.to_string()).then(|| unit.to_owned())
}

/// Starts a service anew and waits until `is_ready`.
pub fn restart(unit: &str, is_ready: &dyn Fn() -> bool) -> anyhow::Result<()> {
    systemctl(&["stop", "--", unit])?;
    // systemd would wait for ever for a server without a quorum, or for an earlier release, which does not notify.
    systemctl(&["start", "--no-block", "--", unit])?;
    let hint = format!("see `journalctl -u {unit}`");
    let (what, mut pid) = (format!("the start of {unit}; {hint}"), 0);
    wait::until(&what, LAUNCH_TIMEOUT, &mut || {
        let shown = systemctl(&["show", "--property=MainPID,Job,SubState", "--", unit])?;
        pid = launched(&shown).with_context(|| format!("{unit} has ended; {hint}"))?;
        Ok(pid != 0)
    })?;
    wait::for_start(&what, pid, &mut || {
        ensure!(main_pid(unit)? == pid.to_string(), "{unit} has ended; {hint}");
        Ok(is_ready())
    })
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
