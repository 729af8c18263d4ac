//! The flags `--apply` and `--image`.

use std::path::{Path, PathBuf};

use container_runtime::image::Reference;
use kubelet_lite::RuntimeKind;
use local::exit::Usage;

use crate::manifests::Manifest;

#[derive(Clone, Debug, clap::Args)]
pub struct PreloadOptions {
    /// Apply a manifest, or all in a directory, at each start and before the cluster is ready; may be repeated
    #[arg(long, value_name = "FILE|DIR")]
    apply: Vec<PathBuf>,
    /// Load an image archive, or an image of Docker or Podman, on all nodes at each start; may be repeated
    #[arg(long, value_name = "ARCHIVE|NAME", value_parser = image)]
    pub image: Vec<Image>,
}

impl PreloadOptions {
    pub fn check(&self, runtime: RuntimeKind) -> Result<(), Usage> {
        if runtime == RuntimeKind::Cri && !self.image.is_empty() {
            return Err(Usage(
                "--image is for the built-in runtime; use `coracle image import --container-runtime-endpoint URL`"
                    .to_owned(),
            ));
        }
        Ok(())
    }

    /// The objects of all files, in the order in which they are applied.
    pub fn manifests(&self) -> Result<Vec<Manifest>, Usage> {
        crate::manifests::read(&self.apply)
            .map_err(|refusals| Usage(format!("--apply: {refusals}")))
    }
}

const ARCHIVE_ENDINGS: [&str; 4] = [".tar", ".tgz", ".tar.gz", ".tar.zst"];

#[derive(Clone, Debug)]
pub enum Image {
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

pub fn image(text: &str) -> Result<Image, String> {
    if !is_archive(text, Path::new(".")) {
        return Reference::parse(text)
            .map(|_| Image::Name(text.to_owned()))
            .map_err(|error| format!("it is no file, and no image's name: {error}"));
    }
    let path = std::fs::metadata(text).and_then(|_| std::path::absolute(text));
    path.map(Image::Archive).map_err(|error| error.to_string())
}
