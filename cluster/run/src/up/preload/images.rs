//! The import of the images of `--image`. All nodes of a process share one store.

use std::ffi::OsStr;
use std::path::Path;

use anyhow::Context;
use container_runtime::image::Store;
use local::data_dir::images_path;
use local::process;
use settings::cluster::Settings;
use settings::cluster::preload::Image;

/// Runs `coracle image import` for each. It has to come before this process enters a user namespace, in which
/// Docker and Podman would take the user for root.
pub fn load_images(options: &Settings, data_dir: &Path) -> anyhow::Result<()> {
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

pub fn import(source: &OsStr, data_dir: &Path) -> anyhow::Result<()> {
    let mut command = process::coracle(&std::env::current_exe()?, &["image", "import"]);
    let told = process::output(command.arg("--data-dir").arg(data_dir).arg("--").arg(source))?;
    told.lines().for_each(|line| tracing::info!("{line}"));
    Ok(())
}

fn is_stored(name: &str, data_dir: &Path) -> bool {
    matches!(Store::open(images_path(data_dir)).and_then(|store| store.find(name)), Ok(Some(_)))
}
