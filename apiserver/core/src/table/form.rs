//! Table responses to GET, LIST and WATCH. The resource's strategy computes the cells, so this is
//! the only read that may parse objects.

use std::sync::Arc;

use axum::body::Body;
use bytes::Bytes;
use resources::Status;
use resources::resource::Resource;
use serde_json::Value;

use crate::cache::{DamagedObject, Entry};
use crate::clock::SharedSources;
use crate::registry::Kind;
use crate::response::array_body;
use crate::table::{IncludeObject, Renderer};

/// Options of a Table request, and the clock for ages.
#[derive(Clone)]
pub struct Options {
    include: IncludeObject,
    sources: SharedSources,
}

impl Options {
    pub fn parse(include: Option<&str>, sources: SharedSources) -> Result<Self, Status> {
        let include = include
            .unwrap_or_default()
            .parse::<IncludeObject>()
            .map_err(|error| Status::bad_request(error.to_string()))?;
        Ok(Self { include, sources })
    }

    pub fn renderer<'a>(&self, row: &'a Resource, version: &'a str) -> Renderer<'a> {
        Renderer::new(row, self.include, version, self.sources.now().as_second())
    }
}

/// The table of a computed object, which has its own resourceVersion.
pub fn value(row: &Resource, object: &Value, version: &str, options: &Options) -> Bytes {
    let revision = object["metadata"]["resourceVersion"].as_str().unwrap_or_default();
    let (mut out, revision) = (Vec::new(), revision.parse().unwrap_or_default());
    options.renderer(row, version).one_into(&mut out, object, revision, true);
    out.into()
}

/// The table of a list, encoded while it is sent.
pub fn list_body(
    kind: &Arc<Kind>,
    metadata: &str,
    entries: Vec<Arc<Entry>>,
    version: &'static str,
    options: Options,
) -> Result<Body, DamagedObject> {
    let mut out = Vec::new();
    let renderer = options.renderer(&kind.row, version);
    renderer.begin_into(&mut out, metadata);
    if let Some(arrange) = kind.row.strategy.table_arrangement() {
        renderer.arranged_into(&mut out, kind, &entries, arrange)?;
        renderer.end_into(&mut out);
        return Ok(out.into());
    }
    let kind = kind.clone();
    array_body(out, entries, b"]}", move |out, entry| {
        options.renderer(&kind.row, version).cached_row_into(out, &kind, entry)
    })
}
