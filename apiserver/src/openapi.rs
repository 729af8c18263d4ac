//! OpenAPI endpoints: `/openapi/v3` with an index and one document per group and version, and
//! `/openapi/v2` with one document of everything, which kubectl needs up to 1.28.
//!
//! A document takes milliseconds and some hundred kilobytes to build, and many clients never need
//! it, so each is built at the first request and then kept. Its hash is known before: documents
//! depend only on this program's version and the rows.

use std::collections::{BTreeMap, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, OnceLock};

use apiserver_core::api_service::Remotes;
use apiserver_core::negotiation::Accept;
use base::order::CollectOrdered;
use bytes::Bytes;
use resources::Status;
use resources::resource::Resource;
use serde_json::json;

const JSON: &str = "application/json";

/// Media types of one version's documents. The protobuf form is asked for by either name and sent
/// with the first.
struct MediaTypes {
    protobuf: &'static str,
    protobuf_asked: &'static str,
}

const V2: MediaTypes = MediaTypes {
    protobuf: "application/com.github.proto-openapi.spec.v2.v1.0+protobuf",
    protobuf_asked: "application/com.github.proto-openapi.spec.v2@v1.0+protobuf",
};

const V3: MediaTypes = MediaTypes {
    protobuf: "application/com.github.proto-openapi.spec.v3.v1.0+protobuf",
    protobuf_asked: "application/com.github.proto-openapi.spec.v3@v1.0+protobuf",
};

impl MediaTypes {
    /// The media type to send.
    fn negotiate(&self, accept: Option<&str>) -> Result<&'static str, Status> {
        let names = [JSON, self.protobuf, self.protobuf_asked];
        match Accept::parse(accept).among(&names) {
            Some(JSON) => Ok(JSON),
            Some(_) => Ok(self.protobuf),
            None => Err(Status::not_acceptable(&names[..2])),
        }
    }
}

/// A document in both forms, each built when first asked for.
#[derive(Default)]
struct Forms {
    json: OnceLock<Bytes>,
    protobuf: OnceLock<Bytes>,
}

struct Document {
    group: String,
    version: String,
    rows: Vec<Arc<Resource>>,
    hash: String,
    forms: Forms,
}

/// A document to send.
pub struct Served<'a> {
    pub media_type: &'static str,
    pub bytes: Bytes,
    /// The same for both forms: clients keep them apart by the `Vary` header.
    pub hash: &'a str,
}

pub struct Documents {
    /// By path below `/openapi/v3/`: `api/v1`, `apis/apps/v1`.
    documents: HashMap<String, Document>,
    index: Bytes,
    rows: Vec<Arc<Resource>>,
    hash: String,
    v2: Forms,
    /// The v2 documents of aggregated APIs.
    foreign: Vec<Bytes>,
}

impl Documents {
    pub fn new(rows: &[Arc<Resource>], remotes: &Remotes) -> Self {
        let mut by_path: BTreeMap<String, Vec<Arc<Resource>>> = BTreeMap::new();
        for row in rows {
            let root = if row.group.is_empty() { "api" } else { "apis" };
            by_path.entry(format!("{root}/{}", row.api_version())).or_default().push(row.clone());
        }
        let documents: HashMap<String, Document> = by_path
            .into_iter()
            .map(|(path, rows)| {
                let hash = hash_of(&rows, &[]);
                let group = rows[0].group.to_string();
                let version = rows[0].version.to_string();
                (path, Document { group, version, rows, hash, forms: Forms::default() })
            })
            .collect();
        let mut paths: BTreeMap<String, serde_json::Value> = documents
            .iter()
            .map(|(path, document)| {
                let url = format!("/openapi/v3/{path}?hash={}", document.hash);
                (path.clone(), json!({ "serverRelativeURL": url }))
            })
            .collect_map();
        let mut foreign = Vec::new();
        for remote in remotes.values() {
            let Some(offer) = &remote.offer else { continue };
            foreign.extend(offer.openapi_v2.clone());
            if let Some(url) = &offer.openapi_v3 {
                paths.insert(remote.path(), json!({ "serverRelativeURL": url }));
            }
        }
        let index = Bytes::from(json!({ "paths": paths }).to_string());
        Self {
            documents,
            index,
            hash: hash_of(rows, &foreign),
            foreign,
            rows: rows.to_vec(),
            v2: Forms::default(),
        }
    }

