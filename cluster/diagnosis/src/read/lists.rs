//! Lists of the API, read in pages.

use jiff::Timestamp;
use serde_json::Value;

use super::{Error, JSON, METADATA_LIST, Source, evidence, json};
use crate::fields::{encode, text};
use crate::{Kind, State};

const PAGE: usize = 500;
/// Upstream's limit of 150,000 pods, and as many again that have finished.
const MAX_PAGES: usize = 600;
/// The events that rules read. Most others tell of pods that start as they should.
const DIAGNOSED_EVENTS: [(&str, &str); 3] =
    [("type", "Warning"), ("reason", "Killing"), ("reason", "CertificateIssued")];

/// True for an event that no rule reads.
pub fn is_routine(event: &Value) -> bool {
    !DIAGNOSED_EVENTS.into_iter().any(|(field, value)| event[field] == value)
}

fn queries(kind: Kind) -> Vec<String> {
    if kind != Kind::Event {
        return vec![String::new()];
    }
    DIAGNOSED_EVENTS
        .iter()
        .map(|(field, value)| format!("?fieldSelector={field}%3D{value}"))
        .collect()
}

/// Reads the objects and the evidence of one namespace, or of all.
pub fn state(source: &dyn Source, namespace: Option<&str>, now: Timestamp) -> Result<State, Error> {
    let mut state = objects(source, namespace, &mut |_| ())?;
    state.infrastructure = super::infrastructure(source);
    state.evidence = evidence(source, &state, now);
    Ok(state)
}

/// Lists all kinds, and marks those that are refused as unread. Fails if the server does not answer, or does not know
/// the user. `filter` sees each object before it is kept.
pub fn objects(
    source: &dyn Source,
    namespace: Option<&str>,
    filter: &mut dyn FnMut(&mut Value),
) -> Result<State, Error> {
    let mut state = State::default();
    state.namespace = namespace.map(str::to_owned);
    for &kind in Kind::ALL {
        let accept = if kind.is_metadata_only() { METADATA_LIST } else { JSON };
        state.replace(kind, Vec::new());
        let listed = queries(kind).iter().try_for_each(|query| {
            each(source, &format!("{}{query}", kind.path(namespace)), accept, &mut |mut object| {
                filter(&mut object);
                state.insert(kind, object);
                true
            })
        });
        let Err(error) = listed else { continue };
        match error.code() {
            // The server does not define the kind.
            Some(404) if kind.api_version() != "v1" => {}
            None | Some(401 | 404 | 503 | 504) => return Err(error),
            Some(_) => state.mark_unread(kind, &error.why()),
        }
    }
    Ok(state)
}

/// Calls `visit` for each object until it returns false. `path` may have a query.
pub fn each(
    source: &dyn Source,
    path: &str,
    accept: &str,
    visit: &mut dyn FnMut(Value) -> bool,
) -> Result<(), Error> {
    let first = format!("{path}{}limit={PAGE}", if path.contains('?') { '&' } else { '?' });
    let mut next = first.clone();
    for _ in 0..MAX_PAGES {
        let mut page = json(source, &next, accept)?;
        let items = page.get_mut("items").and_then(Value::as_array_mut).map(std::mem::take);
        let goes_on = items.into_iter().flatten().all(&mut *visit);
        let token = text(&page, "/metadata/continue");
        if !goes_on || token.is_empty() {
            return Ok(());
        }
        next = format!("{first}&continue={}", encode(token));
    }
    Err(Error::Refused {
        code: 413,
        message: format!("there are more than {} of them", PAGE * MAX_PAGES),
    })
}
