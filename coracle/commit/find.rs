//! Finds the commit of a source tree, for the build script. The tests are in `tests/commit.rs`.
//!
//! Git's files are read directly, because `cargo install --git` works on hosts without git. Only the tree's own
//! `.git` counts: a repository around an unpacked tree has unrelated commits.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// `git archive` writes the commit into this file, as `.gitattributes` tells it to.
pub const ARCHIVED: &str = "coracle/commit/archived.txt";

pub struct Commit {
    pub id: Option<String>,
    /// The paths that change with the commit. All exist, since cargo rebuilds on every call if one is missing.
    pub inputs: Vec<PathBuf>,
}

impl Commit {
    pub fn from_tree(root: &Path) -> Self {
        let archived = root.join(ARCHIVED);
        let mut inputs = vec![archived.clone()];
        let id =
            read(&archived).filter(|text| is_id(text)).or_else(|| checked_out(root, &mut inputs));
        inputs.retain(|path| path.exists());
        Self { id: id.filter(|text| is_id(text)), inputs }
    }
}

/// True for a SHA-1 or a SHA-256, whole or abbreviated.
pub fn is_id(text: &str) -> bool {
    (7..=64).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn checked_out(root: &Path, inputs: &mut Vec<PathBuf>) -> Option<String> {
    // In a worktree or a submodule, `.git` is a file that names the directory.
    let git_dir = match read(&root.join(".git")) {
        Some(link) => root.join(link.strip_prefix("gitdir: ")?),
        None => root.join(".git"),
    };
    let head = read(&git_dir.join("HEAD"))?;
    inputs.push(git_dir.join("HEAD"));
    let Some(branch) = head.strip_prefix("ref: ") else {
        return Some(head);
    };
    let common_dir = git_dir.join(read(&git_dir.join("commondir")).unwrap_or_default());
    if common_dir.join("reftable").exists() {
        inputs.extend([common_dir.join("reftable"), git_dir.join("reftable")]);
        return ask_git(&git_dir);
    }
    // A packed branch has no file until its next commit creates one, which changes the directory.
    let loose = common_dir.join(branch);
    inputs.extend(loose.ancestors().find(|path| path.exists()).map(Path::to_path_buf));
    read(&loose).or_else(|| {
        let packed = read(&common_dir.join("packed-refs"))?;
        let mut rows = packed.lines().filter_map(|line| line.split_once(' '));
        rows.find(|(_, name)| *name == branch).map(|(id, _)| id.to_owned())
    })
}

/// For a repository that keeps its references in git's binary format.
fn ask_git(git_dir: &Path) -> Option<String> {
    let mut git = Command::new("git");
    let output = git.arg("--git-dir").arg(git_dir).args(["rev-parse", "HEAD"]).output().ok()?;
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn read(path: &Path) -> Option<String> {
    fs::read_to_string(path).ok().map(|text| text.trim().to_owned())
}
