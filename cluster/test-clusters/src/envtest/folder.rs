//! The folder of links that a suite starts its programs from.
//!
//! Its name is a hash of the links' targets. So a folder in use never changes: another binary, or the same one at
//! another place, gets a folder of its own.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use anyhow::Context;
use aws_lc_rs::digest;
use data_encoding::HEXLOWER;

/// Tells the programs that they belong to a suite.
const MARKER: &str = ".coracle-envtest";

/// Makes the folder, and prints its path.
pub fn run() -> anyhow::Result<()> {
    // envtest would hide the server's refusal of a wrong value.
    super::suite::chosen_level()?;
    let program = std::env::current_exe().and_then(fs::canonicalize);
    let program = program.context("cannot find this program's own file")?;
    let mut links = vec![("etcd", program.clone()), ("kube-apiserver", program)];
    links.extend(kubectl().map(|kubectl| ("kubectl", kubectl)));
    let folder = cache()?.join("coracle/envtest").join(name_of(&links));
    [folder.clone(), folder.join("k8s").join(release())]
        .iter()
        .try_for_each(|directory| fill(directory, &links))
        .with_context(|| {
            format!("cannot create {}; choose another place with $XDG_CACHE_HOME", folder.display())
        })?;
    let line = [folder.as_os_str().as_encoded_bytes(), b"\n"].concat();
    io::stdout().write_all(&line).context("cannot print the folder")
}

/// True if this process was started by a path into such a folder.
pub fn is_origin() -> bool {
    let called = std::env::args_os().next().map(PathBuf::from).unwrap_or_default();
    // A bare name was found on PATH, and says nothing about the working directory.
    called.components().count() > 1 && called.with_file_name(MARKER).exists()
}

fn cache() -> anyhow::Result<PathBuf> {
    let absolute = |name| std::env::var_os(name).map(PathBuf::from).filter(|it| it.is_absolute());
    let cache = absolute("XDG_CACHE_HOME").or_else(|| Some(absolute("HOME")?.join(".cache")));
    cache.context("neither XDG_CACHE_HOME nor HOME is an absolute path; set one of them")
}

fn kubectl() -> Option<PathBuf> {
    let is_program = |file: &PathBuf| {
        let is_executable =
            |data: fs::Metadata| data.is_file() && data.permissions().mode() & 0o111 != 0;
        file.is_absolute() && fs::metadata(file).is_ok_and(is_executable)
    };
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|directory| directory.join("kubectl")).find(is_program)
}

fn name_of(links: &[(&str, PathBuf)]) -> String {
    let targets: Vec<&[u8]> =
        links.iter().map(|(_, target)| target.as_os_str().as_encoded_bytes()).collect();
    HEXLOWER.encode(&digest::digest(&digest::SHA256, &targets.join(&0_u8)).as_ref()[..8])
}

/// The name under which fabric8's kube-api-test looks for the programs, as in `1.37.0-linux-amd64`.
fn release() -> String {
    let version = base::version::GIT_VERSION.trim_start_matches('v');
    let version = version.split('+').next().unwrap_or(version);
    let fields = base::version::fields();
    let platform = fields.iter().find(|(name, ..)| *name == "platform").map(|(.., value)| value);
    let platform = platform.expect("a field of every version");
    format!("{version}-{}", platform.replace('/', "-").replace("macos", "darwin"))
}

/// Any number of processes may do this at once. The directory is private, since kube-api-test puts keys there.
fn fill(directory: &Path, links: &[(&str, PathBuf)]) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    if !directory.join(MARKER).exists() {
        File::create(directory.join(MARKER))?;
    }
    for (name, target) in links {
        let link = directory.join(name);
        if !fs::read_link(&link).is_ok_and(|present| present == *target) {
            let made = tempfile::Builder::new().make_in(directory, |path| symlink(target, path))?;
            made.persist(link).map_err(|failure| failure.error)?;
        }
    }
    Ok(())
}
