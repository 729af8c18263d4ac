//! The flags `--apply` and `--image`.

use std::path::PathBuf;

use kubelet_lite::RuntimeKind;

use super::images::{Image, image};
use crate::exit::Usage;
use crate::manifests::{self, Manifest};

#[derive(Clone, Debug, clap::Args)]
pub struct PreloadOptions {
    /// Apply a manifest, or all in a directory, at each start and before the cluster is ready; may be repeated
    #[arg(long, value_name = "FILE|DIR")]
    apply: Vec<PathBuf>,
    /// Load an image archive, or an image of Docker or Podman, on all nodes at each start; may be repeated
    #[arg(long, value_name = "ARCHIVE|NAME", value_parser = image)]
    pub(super) image: Vec<Image>,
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
        manifests::read(&self.apply).map_err(|refusals| Usage(format!("--apply: {refusals}")))
    }
}
