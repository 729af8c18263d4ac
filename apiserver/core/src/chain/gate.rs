//! The steps of the chain that decide whether a request is served, and as whom.

use std::collections::BTreeMap;

use axum::body::Body;
use http::{HeaderMap, HeaderValue, Response};
use objects::Identity;
use resources::Status;
use tracing::Span;

use super::impersonation::acting;
use crate::audit::Record;
use crate::authn::authenticate;
use crate::flow_control::Flow;
use crate::intercept;
use crate::metrics::{End, Waiting, note_end};
use crate::permission::{MASTERS, forbidden};
use crate::request::{Attributes, ClientAddress, Head};
use crate::state::State;

/// The state of one request between the gate and its response.
pub struct Passage {
    span: Span,
    audit_id: Option<HeaderValue>,
    record: Option<Box<Record>>,
    flow: Option<Flow>,
    /// The client, if it acts as another user.
    pub impersonator: Option<Identity>,
}

impl Passage {
    pub fn new(audit_id: Option<HeaderValue>, span: Span) -> Self {
        Self { span, audit_id, record: None, flow: None, impersonator: None }
    }

    /// Returns the user that the request is served as.
    pub async fn enter(&mut self, state: &State, head: &Head<'_>) -> Result<Identity, Status> {
        let known = head.extensions.get::<Identity>();
        let client = match known {
            Some(identity) => Ok(identity.clone()),
            None => authenticate(state.authenticator(), head.headers, head.uri.path()).await,
        };
        if let Some(audit) = &state.gate.audit {
            let id = self.audit_id.as_ref().and_then(|id| id.to_str().ok()).unwrap_or_default();
            self.record =
                Record::begin(audit, &state.registry.sources, id, head, client.as_ref().ok());
        }
        let client = client?;
        let other = acting(state, &head.by(&client), head.headers).await?;
        if let (Some(record), Some(other)) = (&mut self.record, &other) {
            record.impersonates(other);
        }
        let is_component =
            known.is_some() && other.is_none() && head.extensions.get::<ClientAddress>().is_none();
        let identity = match other {
            Some(other) => {
                self.impersonator = Some(client);
                other
            }
            None => client,
        };
        self.span.record("user", &*identity.user);
        intercept::identify(|request| {
            request.user.clone_from(&identity.user);
            request.is_component = is_component;
            request.is_administrator = identity.is_in(MASTERS);
        });
        // Components in this process are bounded by their workers.
        if !is_component {
            self.queue(state, head, &identity).await?;
        }
        self.authorize(state, &head.by(&identity)).await.inspect_err(|refusal| {
            intercept::note(|exchange| exchange.is_denied = true);
            if is_component {
                tracing::warn!("a component of this cluster was refused: {}", refusal.message);
            }
        })?;
        Ok(identity)
    }

    /// A watch has a seat until it has begun; other long requests need none.
    async fn queue(
        &mut self,
        state: &State,
        head: &Head<'_>,
        user: &Identity,
    ) -> Result<(), Status> {
        let Some(control) = &state.gate.flow_control else { return Ok(()) };
        if head.is_long_running && head.verb != "watch" {
            return Ok(());
        }
        self.flow = control.classify(&head.by(user));
        let Some(flow) = &mut self.flow else { return Ok(()) };
        let _waiting = Waiting::begin();
        flow.wait(control).await.inspect_err(|_| note_end(End::Terminated))?;
        if head.is_long_running {
            flow.end_turn();
        }
        Ok(())
    }

    async fn authorize(
        &mut self,
        state: &State,
        attributes: &Attributes<'_>,
    ) -> Result<(), Status> {
        let decision = state.decide(attributes).await;
        if let Some(record) = &mut self.record {
            record.decided(&decision);
        }
        if decision.is_allowed() { Ok(()) } else { Err(forbidden(attributes, decision.reason())) }
    }

    /// Notes the request's body for the audit.
    pub fn received(&mut self, headers: &HeaderMap, body: &[u8]) {
        if let Some(record) = &mut self.record {
            record.received(headers, body);
        }
    }

    /// Adds admission's annotations to the audit. A webhook's name cannot make them pass for the gate's.
    pub fn annotate(&mut self, annotations: &BTreeMap<String, String>) {
        let Some(record) = &mut self.record else { return };
        for (key, value) in annotations {
            if !key.starts_with("authorization.k8s.io/") {
                record.annotate(key, value);
            }
        }
    }

    /// Frees the request's seat, and audits the response.
    pub fn leave(self, mut response: Response<Body>) -> Response<Body> {
        if let Some(flow) = self.flow {
            response = flow.finish(response);
        }
        match self.record {
            Some(record) => record.responds(response),
            None => response,
        }
    }
}
