//! The restrictions of a rule, applied to one request in nginx's order: the client's certificate, a preflight of
//! CORS, limits, the address, and the logins.

use std::sync::Arc;
use std::time::Instant;

use axum::response::{IntoResponse, Response};
use http::header::{AUTHORIZATION, WWW_AUTHENTICATE};
use http::{HeaderMap, StatusCode};
use proxy_http::asked::redirect;
use proxy_http::refusal::{Refusal, TOO_LONG};

use super::access::{Access, Admission};
use super::auth_service::Verdict;
use super::client_check::{ClientCheck, NO_CERTIFICATE};
use super::edits::remove_all_spellings;
use super::limits::Running;
use super::routes::{ACME_CHALLENGES, Rule};
use super::serve::{CLOSED, NOT_ALLOWED, https_port};
use super::variables::Scope;
use crate::edge::backend::Backend;
use crate::edge::forward::{Call, Forwarder};
use crate::edge::visit::Visit;

const NO_PASSWORD: Refusal = (StatusCode::UNAUTHORIZED, "the Ingress asks for a password\n");

pub enum Outcome {
    Admitted {
        /// The `Set-Cookie` headers from the service of `auth-url`.
        cookies: HeaderMap,
        running: Option<Running>,
    },
    Answered(Response),
}

impl<B> Rule<B> {
    /// The check of its own Ingress, or else that of its host.
    pub fn client_check(&self) -> Result<Option<&ClientCheck>, Refusal> {
        let access = self.settings.access.as_ref().ok_or(CLOSED)?;
        let of_host =
            self.host_check.get().filter(|_| !self.written.path.starts_with(ACME_CHALLENGES));
        match (&access.client_check, of_host) {
            (Some(check), _) | (None, Some(Some(check))) => Ok(Some(check.as_ref())),
            (None, Some(None)) => Err(CLOSED),
            (None, None) => Ok(None),
        }
    }
}

/// An admitted call has the client's proven identity in its headers. It must have been prepared.
pub async fn admit(
    forwarder: &Forwarder,
    rule: &Rule<Arc<Backend>>,
    visit: &Visit,
    call: &mut Call,
) -> Result<Outcome, Refusal> {
    if let Some(answer) = check_tls(forwarder, rule, visit, call)? {
        return Ok(Outcome::Answered(answer));
    }
    let access = rule.settings.access.as_ref().ok_or(CLOSED)?;
    if rule.settings.cors.as_ref().is_some_and(|cors| cors.is_preflight(&call.head)) {
        return Ok(Outcome::Answered(StatusCode::NO_CONTENT.into_response()));
    }
    let address = call.visitor.address;
    let running = match &access.limits {
        Some(limits) => forwarder.counters.admit(limits, &rule.ingress, address, Instant::now())?,
        None => None,
    };
    let verdict = match access.admit(address) {
        Admission::Granted => Verdict::anonymous(),
        Admission::Refused => return Err(NOT_ALLOWED),
        // With `satisfy: any`, the login may stand for a list of addresses.
        Admission::WithLogin if rule.waives_login(&call.asked) && !access.is_either_enough => {
            Verdict::anonymous()
        }
        Admission::WithLogin => Box::pin(log_in(forwarder, access, Scope { call, rule })).await?,
    };
    let (identity, cookies) = match verdict {
        Verdict::Allowed { identity, cookies } => (identity, cookies),
        Verdict::Refused(answer) => {
            call.record.set_refusal((answer.status(), "the client has not passed the login"));
            return Ok(Outcome::Answered(answer));
        }
    };
    if access.login.is_some() {
        call.head.headers.remove(AUTHORIZATION);
    }
    // Also if the service was not asked, or has left a header out.
    if let Some(service) = &access.auth_service {
        for name in &service.identity {
            remove_all_spellings(&mut call.head.headers, name);
        }
        call.head.headers.extend(identity);
    }
    Ok(Outcome::Admitted { cookies, running })
}

/// Returns a redirect to HTTPS, or to the page for clients without a valid certificate.
fn check_tls(
    forwarder: &Forwarder,
    rule: &Rule<Arc<Backend>>,
    visit: &Visit,
    call: &mut Call,
) -> Result<Option<Response>, Refusal> {
    let check = rule.client_check()?;
    // Before a password is asked for, which would travel in the clear.
    if call.asked.scheme == "http"
        && (rule.needs_https || check.is_some_and(ClientCheck::is_required))
    {
        let url = call.asked.over_https(https_port(forwarder, call));
        return redirect(StatusCode::PERMANENT_REDIRECT, &url).map(Some);
    }
    let Some(check) = check else { return Ok(None) };
    match (check.judge(visit, &call.asked.host.name), &check.error_page) {
        (Err(NO_CERTIFICATE), Some(page)) => {
            redirect(StatusCode::FOUND, &page.expand(Scope { call, rule }).ok_or(TOO_LONG)?)
                .map(Some)
        }
        (headers, _) => {
            call.head.headers.extend(headers?);
            Ok(None)
        }
    }
}

async fn log_in(
    forwarder: &Forwarder,
    access: &Access,
    scope: Scope<'_>,
) -> Result<Verdict, Refusal> {
    let mut challenge = None;
    if let Some(login) = &access.login {
        if !forwarder.passwords.accepts(&login.users, &scope.call.head.headers).await {
            challenge = Some(login.challenge.clone());
        } else if access.is_either_enough {
            return Ok(Verdict::anonymous());
        }
    }
    let mut verdict = match &access.auth_service {
        Some(service) if challenge.is_none() || access.is_either_enough => {
            service.ask(forwarder, scope).await?
        }
        _ if challenge.is_some() => Verdict::Refused(NO_PASSWORD.into_response()),
        _ => Verdict::anonymous(),
    };
    if let (Verdict::Refused(answer), Some(challenge)) = (&mut verdict, challenge) {
        answer.headers_mut().append(WWW_AUTHENTICATE, challenge);
    }
    Ok(verdict)
}
