//! Conversions for field ownership, which is decided in synchronous code.
//!
//! A decision that lacks a conversion notes it here and is void. The caller fetches the conversion and
//! decides again.

use std::borrow::Cow;
use std::sync::{Mutex, MutexGuard, PoisonError};

use resources::Status;
use serde_json::Value;

use crate::registry::{Kind, Registry};

/// The conversions of one request.
#[derive(Default)]
pub struct Views(Mutex<State>);

#[derive(Default)]
struct State {
    /// Objects, each with its form in another version.
    known: Vec<(Value, Value)>,
    /// The first object that was missed, and the version. Later ones may derive from its stand-in.
    wanted: Option<(Value, String)>,
}

impl Views {
    /// The object in a version; while that is not fetched, the object itself.
    pub fn get<'v>(&self, object: &'v Value, api_version: &str) -> Cow<'v, Value> {
        if object["apiVersion"] == api_version {
            return Cow::Borrowed(object);
        }
        let mut state = self.state();
        let mut known = state.known.iter();
        if let Some((_, view)) =
            known.find(|(of, view)| view["apiVersion"] == api_version && of == object)
        {
            return Cow::Owned(view.clone());
        }
        state.wanted.get_or_insert_with(|| (object.clone(), api_version.to_owned()));
        Cow::Borrowed(object)
    }

    pub fn is_complete(&self) -> bool {
        self.state().wanted.is_none()
    }

    /// Fetches what was missed; false if nothing was.
    pub async fn fetch(&self, registry: &Registry, kind: &Kind) -> Result<bool, Status> {
        let Some(converter) = &kind.converter else { return Ok(false) };
        let Some((object, api_version)) = self.state().wanted.take() else { return Ok(false) };
        let view = converter.object(registry, object.clone(), &api_version).await?;
        self.state().known.push((object, view));
        Ok(true)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
