//! `coracle node cp`, which follows the rules of `docker cp`.
//!
//! The process enters the node's root, and keeps a directory of the machine as its working directory. Absolute paths
//! are then the node's, and relative ones the machine's.

use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use local::choice::LocalCluster;
use local::exit::Usage;
use local::files::{self, cannot};

const MAX_DEPTH: usize = 256;

/// `NODE:PATH`. A path on the machine that has a colon begins with `/` or `.`.
fn on_node(text: &str) -> Option<(&str, PathBuf)> {
    let (node, path) = text.split_once(':').filter(|_| !text.starts_with(['/', '.']))?;
    Some((node, Path::new("/").join(path)))
}

pub fn run(cluster: &LocalCluster, source: &str, destination: &str) -> anyhow::Result<()> {
    let (node, inner, outer, is_upload) = match (on_node(source), on_node(destination)) {
        (None, Some((node, inner))) => (node, inner, Path::new(source), true),
        (Some((node, inner)), None) => (node, inner, Path::new(destination), false),
        _ => bail!(Usage("exactly one of the two paths has to be NODE:PATH".to_owned())),
    };
    // Its links have to be followed while the machine's root is ours.
    let known = match outer.canonicalize() {
        Err(_) if !is_upload && outer.symlink_metadata().is_err() => outer.to_owned(),
        known => known.with_context(cannot("open", outer))?,
    };
    let directory = files::open(files::parent(&known))?;
    let outer = Path::new(known.file_name().unwrap_or(".".as_ref()));
    super::enter::enter(cluster, node)?;
    nix::unistd::fchdir(&directory)?;
    let (from, to) = if is_upload { (outer, &*inner) } else { (&*inner, outer) };
    let name = if is_upload { Path::new(source) } else { &inner }.file_name();
    let to = match name.filter(|_| to.is_dir() && !source.ends_with("/.")) {
        Some(name) => to.join(name),
        None => to.to_owned(),
    };
    ensure!(
        !destination.ends_with('/')
            || from.is_dir()
            || files::parent(&to).is_dir() && to.file_name() == name,
        "{destination} is no directory; create it first"
    );
    copy(from, &to, 0)
}

/// Links are copied and never followed, so that none of a node's leads a write to another place of the machine.
fn copy(from: &Path, to: &Path, depth: usize) -> anyhow::Result<()> {
    ensure!(
        depth < MAX_DEPTH,
        "{} has more than {MAX_DEPTH} levels of directories",
        from.display()
    );
    let entry = from.symlink_metadata().with_context(cannot("read", from))?;
    // A mount shows one file at two paths.
    let is_same = |other: fs::Metadata| (other.dev(), other.ino()) == (entry.dev(), entry.ino());
    ensure!(
        !to.symlink_metadata().is_ok_and(is_same),
        "{} would be copied onto itself",
        from.display()
    );
    if to.is_symlink() || entry.is_symlink() && to.is_file() {
        files::remove(to)?;
    }
    // Without set-user-ID: the copy has another owner.
    let mode = fs::Permissions::from_mode(entry.permissions().mode() & 0o777);
    if entry.is_symlink() {
        symlink(fs::read_link(from)?, to).with_context(cannot("create", to))
    } else if entry.is_dir() {
        let is_new = !to.is_dir();
        if is_new {
            fs::create_dir(to).with_context(cannot("create", to))?;
        }
        for child in fs::read_dir(from).with_context(cannot("read", from))? {
            let name = child?.file_name();
            copy(&from.join(&name), &to.join(&name), depth + 1)?;
        }
        if is_new {
            fs::set_permissions(to, mode).with_context(cannot("write", to))
        } else {
            Ok(())
        }
    } else if entry.is_file() {
        let mut source = files::open(from)?;
        let mut write = || {
            let mut file = File::create(to)?;
            file.set_permissions(mode.clone())?;
            std::io::copy(&mut source, &mut file)
        };
        write().map(drop).with_context(cannot("write", to))
    } else {
        let name = local::output::printable(&from.to_string_lossy());
        eprintln!("note: {name} is left out, because it is a socket, a pipe or a device");
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_link_leads_a_write_elsewhere_or_onto_its_source() -> anyhow::Result<()> {
        let scratch = tempfile::tempdir()?;
        let [from, to, other] = ["from", "to", "other"].map(|name| scratch.path().join(name));
        for directory in [&from.join("d"), &to, &other] {
            fs::create_dir_all(directory)?;
        }
        fs::write(from.join("d/file"), "text")?;
        fs::set_permissions(from.join("d/file"), fs::Permissions::from_mode(0o4755))?;
        symlink(&other, to.join("d"))?;
        copy(&from, &to, 0)?;
        assert_eq!(fs::read_dir(&other)?.count(), 0);
        assert_eq!(fs::metadata(to.join("d/file"))?.permissions().mode() & 0o7777, 0o755);
        fs::hard_link(from.join("d/file"), other.join("same"))?;
        assert!(copy(&from.join("d/file"), &other.join("same"), 0).is_err());
        assert_eq!(fs::read_to_string(from.join("d/file"))?, "text");
        Ok(())
    }

    #[test]
    fn a_path_of_the_machine_may_have_a_colon() {
        assert_eq!(on_node("worker:etc/hosts"), Some(("worker", "/etc/hosts".into())));
        assert_eq!([on_node("./a:b"), on_node("/a:b"), on_node("a")], [None, None, None]);
    }
}
