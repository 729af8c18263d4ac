//! Finds the stock programs that tests run.

use std::path::PathBuf;
use std::process::Command;

/// The etcd release that the product is compared with.
const ETCD_RELEASE: &str = "3.6";

/// The path of the first of `names` that is installed.
///
/// `None` means that the test is to be skipped, which is allowed on a developer's machine only.
///
/// # Panics
/// If none is installed and `CI` is set.
pub fn find_tool(names: &[&str]) -> Option<PathBuf> {
    find_tool_that(names, |_| true)
}

/// As [`find_tool`], but only a program that `fits`, for example by its version.
///
/// # Panics
/// If there is none and `CI` is set.
pub fn find_tool_that(names: &[&str], fits: impl Fn(&PathBuf) -> bool) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let directories: Vec<PathBuf> = std::env::split_paths(&path).collect();
    let found = find_in(&directories, names, fits);
    if found.is_none() {
        let message = format!("{} is not installed: run .ci/tools", names.join(" or "));
        assert!(std::env::var_os("CI").is_none(), "{message}");
        eprintln!("SKIPPED: {message}");
    }
    found
}

/// The path of `etcd`, `etcdctl` or `etcdutl` of release 3.6, which may carry the release in its name.
///
/// # Panics
/// If there is none and `CI` is set.
pub fn find_etcd(program: &str) -> Option<PathBuf> {
    let names = [format!("{program}{ETCD_RELEASE}"), program.to_owned()];
    let version = if program == "etcd" { "--version" } else { "version" };
    find_tool_that(&names.each_ref().map(String::as_str), |path| {
        let output = Command::new(path).arg(version).output();
        let output = output.map(|output| output.stdout).unwrap_or_default();
        String::from_utf8_lossy(&output).contains(&format!("ersion: {ETCD_RELEASE}."))
    })
}

/// The path of a program without which no test of a group can run.
///
/// # Panics
/// If it is not installed.
pub fn require_tool(name: &str) -> PathBuf {
    find_tool(&[name]).unwrap_or_else(|| panic!("{name} is not installed: run .ci/tools"))
}

fn find_in(
    directories: &[PathBuf],
    names: &[&str],
    fits: impl Fn(&PathBuf) -> bool,
) -> Option<PathBuf> {
    let candidates = |name: &&str| {
        let name = (*name).to_owned();
        directories.iter().map(move |directory| directory.join(&name))
    };
    names.iter().flat_map(candidates).find(|path| path.is_file() && fits(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_name_in_any_directory_is_found_and_the_first_name_is_preferred() {
        let (first, second) =
            (tempfile::tempdir().expect("made"), tempfile::tempdir().expect("made"));
        let directories = [first.path().to_owned(), second.path().to_owned()];
        let names = ["new", "old"];
        assert_eq!(find_in(&directories, &names, |_| true), None);
        let old = first.path().join("old");
        std::fs::write(&old, "").expect("written");
        assert_eq!(find_in(&directories, &names, |_| true), Some(old));
        let new = second.path().join("new");
        std::fs::write(&new, "").expect("written");
        assert_eq!(find_in(&directories, &names, |_| true), Some(new));
    }
}
