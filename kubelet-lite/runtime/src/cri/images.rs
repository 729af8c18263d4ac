//! The image service.

use std::path::PathBuf;
use std::time::Duration;

use super::connection::{Cri, TIMEOUT, found};
use super::messages as m;
use crate::containers::failed;
use crate::image::{HELLO_REFERENCE, Reference};
use runtime_contract::grpc::Status;
use runtime_contract::{Error, Image, PullAuth};

/// Enough for the largest images. The runtime gives a stalled pull up sooner.
const PULL_TIMEOUT: Duration = Duration::from_secs(6 * 3600);

impl Cri {
    pub(super) async fn find_image(&self, name: &str) -> Result<Option<Image>, Error> {
        reference(name)?;
        // The answer's one image has the number of the list's items.
        Ok(self.ask_images("ImageStatus", &request(name, None)).await?.pop())
    }

    pub(super) async fn present_image(&self, name: &str) -> Result<Image, Error> {
        self.find_image(name).await?.ok_or_else(|| Error::ImageNotFound { image: name.to_owned() })
    }

    pub(super) async fn ask_images(
        &self,
        name: &str,
        request: &impl prost::Message,
    ) -> Result<Vec<Image>, Error> {
        let answer = found(self.images.unary::<m::Images>(&method(name), request, TIMEOUT).await);
        let images = answer.map_err(failed("image service"))?.unwrap_or_default();
        Ok(images.items.into_iter().map(describe).collect())
    }

    pub(super) async fn pull(&self, name: &str, auth: Option<PullAuth>) -> Result<Image, Error> {
        let image = name.to_owned();
        if reference(name)?.to_string() == HELLO_REFERENCE {
            // Whatever a registry has under this name is not ours.
            let reason = "it is in no registry: write it out with `coracle image export` and \
                          import it into the runtime"
                .to_owned();
            return self.find_image(name).await?.ok_or(Error::ImagePull { image, reason });
        }
        match self
            .images
            .unary::<String>(&method("PullImage"), &request(name, auth), PULL_TIMEOUT)
            .await
        {
            Ok(id) => {
                let pulled = self.ask_images("ImageStatus", &request(&id, None)).await?.pop();
                pulled.ok_or(Error::ImageNotFound { image })
            }
            // CRI does not tell a refusal from other failures, so further credentials are tried.
            Err(status) => Err(Error::ImageAccess { image, reason: status.to_string() }),
        }
    }

    pub(super) async fn image_filesystem(&self) -> Result<Option<PathBuf>, Status> {
        let all: m::Filesystems = self.images.unary(&method("ImageFsInfo"), &(), TIMEOUT).await?;
        Ok(all.images.into_iter().find_map(|one| one.mountpoint).map(PathBuf::from))
    }
}

pub(super) fn request(name: &str, auth: Option<PullAuth>) -> m::ImageRequest {
    m::ImageRequest {
        image: m::ImageSpec { image: name.to_owned(), user_specified_image: name.to_owned() },
        auth: auth.map(|PullAuth { username, password }| m::Auth { username, password }),
    }
}

fn method(name: &str) -> String {
    format!("/runtime.v1.ImageService/{name}")
}

fn reference(name: &str) -> Result<Reference, Error> {
    Reference::parse(name).map_err(|error| Error::InvalidImageName {
        image: name.to_owned(),
        reason: error.to_string(),
    })
}

fn describe(image: m::Image) -> Image {
    let m::Image { id, tags, digests, size: size_bytes, uid, username, pinned } = image;
    let username = Some(username).filter(|name| !name.is_empty());
    Image { id, tags, digests, size_bytes, uid, username, pinned }
}
