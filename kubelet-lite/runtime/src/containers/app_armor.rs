//! AppArmor profiles of containers. Each process loads the default one when it first needs it, and so replaces that of
//! another release.
//!
//! A container that names no profile gets the default one, as under containerd. An unconfined one would pick up the
//! host's profiles by path, so that the `/usr/sbin/mysqld` of an image ran under the rules of the host's MySQL.

use std::io::{self, Write};
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use runtime_contract::{AppArmorProfile, Mount};

use super::capability::Capabilities;

const LOADED: &str = "/sys/kernel/security/apparmor/profiles";
const DEFAULT_NAME: &str = "coracle-default";
const DEFAULT: &str = include_str!("app_armor.profile");
const ABI_FILE: &str = "/etc/apparmor.d/abi/3.0";
/// A failure may pass, as for want of memory. A lasting one must not cost each container a run of the parser.
const LOAD_RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// Name of the profile in the kernel; `None` if the container is unconfined.
pub(crate) fn resolve(profile: &AppArmorProfile) -> Result<Option<&str>, String> {
    match profile {
        AppArmorProfile::Unconfined => Ok(None),
        AppArmorProfile::Localhost(name) if is_loaded(name)? => Ok(Some(name)),
        AppArmorProfile::Localhost(name) => {
            Err(format!("apparmor profile not found {name}: load it with apparmor_parser"))
        }
        AppArmorProfile::RuntimeDefault => provide_default().map(|()| Some(DEFAULT_NAME)),
    }
}

/// Replaces a default profile that the kernel has, also for the containers that run under it. Blocking.
pub(crate) fn renew_default() {
    if is_loaded(DEFAULT_NAME) == Ok(true)
        && let Err(reason) = provide_default()
    {
        tracing::warn!(reason, "running containers keep the AppArmor profile that they have");
    }
}

/// The kernel lists only names, which do not tell whose rules a profile has.
fn provide_default() -> Result<(), String> {
    static IS_OURS: Mutex<bool> = Mutex::new(false);
    let mut is_ours = IS_OURS.lock().unwrap_or_else(PoisonError::into_inner);
    if !(is_loaded(DEFAULT_NAME)? && *is_ours) {
        load_default().map_err(|error| format!("apparmor_parser: {error}"))?;
        *is_ours = true;
    }
    Ok(())
}

/// The privileges that a pod's spec adds to a container's usual ones.
pub(crate) struct Grants<'a> {
    pub capabilities: &'a Capabilities,
    pub has_host_pids: bool,
    pub has_unmasked_proc: bool,
    pub mounts: &'a [Mount],
}

impl Grants<'_> {
    /// True if the default profile would take one of them away: it forbids mounts, the tracing of other processes,
    /// and writes to the kernel's files.
    fn exceed_default(&self) -> bool {
        let is_at_kernel_files = |mount: &Mount| {
            ["/proc", "/sys"].iter().any(|place| mount.container_path.starts_with(place))
        };
        self.capabilities.contains("SYS_ADMIN")
            || self.has_host_pids
            || self.has_unmasked_proc
            || self.mounts.iter().any(is_at_kernel_files)
    }
}

/// The profile of a container that names none. It never fails, because such a container has not asked for AppArmor.
pub(crate) fn implied(grants: &Grants<'_>) -> Option<&'static str> {
    static FAILED_AT: Mutex<Option<Instant>> = Mutex::new(None);
    // Most hosts without AppArmor, and most containers, lack the file.
    if grants.exceed_default() || !Path::new(LOADED).exists() {
        return None;
    }
    let mut failed_at = FAILED_AT.lock().unwrap_or_else(PoisonError::into_inner);
    if failed_at.is_none_or(|time| time.elapsed() >= LOAD_RETRY_INTERVAL)
        && let Err(reason) = provide_default()
    {
        *failed_at = Some(Instant::now());
        tracing::warn!(reason, "containers start without this release's default AppArmor profile");
    }
    // That of another release is better than none.
    is_loaded(DEFAULT_NAME).unwrap_or(false).then_some(DEFAULT_NAME)
}

fn is_loaded(name: &str) -> Result<bool, String> {
    let list = base::system_file::read(LOADED).map_err(|error| format!("{LOADED}: {error}"))?;
    Ok(list.lines().any(|line| line.rsplit_once(" (").is_some_and(|(known, _)| known == name)))
}

fn load_default() -> io::Result<()> {
    let (input, mut writer) = io::pipe()?;
    // Without an ABI, the parser drops the rules for sockets. The kernel's own may forbid what this profile does not name.
    let abi = if Path::new(ABI_FILE).exists() { "abi/3.0" } else { "kernel" };
    write!(writer, "abi <{abi}>,\n{DEFAULT}")?; // Far less than a pipe holds.
    drop(writer);
    let output = base::oom::unprotect(&mut Command::new("apparmor_parser"))
        .args(["--replace", "--skip-cache"])
        .stdin(input)
        .output()?;
    match output.status.success() {
        true => Ok(()),
        false => Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_takes_nothing_away_that_a_spec_grants() {
        for (capability, has_host_pids, target, exceeds) in [
            ("NET_ADMIN", false, "/system", false),
            ("SYS_ADMIN", false, "/data", true),
            ("CHOWN", true, "/data", true),
            ("CHOWN", false, "/sys/class/gpio", true),
        ] {
            let (capabilities, mounts) = (&[capability].into(), &[Mount::bind("/host", target)]);
            let grants = Grants { capabilities, has_host_pids, has_unmasked_proc: false, mounts };
            assert_eq!(grants.exceed_default(), exceeds, "{capability} {has_host_pids} {target}");
        }
    }
}
