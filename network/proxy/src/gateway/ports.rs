//! The listeners of one socket, and the choice of a listener and a rule for a request.

use std::collections::HashMap;
use std::sync::Arc;

use client::ObjectKey;
use http::request::Parts;
use http::{HeaderValue, StatusCode};
use proxy_http::asked::Asked;
use proxy_http::refusal::{AMBIGUOUS, Refusal, TOO_LONG};
use rustls::ServerConfig;

use super::clients::Clients;
use super::grants::Need;
use super::hosts::{ByHost, entries};
use super::matches::{Match, Question, Site};
use super::rules::Rule;
use crate::edge::expression::Steps;
use crate::edge::visit::Visit;

const MISDIRECTED: Refusal =
    (StatusCode::MISDIRECTED_REQUEST, "the connection was made for another listener\n");
const NO_CERTIFICATE: Refusal =
    (StatusCode::MISDIRECTED_REQUEST, "the listener needs a valid certificate of the client\n");
const BROKEN: Refusal =
    (StatusCode::SERVICE_UNAVAILABLE, "the listener is not programmed; see the Gateway's status\n");

/// Protocols that can share a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    Http,
    Tls,
    Tcp,
}

pub struct Port {
    pub family: Family,
    pub listeners: ByHost<Arc<Listener>>,
}

pub struct Listener {
    pub gateway: ObjectKey,
    pub name: Box<str>,
    /// The key of its hosts.
    pub host: Box<str>,
    pub port: u16,
    pub mode: Mode,
    /// For its certificates and authorities.
    pub needs: Vec<Need>,
    pub sites: ByHost<Site>,
    /// The rules of TLSRoutes and TCPRoutes.
    pub streams: ByHost<Arc<Rule>>,
}

pub enum Mode {
    Http,
    Https(Arc<ServerConfig>, Option<Clients>),
    Terminate(Arc<ServerConfig>),
    /// Also for TCP.
    Passthrough,
    /// It lacks a certificate. It keeps its hosts, so that no wider listener gets them.
    Broken,
}

pub struct Hit {
    pub listener: Arc<Listener>,
    pub matched: Arc<Match>,
    /// As the backend gets it.
    pub client_certificate: Option<HeaderValue>,
}

impl Port {
    pub fn new(family: Family) -> Self {
        Self { family, listeners: HashMap::new() }
    }

    pub fn listener(&self, host: &str) -> Option<&Arc<Listener>> {
        entries(&self.listeners, host).next()
    }

    pub fn find(&self, visit: &Visit, asked: &Asked, head: &Parts) -> Result<Option<Hit>, Refusal> {
        let Some(listener) = self.listener(&asked.host.name) else { return Ok(None) };
        let server_name = visit.client.server_name.as_deref();
        let is_its_own = |name: &str| {
            let greeted = self.listener(name.trim_end_matches('.'));
            greeted.is_some_and(|greeted| Arc::ptr_eq(greeted, listener))
        };
        let mut client_certificate = None;
        match (&listener.mode, server_name) {
            (Mode::Http, None) => {}
            (Mode::Broken, _) => return Err(BROKEN),
            (Mode::Https(_, clients), Some(name)) if is_its_own(name) => {
                client_certificate =
                    clients.as_ref().and_then(|clients| clients.certificate(visit));
                if client_certificate.is_none() && clients.as_ref().is_some_and(|it| it.is_required)
                {
                    return Err(NO_CERTIFICATE);
                }
            }
            _ => return Err(MISDIRECTED),
        }
        let matched = listener.find(asked, head)?;
        Ok(matched.map(|it| Hit {
            listener: listener.clone(),
            matched: it.clone(),
            client_certificate,
        }))
    }
}

impl Listener {
    pub fn stream(&self, name: &str) -> Option<&Arc<Rule>> {
        entries(&self.streams, name).next()
    }

    pub fn find(&self, asked: &Asked, head: &Parts) -> Result<Option<&Arc<Match>>, Refusal> {
        let mut steps = Steps::default();
        let mut found = asked.path.readings.iter().map(|path| {
            let question = Question { asked, head, path };
            entries(&self.sites, &asked.host.name).find_map(|site| site.find(question, &mut steps))
        });
        let first = found.next().flatten();
        // A backend may read the path in any of these ways, and must not get what is another rule's.
        let is_clear =
            first.is_none_or(|first| found.flatten().all(|it| first.rule.is_like(&it.rule)));
        match (steps.are_spent(), is_clear) {
            (true, _) => Err(TOO_LONG),
            (false, false) => Err(AMBIGUOUS),
            (false, true) => Ok(first),
        }
    }
}
