//! One request under the rule of an Ingress.

use std::sync::Arc;

use axum::response::{IntoResponse, Response};
use http::header::{SET_COOKIE, WWW_AUTHENTICATE};
use http::{HeaderMap, StatusCode};
use jiff::Timestamp;
use proxy_http::asked::{Asked, redirect};
use proxy_http::refusal::{AMBIGUOUS, BAD_REQUEST, Refusal, TOO_LONG};
use proxy_http::transport::Scheme;

use super::affinity::Session;
use super::edits::{Changes, append_all, is_error, pick};
use super::error_pages;
use super::guards::{self, Outcome};
use super::limits::Running;
use super::passthrough::DECRYPTED;
use super::rewrite::Step;
use super::routes::{Miss, Routes, Rule};
use super::variables::Scope;
use crate::edge::backend::Backend;
use crate::edge::forward::{Call, Forwarder, Order};
use crate::edge::hashing::{AnsweredBy, HashKey};
use crate::edge::observe::Record;
use crate::edge::table::Found;
use crate::edge::visit::Visit;
use crate::edge::{HTTPS, NodePort};
use crate::load_balancer::https_port_beside;

pub const CLOSED: Refusal = (
    StatusCode::FORBIDDEN,
    "the Ingress asks for a restriction that is not enforced; see its events\n",
);
const FOREIGN_ALIAS: Refusal = (
    StatusCode::FORBIDDEN,
    "this host is an alias from another namespace; add it to server-alias of the Ingress that has auth-url\n",
);
pub const NOT_ALLOWED: Refusal =
    (StatusCode::FORBIDDEN, "the Ingress does not allow this address\n");

pub fn find(routes: &Routes<Arc<Backend>>, asked: &Asked) -> Result<Option<Found>, Refusal> {
    if asked.path.normal == "/"
        && let Some(url) = routes.app_root(&asked.host.name).and_then(|root| root.url_beside(asked))
    {
        return Ok(Some(Found::Root(url)));
    }
    match routes.find(&asked.host.name, &asked.path) {
        Ok(rule) => Ok(Some(Found::Ingress(rule))),
        Err(Miss::NoRule) => Ok(None),
        Err(Miss::Closed) => Err(CLOSED),
        Err(Miss::ForeignAlias) => Err(FOREIGN_ALIAS),
        Err(Miss::Ambiguous) => Err(AMBIGUOUS),
        Err(Miss::TooCostly) => Err(TOO_LONG),
    }
}

impl<B> Rule<B> {
    /// Enters the rule's Ingress as the route of a request.
    pub fn name_in(&self, record: &Record) {
        record.set_route("Ingress", &self.ingress);
        if !self.settings.has_access_log {
            record.set_quiet();
        }
    }
}

pub async fn serve(
    forwarder: &Forwarder,
    rule: &Rule<Arc<Backend>>,
    visit: &Visit,
    call: &mut Call,
) -> Result<Response, Refusal> {
    rule.name_in(&call.record);
    if rule.passes_tls && call.asked.scheme == "https" {
        return Err(DECRYPTED);
    }
    call.prepare();
    // The proxy's own answers get the Ingress's pages and headers too.
    let mut answer = match respond(forwarder, rule, visit, call).await {
        Ok(answer) => answer,
        Err(refusal @ (StatusCode::MISDIRECTED_REQUEST, _)) => return Err(refusal),
        Err(refusal) => {
            call.record.set_refusal(refusal);
            refusal.into_response()
        }
    };
    let scope = Scope { call, rule };
    let settings = &rule.settings;
    let status = answer.status();
    if let Some(pages) = settings.error_pages.as_ref().filter(|it| it.codes.contains(&status)) {
        let challenges = pick(answer.headers(), &[WWW_AUTHENTICATE]);
        // It may hold the last free connection to a backend.
        drop(answer);
        answer = Box::pin(pages.fetch(forwarder, scope, status)).await?;
        answer.headers_mut().extend(challenges);
    }
    rule.add_hsts(&scope.call.asked, answer.headers_mut());
    if let Some(cors) = &settings.cors {
        cors.mark(&scope.call.head.headers, answer.headers_mut());
    }
    Changes::expand(&settings.headers.response, scope, Some(answer.status()))?
        .apply(answer.headers_mut());
    Ok(answer)
}

/// The port on which the client reaches HTTPS.
pub fn https_port(forwarder: &Forwarder, call: &Call) -> u16 {
    let port = if forwarder.is_standby {
        https_port_beside(call.visitor.port)
    } else {
        NodePort::bound_for(&forwarder.ports, HTTPS)
    };
    call.visitor.https_port(port)
}

