//! Prerequisites of tests: programs, root, namespaces.
//!
//! A test that lacks something panics with `cannot run: needs …`. `tests/run` reports it as skipped, or as failed if
//! `CI` is set. An early return would count as a pass.
//!
//! Such a test also has `#[ignore = "needs …"]`, unless its whole program is left to `tests/run --all`. The quick tests
//! check that, by denying every prerequisite.

use std::fmt::Display;
use std::path::PathBuf;
use std::process::Command;

use nix::errno::Errno;
use nix::sched::CloneFlags;
use nix::unistd::geteuid;

use crate::{as_nobody, run};

/// The etcd release that the product is compared with.
const ETCD_RELEASE: &str = "3.6";
/// The usual directories of the CNI plugins.
const CNI_DIRECTORIES: &str = "/usr/lib/cni:/usr/libexec/cni:/opt/cni/bin";

/// Ends the test as one that this machine cannot run.
pub fn cannot_run(need: impl Display) -> ! {
    panic!("cannot run: needs {need}")
}

/// Denies a prerequisite to the quick tests, whatever this machine has.
fn refuse_if_bare(need: &str) {
    if std::env::var_os("CORACLE_BARE_HOST").is_some() {
        cannot_run(format!("{need}, so it has to have #[ignore = \"needs {need}\"]"));
    }
}

pub fn require_root() {
    refuse_if_bare("root");
    if !geteuid().is_root() {
        cannot_run("root");
    }
}

/// Moves this thread into new namespaces, which even root may not do in an unprivileged container.
pub fn unshare(namespaces: CloneFlags) {
    require_root();
    match nix::sched::unshare(namespaces) {
        Err(Errno::EPERM) => cannot_run("the capability CAP_SYS_ADMIN"),
        result => result.expect("new namespaces"),
    }
}

/// Requires that the kernel lets ordinary users create the namespaces of containers.
pub fn require_user_namespaces() {
    refuse_if_bare("user namespaces");
    let mut attempt =
        if geteuid().is_root() { as_nobody("unshare") } else { Command::new("unshare") };
    attempt.args(["--user", "--map-root-user", "--mount", "--net", "--pid", "--fork"]);
    let answer = run(attempt.args(["mount", "-t", "proc", "proc", "/proc"]), "");
    if !answer.succeeded() {
        cannot_run(format!("user namespaces ({})", answer.stderr.trim()));
    }
}

/// The caller's `PATH`, for commands whose environment is cleared.
pub fn search_path() -> String {
    std::env::var("PATH").unwrap_or_default()
}

/// The path of a program on `PATH`.
pub fn require_tool(name: &str) -> PathBuf {
    refuse_if_bare(name);
    find_in(&split(&search_path()), &[name], |_| true)
        .unwrap_or_else(|| cannot_run(format!("the program {name}")))
}

/// The path of `etcd`, `etcdctl` or `etcdutl` of release 3.6, which may carry the release in its name.
pub fn require_etcd(program: &str) -> PathBuf {
    refuse_if_bare(program);
    let versioned = format!("{program}{ETCD_RELEASE}");
    let version = if program == "etcd" { "--version" } else { "version" };
    let found = find_in(&split(&search_path()), &[versioned.as_str(), program], |path| {
        let output = Command::new(path).arg(version).output();
        let output = output.map(|output| output.stdout).unwrap_or_default();
        String::from_utf8_lossy(&output).contains(&format!("ersion: {ETCD_RELEASE}."))
    });
    found.unwrap_or_else(|| cannot_run(format!("the program {program} {ETCD_RELEASE}")))
}

/// The directory of the upstream CNI plugins: one of `$CNI_PATH` if that is set.
pub fn require_cni_plugins() -> PathBuf {
    refuse_if_bare("the CNI plugins");
    let path = std::env::var("CNI_PATH").unwrap_or_else(|_| CNI_DIRECTORIES.to_owned());
    let found = split(&path).into_iter().find(|directory| directory.join("bridge").is_file());
    found.unwrap_or_else(|| cannot_run("the CNI plugins"))
}

fn split(path: &str) -> Vec<PathBuf> {
    std::env::split_paths(path).collect()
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
