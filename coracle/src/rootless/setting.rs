//! Settings of the kernel by which distributions forbid user namespaces.

use std::fs;
use std::path::Path;

/// File below `/proc/sys`, the value that forbids, and the argument of `sysctl` that allows.
const FORBIDDING: [(&str, &str, &str); 3] = [
    ("kernel/unprivileged_userns_clone", "0", "kernel.unprivileged_userns_clone=1"),
    (
        "kernel/apparmor_restrict_unprivileged_userns",
        "1",
        "kernel.apparmor_restrict_unprivileged_userns=0",
    ),
    ("user/max_user_namespaces", "0", "user.max_user_namespaces=10000"),
];

/// Command that allows user namespaces on this host, if a setting forbids them.
pub fn way_out() -> Option<String> {
    allowing(Path::new("/proc/sys"))
}

fn allowing(settings: &Path) -> Option<String> {
    let forbids = |file: &str, value: &str| {
        fs::read_to_string(settings.join(file)).is_ok_and(|found| found.trim() == value)
    };
    let mut found = FORBIDDING.iter().filter(|(file, value, _)| forbids(file, value));
    found.next().map(|(_, _, argument)| format!("sudo sysctl -w {argument}"))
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
        assert_eq!(allowing(settings.path()), None);
        set("user/max_user_namespaces", "96356\n");
        set("kernel/apparmor_restrict_unprivileged_userns", "0\n");
        assert_eq!(allowing(settings.path()), None);
        set("kernel/apparmor_restrict_unprivileged_userns", "1\n");
        let command = "sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0";
        assert_eq!(allowing(settings.path()).as_deref(), Some(command));
    }
}
