//! Settings of the kernel by which distributions forbid user namespaces.

use std::fs;
use std::path::Path;

/// File below `/proc/sys`, the value that forbids, and the argument of `sysctl` that allows.
const FORBIDDING: [(&str, &str, &str); 3] = [
    ("kernel/unprivileged_userns_clone", "0", "kernel.unprivileged_userns_clone=1"),
    ("user/max_user_namespaces", "0", "user.max_user_namespaces=10000"),
    (APP_ARMOR, "1", "kernel.apparmor_restrict_unprivileged_userns=0"),
];
const APP_ARMOR: &str = "kernel/apparmor_restrict_unprivileged_userns";
/// The packages have a profile of their own, for `/usr/bin/coracle`.
const PROFILE_FILE: &str = "/etc/apparmor.d/coracle-local";

/// Command that allows user namespaces on this host, if a setting forbids them.
pub fn way_out() -> Option<String> {
    allowing(Path::new("/proc/sys"), &std::env::current_exe().unwrap_or_default())
}

fn allowing(settings: &Path, program: &Path) -> Option<String> {
    let forbids = |file: &str, value: &str| {
        fs::read_to_string(settings.join(file)).is_ok_and(|found| found.trim() == value)
    };
    let (file, _, argument) = FORBIDDING.iter().find(|(file, value, _)| forbids(file, value))?;
    let for_program = (*file == APP_ARMOR).then(|| allowing_program(program)).flatten();
    Some(for_program.unwrap_or_else(|| format!("sudo sysctl -w {argument}")))
}

/// Command that allows them to one program, also after a reboot. `None` for a path that would need quoting.
fn allowing_program(program: &Path) -> Option<String> {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "/._-".contains(letter);
    let path =
        program.to_str().filter(|path| path.starts_with('/') && path.chars().all(is_plain))?;
    let profile =
        format!("abi <abi/4.0>, profile coracle-local {path} flags=(unconfined) {{ userns, }}");
    Some(format!(
        "echo '{profile}' | sudo tee {PROFILE_FILE} && sudo apparmor_parser -r {PROFILE_FILE}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_setting_that_forbids_is_named() {
        let settings = tempfile::tempdir().expect("a temporary directory");
        let set = |name: &str, value: &str| {
            let file = settings.path().join(name);
            fs::create_dir_all(file.parent().expect("below")).expect("made");
            fs::write(file, value).expect("written");
        };
        let command = |program: &str| allowing(settings.path(), Path::new(program));
        assert_eq!(command("/bin/coracle"), None);
        set("user/max_user_namespaces", "96356\n");
        set(APP_ARMOR, "0\n");
        assert_eq!(command("/bin/coracle"), None);
        set(APP_ARMOR, "1\n");
        let profile = command("/bin/coracle").expect("forbidden");
        assert!(profile.contains(" /bin/coracle flags=(unconfined) { userns, }' | sudo tee "));
        let for_all = "sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0";
        assert_eq!(command("/it's/coracle").as_deref(), Some(for_all));
        set("user/max_user_namespaces", "0\n");
        let raise = "sudo sysctl -w user.max_user_namespaces=10000";
        assert_eq!(command("/bin/coracle").as_deref(), Some(raise));
    }
}