    /// The v2 document in the accepted media type.
    pub fn v2(&self, accept: Option<&str>) -> Result<Served<'_>, Status> {
        let media_type = V2.negotiate(accept)?;
        let rows = || self.rows.iter().map(AsRef::as_ref).collect::<Vec<&Resource>>();
        let bytes = match media_type {
            JSON => self
                .v2
                .json
                .get_or_init(|| resources::openapi::v2_document(&rows(), &self.foreign).into()),
            _ => self.v2.protobuf.get_or_init(|| {
                resources::openapi::v2_document_protobuf(&rows(), &self.foreign).into()
            }),
        };
        Ok(Served { media_type, bytes: bytes.clone(), hash: &self.hash })
    }

    pub fn index(&self) -> Bytes {
        self.index.clone()
    }

    /// The v3 document of a group and version in the accepted media type; `None` if there is none.
    pub fn v3(&self, path: &str, accept: Option<&str>) -> Option<Result<Served<'_>, Status>> {
        let Document { group, version, rows, hash, forms } = self.documents.get(path)?;
        let media_type = match V3.negotiate(accept) {
            Ok(media_type) => media_type,
            Err(status) => return Some(Err(status)),
        };
        let rows = || rows.iter().map(AsRef::as_ref).collect::<Vec<&Resource>>();
        let bytes = match media_type {
            JSON => forms
                .json
                .get_or_init(|| resources::openapi::v3_document(group, version, &rows()).into()),
            _ => forms.protobuf.get_or_init(|| {
                resources::openapi::v3_document_protobuf(group, version, &rows()).into()
            }),
        };
        Some(Ok(Served { media_type, bytes: bytes.clone(), hash }))
    }
}

fn hash_of(rows: &[Arc<Resource>], foreign: &[Bytes]) -> String {
    let mut hasher = DefaultHasher::new();
    (kubernetes::Minor::current().git_version(), env!("CARGO_PKG_VERSION"), foreign)
        .hash(&mut hasher);
    for row in rows {
        (&row.kind, &row.plural, row.namespaced, row.subresources.len()).hash(&mut hasher);
        row.custom.as_ref().map(|custom| custom.definition.digest).hash(&mut hasher);
    }
    format!("{:016X}", hasher.finish())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_media_type_follows_the_accept_header() {
        let documents = Documents::new(&resources::resource::builtin(), &Remotes::new());
        let v2 = |accept| documents.v2(accept).map(|served| (served.media_type, served.bytes[0]));
        let v3 = |accept| {
            let served = documents.v3("apis/apps/v1", accept).expect("served");
            served.map(|served| (served.media_type, served.bytes[0]))
        };
        for header in [None, Some("*/*"), Some("application/json"), Some("application/json, */*")] {
            assert_eq!((v2(header), v3(header)), (Ok((JSON, b'{')), Ok((JSON, b'{'))));
        }
        // A protobuf document begins with field 1: the version of OpenAPI.
        assert_eq!(v2(Some(V2.protobuf_asked)), Ok((V2.protobuf, 0x0a)));
        assert_eq!(v3(Some(V3.protobuf_asked)), Ok((V3.protobuf, 0x0a)));
        let preferred = format!("application/json;q=0.5, {}", V3.protobuf);
        assert_eq!(v3(Some(&preferred)), Ok((V3.protobuf, 0x0a)));
        assert_eq!(v2(Some("application/yaml")).map_err(|status| status.code), Err(406));
        assert!(documents.v3("apis/none/v1", None).is_none());
    }
}
