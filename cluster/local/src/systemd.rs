//! Calls of `systemctl`.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};

use crate::{process, wait};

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
    systemctl(&["restart", "--", unit])?;
    let hint = format!("see `journalctl -u {unit}`");
    let pid: u32 =
        main_pid(unit)?.parse().with_context(|| format!("{unit} has no process; {hint}"))?;
    wait::for_start(&format!("the start of {unit}; {hint}"), pid, &mut || {
        ensure!(main_pid(unit)? != "0", "{unit} has ended; {hint}");
        Ok(is_ready())
    })
}

/// The file in which the service of a role finds its token. An agent removes it once it has joined.
pub fn installed_token(role: &str) -> std::path::PathBuf {
    format!("/etc/coracle/{role}.token").into()
}
