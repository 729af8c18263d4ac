//! AppArmor profiles of containers. The default one is loaded when it is first asked for.

use std::io::{self, Write};
use std::process::Command;

use runtime_contract::AppArmorProfile;

const LOADED: &str = "/sys/kernel/security/apparmor/profiles";
const DEFAULT_NAME: &str = "coracle-default";
const DEFAULT: &str = include_str!("app_armor.profile");

/// Name of the profile in the kernel; `None` if the container is unconfined.
pub(crate) fn resolve(profile: &AppArmorProfile) -> Result<Option<&str>, String> {
    match profile {
        AppArmorProfile::Unconfined => Ok(None),
        AppArmorProfile::Localhost(name) if is_loaded(name)? => Ok(Some(name)),
        AppArmorProfile::Localhost(name) => {
            Err(format!("apparmor profile not found {name}: load it with apparmor_parser"))
        }
        AppArmorProfile::RuntimeDefault => {
            if !is_loaded(DEFAULT_NAME)? {
                load_default().map_err(|error| format!("apparmor_parser: {error}"))?;
            }
            Ok(Some(DEFAULT_NAME))
        }
    }
}

fn is_loaded(name: &str) -> Result<bool, String> {
    let list = std::fs::read_to_string(LOADED).map_err(|error| format!("{LOADED}: {error}"))?;
    Ok(list.lines().any(|line| line.rsplit_once(" (").is_some_and(|(known, _)| known == name)))
}

fn load_default() -> io::Result<()> {
    let (input, mut writer) = io::pipe()?;
    writer.write_all(DEFAULT.as_bytes())?; // Far less than a pipe holds.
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
