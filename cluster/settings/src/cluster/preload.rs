//! The flags `--apply` and `--image`.

use std::path::{Path, PathBuf};

use container_runtime::image::Reference;
use kubelet_lite::RuntimeKind;
use local::exit::Usage;

use crate::kinds::Input;
use crate::kinds::is_archive;
use crate::manifests::Manifest;

#[derive(Clone, Debug, clap::Args)]
pub struct PreloadOptions {
    /// Apply a manifest, or all in a directory, at each start and before the cluster is ready; may be repeated
    #[arg(long, value_name = "FILE|DIR")]
    apply: Vec<Input>,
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
        crate::manifests::read(&Vec::from_iter(self.apply.iter().map(|path| path.to_path_buf())))
            .map_err(|refusals| Usage(format!("--apply: {refusals}")))
    }
}

#[derive(Clone, Debug)]
pub enum Image {
    Archive(PathBuf),
    /// An image of Docker or Podman.
    Name(String),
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
