//! Handlers of GET and LIST.

use std::sync::Arc;

use axum::body::Body;
use bytes::Bytes;
use http::Response;
use objects::object::{Spliced, splice_offset};
use resources::Status;
use serde_json::json;
use store_contract::KeyValue;

use super::list_options::{ListOptions, parse_version};
use super::list_response::{ItemForm, list_body, list_metadata};
use super::protobuf_list::protobuf_list;
use super::read::{Page, read_page};
use crate::cache::encoding::{metadata_into, object_into};
use crate::cache::{Entry, read_value};
use crate::call::Call;
use crate::filter::Filter;
use crate::negotiation::{Form, MediaType, not_encodable};
use crate::registry::conversion::Messages;
use crate::registry::{Kind, Written, unreadable};
use crate::response::{Reply, json_response, typed_response};
use crate::table;

/// GET of one object: from the store as of now, or with a resourceVersion from the cache.
pub async fn get(call: &Call, kind: &Kind) -> Reply {
    let (form, media_type) = call.accept().output(true)?;
    let registry = &call.state.registry;
    let (namespace, name) = (call.path.namespace.as_str(), call.path.name.as_str());
    let namespace = if kind.row.namespaced { namespace } else { "" };
    let version = call.query.get("resourceVersion").map(parse_version).transpose()?;
    let Some(revision) = version else {
        let kv = registry.stored(kind, namespace, name).await?;
        let is_copy = form == Form::Objects
            && media_type != MediaType::Protobuf
            && kind.row.custom.is_none()
            && kind.is_stored();
        if !is_copy && let Some(entry) = equivalent_entry(kind, &kv) {
            return cached_response(call, kind, &entry, form, media_type);
        }
        return object_response(call, kind, 200, (&read_value(&kv)?, kv.mod_revision), form).await;
    };
    registry.wait_for(revision).await?;
    let entry = kind.cache.get(&kind.suffix(namespace, name));
    kind.cache.check_not_retired()?;
    let entry = entry.ok_or_else(|| Status::not_found(kind.target(name)))?;
    cached_response(call, kind, &*registry.view_entry(kind, entry).await?, form, media_type)
}

/// The cached entry of a value that the store has just returned, if both give the same response.
fn equivalent_entry(kind: &Kind, kv: &KeyValue) -> Option<Arc<Entry>> {
    // As upstream, a read from the store asks the webhook.
    if kind.converter.is_some() {
        return None;
    }
    let entry = kind.cache.unchanged_entry(kv).filter(|entry| !entry.is_lost())?;
    // On its way through the storage version, the object may have lost fields that this version has.
    (kind.is_stored() || !entry.is_converted()).then_some(entry)
}

/// The response with a cached object, from the forms that its entry keeps.
fn cached_response(
    call: &Call,
    kind: &Kind,
    entry: &Entry,
    form: Form,
    media_type: MediaType,
) -> Reply {
    let protobuf = |meta_version: Option<&str>| -> Reply {
        let messages = Messages::new(kind, meta_version).map_err(not_encodable)?;
        Ok(typed_response(200, MediaType::Protobuf.name(), messages.object(kind, entry)?))
    };
    let revision = entry.mod_revision;
    let mut out = Vec::new();
    match form {
        Form::Objects if media_type == MediaType::Protobuf => return protobuf(None),
        Form::Metadata { version } if media_type == MediaType::Protobuf => {
            return protobuf(Some(version));
        }
        Form::Objects => object_into(&mut out, &Spliced::new(&kind.value(entry)?, revision)),
        Form::Metadata { version } => kind.metadata_into(&mut out, entry, version, revision)?,
        Form::Table { version } => {
            let renderer = table_options(call)?.renderer(&kind.row, version);
            renderer.cached_into(&mut out, kind, entry, revision, true)?;
        }
    }
    Ok(json_response(200, Bytes::from(out)))
}

/// The response with an object that was just read or written, in the accepted form.
pub async fn object_response(
    call: &Call,
    kind: &Kind,
    code: u16,
    (value, revision): (&Bytes, i64),
    form: Form,
) -> Reply {
    let value = &call.state.registry.view(kind, value).await?;
    if form == Form::Objects && splice_offset(value).is_some() {
        return Ok(plain(code, &Spliced::new(value, revision)));
    }
    // A value in another form has no position for the version; reading it returns the error.
    let entry =
        Entry::read(&kind.row, value, revision).map_err(|error| unreadable(&kind.row, error))?;
    entry_response(call, kind, code, &entry, form)
}

pub async fn written_response(call: &Call, kind: &Kind, written: &Written) -> Reply {
    let form = call.accept().form(true)?;
    let code = if written.created { 201 } else { 200 };
    if written.revision == 0 && form == Form::Objects {
        return Ok(json_response(code, call.state.registry.view(kind, &written.value).await?));
    }
    object_response(call, kind, code, (&written.value, written.revision), form).await
}

fn entry_response(call: &Call, kind: &Kind, code: u16, entry: &Entry, form: Form) -> Reply {
    let mut out = Vec::new();
    match form {
        Form::Objects => return Ok(plain(code, &entry.spliced()?)),
        Form::Metadata { version } => {
            metadata_into(&mut out, entry, version, entry.mod_revision)?;
        }
        Form::Table { version } => {
            let options = table_options(call)?;
            let renderer = options.renderer(&kind.row, version);
            renderer.one_into(
                &mut out,
                &entry.object()?.unwrap_or_else(|| json!({})),
                entry.mod_revision,
                true,
            );
        }
    }
    Ok(json_response(code, Bytes::from(out)))
}

fn plain(code: u16, spliced: &Spliced) -> Response<Body> {
    let mut out = Vec::new();
    object_into(&mut out, spliced);
    json_response(code, Bytes::from(out))
}

pub(super) fn table_options(call: &Call) -> Result<table::Options, Status> {
    let sources = call.state.registry.sources.clone();
    table::Options::parse(call.query.get("includeObject"), sources)
}

pub async fn list(call: &Call, kind: &Arc<Kind>) -> Reply {
    let output = call.accept().output(true)?;
    let filter = Filter::parse(kind, &call.path.namespace, &call.query)?;
    let options = ListOptions::parse(&call.query, filter.single().is_some())?;
    let page = read_page(&call.state.registry, kind, &filter, &options).await?;
    page_response(call, kind, page, output).await
}

/// Objects that no reader has had in this form are converted one at a time.
pub async fn page_response(
    call: &Call,
    kind: &Arc<Kind>,
    page: Page,
    (form, media_type): (Form, MediaType),
) -> Reply {
    let body = match form {
        Form::Objects if media_type == MediaType::Protobuf => {
            return protobuf_list(kind, page, ItemForm::Object).await;
        }
        Form::Metadata { version } if media_type == MediaType::Protobuf => {
            return protobuf_list(kind, page, ItemForm::Metadata { version }).await;
        }
        Form::Objects if kind.row.custom.is_some() => list_body(kind, page, ItemForm::Whole),
        Form::Objects => list_body(kind, page, ItemForm::Object),
        Form::Metadata { version } => list_body(kind, page, ItemForm::Metadata { version }),
        Form::Table { version } => table::list_body(
            kind,
            &list_metadata(&page),
            page.entries,
            version,
            table_options(call)?,
        ),
    };
    Ok(json_response(200, body?))
}
