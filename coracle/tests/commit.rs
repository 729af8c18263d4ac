//! The build script's search for the commit that `coracle version` names.

#[path = "../commit/find.rs"]
mod find;

use std::fs;

use self::find::{ARCHIVED, Commit};

const OURS: &str = "0123456789abcdef0123456789abcdef01234567";
const OTHER: &str = "ffffffffffffffffffffffffffffffffffffffff";
const ON_MAIN: &str = "ref: refs/heads/main";

/// Checks a tree with these files, which lies inside another repository.
#[track_caller]
fn check(files: &[(&str, &str)], id: Option<&str>, git_inputs: &[&str]) {
    let outer = tempfile::tempdir().expect("a directory");
    let root = outer.path().join("tree");
    for (name, text) in [(ARCHIVED, "$Format:%H$"), ("../.git/HEAD", OTHER)].iter().chain(files) {
        let path = root.join(name);
        fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
        fs::write(path, format!("{text}\n")).expect("a file");
    }
    let commit = Commit::from_tree(&root);
    assert_eq!(commit.id.as_deref(), id);
    let inputs: Vec<_> = [ARCHIVED].iter().chain(git_inputs).map(|name| root.join(name)).collect();
    assert_eq!(commit.inputs, inputs);
}

#[test]
fn a_clone_names_its_head_and_watches_it() {
    check(&[(".git/HEAD", OURS)], Some(OURS), &[".git/HEAD"]);
    let files = [(".git/HEAD", ON_MAIN), (".git/refs/heads/main", OURS)];
    check(&files, Some(OURS), &[".git/HEAD", ".git/refs/heads/main"]);
}

#[test]
fn a_packed_branch_is_watched_through_its_directory() {
    let packed = format!("# pack-refs\n{OTHER} refs/heads/a/main\n{OURS} refs/heads/main");
    let files = [
        (".git/HEAD", ON_MAIN),
        (".git/packed-refs", packed.as_str()),
        (".git/refs/heads/b", OTHER),
    ];
    check(&files, Some(OURS), &[".git/HEAD", ".git/refs/heads"]);
}

#[test]
fn a_worktree_names_its_own_head() {
    let files = [
        (".git", "gitdir: ../.git/worktrees/tree"),
        ("../.git/worktrees/tree/HEAD", ON_MAIN),
        ("../.git/worktrees/tree/commondir", "../.."),
        ("../.git/refs/heads/main", OURS),
    ];
    let inputs = ["../.git/worktrees/tree/HEAD", "../.git/worktrees/tree/../../refs/heads/main"];
    check(&files, Some(OURS), &inputs);
}

#[test]
fn an_archive_keeps_its_commit_in_a_packagers_repository() {
    check(&[(ARCHIVED, OURS), (".git/HEAD", OTHER)], Some(OURS), &[]);
}

#[test]
fn a_copy_has_no_commit_and_watches_nothing_that_is_missing() {
    check(&[], None, &[]);
    check(&[(".git", "gitdir: ../gone")], None, &[]);
    check(&[(".git/HEAD", "damaged")], None, &[".git/HEAD"]);
}
