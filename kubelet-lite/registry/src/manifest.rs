//! Manifests and indexes, as far as the registry reads them: their type, and what they refer to.

use container_runtime::image::{INDEX_TYPES, MANIFEST_TYPES};
use serde::Deserialize;

use crate::error::Error;
use crate::names::Digest;

/// The types of an image's configuration.
const CONFIG_TYPES: [&str; 2] =
    ["application/vnd.oci.image.config.v1+json", "application/vnd.docker.container.image.v1+json"];

pub struct Manifest {
    pub media_type: &'static str,
    /// As they were pushed: the digest is theirs.
    pub bytes: Vec<u8>,
    /// The configuration and the layers, with their sizes.
    pub blobs: Vec<(Digest, u64)>,
    /// The manifests that an index lists.
    pub children: Vec<Digest>,
    /// True for what is no image, such as a Helm chart.
    pub is_artifact: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Document {
    schema_version: u32,
    media_type: Option<String>,
    config: Option<Descriptor>,
    layers: Option<Vec<Descriptor>>,
    manifests: Option<Vec<Descriptor>>,
}

#[derive(Deserialize)]
struct Descriptor {
    #[serde(rename = "mediaType")]
    media_type: Option<String>,
    digest: String,
    size: u64,
    /// Other places of a layer that is not pushed.
    urls: Option<Vec<String>>,
}

impl Manifest {
    /// `content_type` counts for a document that does not tell its type.
    pub fn parse(content_type: &str, bytes: Vec<u8>) -> Result<Self, Error> {
        let document: Document =
            serde_json::from_slice(&bytes).map_err(|error| Error::Manifest(error.to_string()))?;
        if document.schema_version != 2 {
            return Err(Error::Manifest("schemaVersion has to be 2".to_owned()));
        }
        let sent = content_type.split(';').next().unwrap_or_default().trim();
        let told = document.media_type.as_deref().filter(|told| !told.is_empty()).unwrap_or(sent);
        let known = MANIFEST_TYPES.into_iter().chain(INDEX_TYPES).find(|known| *known == told);
        let media_type = known.ok_or_else(|| {
            Error::Manifest(format!(
                "{told:?} is not the media type of an OCI or Docker manifest or index"
            ))
        })?;
        let config_type = document.config.as_ref().and_then(|config| config.media_type.as_deref());
        let is_artifact = config_type.is_some_and(|told| !CONFIG_TYPES.contains(&told));
        let (mut blobs, mut children) = (Vec::new(), Vec::new());
        if INDEX_TYPES.contains(&media_type) {
            for child in document.manifests.unwrap_or_default() {
                children.push(Digest::parse(&child.digest)?);
            }
        } else {
            let config =
                document.config.ok_or_else(|| Error::Manifest("it has no config".to_owned()))?;
            let layers = document.layers.unwrap_or_default().into_iter();
            let pushed = layers.filter(|layer| layer.urls.as_ref().is_none_or(Vec::is_empty));
            for blob in pushed.chain([config]) {
                blobs.push((Digest::parse(&blob.digest)?, blob.size));
            }
        }
        Ok(Self { media_type, bytes, blobs, children, is_artifact })
    }
}
