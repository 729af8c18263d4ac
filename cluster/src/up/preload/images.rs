//! The import of the images of `--image`. All nodes of a process share one store.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use anyhow::Context;
use container_runtime::image::{Reference, Store};
use lifecycle::process;

use crate::data_dir::images_path;
use crate::up::Options;

const ARCHIVE_ENDINGS: [&str; 4] = [".tar", ".tgz", ".tar.gz", ".tar.zst"];

#[derive(Clone, Debug)]
pub(super) enum Image {
    Archive(PathBuf),
    /// An image of Docker or Podman.
    Name(String),
}

/// True if a value of `--image` is a path, which may begin in `directory`. A directory needs `./` before its
/// name, because images are often called like the directory of their sources.
pub fn is_archive(value: &str, directory: &Path) -> bool {
    value.starts_with(['/', '.', '~'])
        || ARCHIVE_ENDINGS.iter().any(|ending| value.ends_with(ending))
        || directory.join(value).is_file()
}

pub(super) fn image(text: &str) -> Result<Image, String> {
    if !is_archive(text, Path::new(".")) {
        return Reference::parse(text)
            .map(|_| Image::Name(text.to_owned()))
            .map_err(|error| format!("it is no file, and no image's name: {error}"));
    }
    let path = std::fs::metadata(text).and_then(|_| std::path::absolute(text));
    path.map(Image::Archive).map_err(|error| error.to_string())
}

/// Runs `coracle image import` for each. It has to come before this process enters a user namespace, in which
/// Docker and Podman would take the user for root.
pub fn load_images(options: &Options, data_dir: &Path) -> anyhow::Result<()> {
    let images = &options.preload.image;
    if options.is_simulated() && !images.is_empty() {
        tracing::warn!("--image has no effect: no node runs containers");
        return Ok(());
    }
    images.iter().try_for_each(|image| match image {
        Image::Archive(path) => import(path.as_os_str(), data_dir)
            .with_context(|| format!("--image {}", path.display())),
        Image::Name(name) => match import(OsStr::new(name), data_dir) {
            // After a reboot the engine may not run yet.
            Err(error) if is_stored(name, data_dir) => {
                tracing::warn!("--image {name} stays as it was loaded before: {error:#}");
                Ok(())
            }
            imported => imported.with_context(|| {
                format!("--image {name} (leave it out if pods can pull it from a registry)")
            }),
        },
    })
}

fn import(source: &OsStr, data_dir: &Path) -> anyhow::Result<()> {
    let mut command = process::coracle(&std::env::current_exe()?, &["image", "import"]);
    let told = process::output(command.arg("--data-dir").arg(data_dir).arg("--").arg(source))?;
    told.lines().for_each(|line| tracing::info!("{line}"));
    Ok(())
}

fn is_stored(name: &str, data_dir: &Path) -> bool {
    matches!(Store::open(images_path(data_dir)).and_then(|store| store.find(name)), Ok(Some(_)))
}