async fn respond(
    forwarder: &Forwarder,
    rule: &Rule<Arc<Backend>>,
    visit: &Visit,
    call: &mut Call,
) -> Result<Response, Refusal> {
    let (cookies, running) = match guards::admit(forwarder, rule, visit, call).await? {
        Outcome::Admitted { cookies, running } => (cookies, running),
        Outcome::Answered(answer) => return Ok(answer),
    };
    let mut answer = match rule.step(&call.asked).ok_or(BAD_REQUEST)? {
        Step::Redirect(code, url) => redirect(code, &url)?,
        Step::Forward(target) => {
            call.set_target(target)?;
            forward(forwarder, rule, call, running).await?
        }
    };
    let service = rule.settings.access.as_ref().and_then(|access| access.auth_service.as_ref());
    if service.is_some_and(|it| it.always_sets_cookies || !is_error(answer.status())) {
        append_all(answer.headers_mut(), &cookies);
    }
    Ok(answer)
}

async fn forward(
    forwarder: &Forwarder,
    rule: &Rule<Arc<Backend>>,
    call: &mut Call,
    running: Option<Running>,
) -> Result<Response, Refusal> {
    let settings = &rule.settings;
    let affinity = settings.affinity.as_deref();
    let presented = affinity.and_then(|it| it.session(&call.head.headers));
    let mut backend = choose_backend(rule, &call.head.headers, presented);
    // Beside a canary, the cookie has to name the backend that was chosen.
    let kept = presented.filter(|it| rule.canary.get().is_none() || it.is_with(backend));
    let session = affinity.map(|_| {
        kept.unwrap_or_else(|| {
            Session::new(presented.map_or_else(|| HashKey(rand::random()), |it| it.key), backend)
        })
    });
    let hashed = settings.hash_by.as_ref().and_then(|text| text.expand(Scope { call, rule }));
    let mut way = settings.way(backend);
    let substitute = settings.error_pages.as_ref().and_then(|pages| pages.backend.as_deref());
    if let Some(substitute) = substitute.filter(|_| !is_up(backend)) {
        backend = substitute;
        way = backend.way(Scheme::Http);
        let description =
            error_pages::describe(Scope { call, rule }, StatusCode::SERVICE_UNAVAILABLE)?;
        description.apply(&mut call.head.headers);
    }
    Changes::expand(&settings.headers.request, Scope { call, rule }, None)?
        .apply(&mut call.head.headers);
    call.upload.set_limit(settings.max_body);
    // A canary may be of another namespace, and must not borrow the rights of this one.
    let canary = rule.canary.get().filter(|it| {
        std::ptr::eq(backend, &*it.backend) && !Arc::ptr_eq(&it.backend, &rule.backend)
    });
    let publisher = canary.map_or(&rule.ingress.namespace, |it| &it.namespace);
    let mut order = Order::new(Some(publisher), backend, &way, settings.timeouts);
    order.buffers = settings.buffers;
    order.key = session.map(|it| it.key).or(hashed.as_deref().map(HashKey::from_text));
    order.running = running;

    let mut answer = forwarder.forward(call, order).await?;
    let scope = Scope { call, rule };
    if let Some(throttle) = settings.throttle {
        answer = answer.map(|body| throttle.apply(body));
    }
    settings.relocation.apply(scope, answer.headers_mut());
    if let Some((affinity, session)) = affinity.zip(session)
        && let Some(AnsweredBy(endpoint)) = answer.extensions_mut().remove::<AnsweredBy>()
    {
        let session = affinity.settle(session, backend, endpoint);
        if presented != Some(session)
            && let Some(cookie) = affinity.cookie(session, scope, Timestamp::now())
        {
            answer.headers_mut().append(SET_COOKIE, cookie);
        }
    }
    Ok(answer)
}

/// As in ingress-nginx, a canary without endpoints leaves its requests to the main backend.
fn choose_backend<'a>(
    rule: &'a Rule<Arc<Backend>>,
    headers: &HeaderMap,
    session: Option<Session>,
) -> &'a Backend {
    let Some(canary) = rule.canary.get().filter(|it| is_up(&it.backend)) else {
        return &rule.backend;
    };
    match session.filter(|_| !canary.split.ignores_sessions) {
        Some(session) if session.is_with(&rule.backend) => &rule.backend,
        Some(session) if session.is_with(&canary.backend) => &canary.backend,
        _ if canary.split.takes(headers, rand::random()) => &canary.backend,
        _ => &rule.backend,
    }
}

fn is_up(backend: &Backend) -> bool {
    backend.external.is_some() || !backend.endpoints().is_empty()
}
