//! The audit record of a running request.

use std::sync::{Arc, Mutex, PoisonError};

use axum::response::Response;
use objects::Identity;

use super::stages::Received;
use crate::audit::Record;

/// A handle through which later steps add to the record. It is empty if the policy does not ask for the request.
#[derive(Clone, Default)]
pub struct AuditTrail(Option<Arc<Mutex<Option<Box<Record>>>>>);

impl AuditTrail {
    /// `client` is `None` if authentication has failed.
    pub fn begin(request: &Received, client: Option<&Identity>) -> Self {
        let state = &request.info.state;
        let Some(audit) = &state.gate.audit else { return Self::default() };
        let id = request.info.audit_id.as_ref().and_then(|id| id.to_str().ok()).unwrap_or_default();
        let record = Record::begin(audit, &state.registry.sources, id, &request.head(), client);
        Self(record.map(|record| Arc::new(Mutex::new(Some(record)))))
    }

    pub fn note(&self, change: impl FnOnce(&mut Record)) {
        let Some(shared) = &self.0 else { return };
        if let Some(record) = &mut *shared.lock().unwrap_or_else(PoisonError::into_inner) {
            change(record);
        }
    }

    /// Hands the record to the response, which completes it when its body ends.
    pub fn finish(self, response: Response) -> Response {
        let Some(shared) = self.0 else { return response };
        let record = shared.lock().unwrap_or_else(PoisonError::into_inner).take();
        match record {
            Some(record) => record.responds(response),
            None => response,
        }
    }
}
