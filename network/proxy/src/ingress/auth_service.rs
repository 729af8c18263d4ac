//! External authentication: the service of `auth-url` decides about each request.
//!
//! The URL reaches what an ExternalName Service can reach, and a client never chooses its server. The proxy does not
//! connect to itself: a URL that leads back to it is looked up in the table, once.

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use axum::response::{IntoResponse, Response};
use certs::AlternativeNames;
use http::header::{HOST, SET_COOKIE, WWW_AUTHENTICATE};
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use proxy_http::BackendTls;
use proxy_http::asked::{Asked, redirect};
use proxy_http::host::Host;
use proxy_http::path::Path;
use proxy_http::refusal::{
    BAD_REQUEST, DENIED, NO_ENDPOINT, NO_ROOM, NOT_OUTSIDE, Refusal, TOO_LONG, UNRESOLVED,
};
use proxy_http::transport::{Scheme, Way};

use super::access::Admission;
use super::annotations::{NGINX, is_off, words};
use super::auth_url::{AuthUrl, Server, sign_in_url};
use super::edits::{Action, Changes, Edit, MAX_HEADERS, editable_name, pick};
use super::links::Linker;
use super::login_owner::Approvers;
use super::rewrite::Step;
use super::settings::boolean;
use super::snippet::Snippet;
use super::subrequest;
use super::variables::{Scope, Text};
use crate::edge::backend::Backend;
use crate::edge::external::Unusable;
use crate::edge::forward::{Forwarder, Order};
use crate::edge::keys::Trust;

/// A body within these limits is read, so that its connection can be used again.
const DRAIN_BYTES: usize = 16 << 10;
const DRAIN_TIMEOUT: Duration = Duration::from_millis(5);

const UNAUTHORIZED: Refusal = (StatusCode::UNAUTHORIZED, "the Ingress asks for a login\n");
const FORBIDDEN: Refusal =
    (StatusCode::FORBIDDEN, "the service of auth-url refuses this request\n");
const NO_VERDICT: Refusal = (
    StatusCode::INTERNAL_SERVER_ERROR,
    "the service of auth-url answered with none of 2xx, 401 and 403\n",
);
const NO_RULE: Refusal = (
    StatusCode::INTERNAL_SERVER_ERROR,
    "auth-url leads to the node, where no Ingress forwards its host and path without a login\n",
);
const FOREIGN_RULE: Refusal = (
    StatusCode::INTERNAL_SERVER_ERROR,
    "auth-url leads to another namespace's Ingress on a shared host; name that namespace in the annotation coracle.io/login-namespaces\n",
);
const NO_AUTHORITIES: Refusal = (
    StatusCode::INTERNAL_SERVER_ERROR,
    "the node has no certificate authorities to verify the server of auth-url\n",
);

/// Login services also choose their rule by `X-Forwarded-Host`, `-Uri` and `-Method`. A trusted proxy in front may
/// have passed those on from its client.
static DESCRIPTION: LazyLock<Snippet> = LazyLock::new(|| {
    let text = "more_set_input_headers 'X-Original-URL: $scheme://$http_host$request_uri' \
        'X-Original-URI: $request_uri' 'X-Original-Method: $request_method' \
        'X-Auth-Request-Redirect: $request_uri' 'X-Sent-From: nginx-ingress-controller' \
        'X-Forwarded-Host: $http_host'; more_clear_input_headers X-Forwarded-Uri X-Forwarded-Method;";
    Snippet::parse(text).expect("it has only known variables")
});

#[derive(PartialEq)]
pub struct AuthService {
    url: AuthUrl,
    approvers: Approvers,
    /// `None` if only the table can have the server.
    backend: Option<Arc<Backend>>,
    /// Verifies a server outside the cluster.
    tls: Option<BackendTls>,
    method: Method,
    headers: Vec<Edit>,
    sign_in: Option<Text>,
    /// The headers that the backend gets from the service, and never from the client.
    pub identity: Vec<HeaderName>,
    pub always_sets_cookies: bool,
}

pub enum Verdict {
    Allowed { identity: HeaderMap, cookies: HeaderMap },
    Refused(Response),
}

impl Verdict {
    pub fn anonymous() -> Self {
        Self::Allowed { identity: HeaderMap::new(), cookies: HeaderMap::new() }
    }
}

/// The place to which one question goes.
struct Route {
    /// The namespace of the Ingress that names the backend.
    publisher: Arc<str>,
    backend: Arc<Backend>,
    way: Way,
    target: String,
}

impl AuthService {
    pub fn read(linker: &mut Linker<'_, '_>) -> Result<Option<Self>, String> {
        let annotations = linker.annotations;
        let is_set = |name: &&str| annotations.get(name).is_some_and(|value| !is_off(value));
        if !is_set(&"auth-url") {
            // Such an Ingress relies on a login that was set up for a whole controller.
            let options = [
                "auth-signin",
                "auth-response-headers",
                "auth-method",
                "auth-snippet",
                "auth-proxy-set-headers",
            ];
            return match options.into_iter().find(is_set) {
                Some(name) => Err(format!("the annotation {NGINX}{name} needs auth-url")),
                None => Ok(None),
            };
        }
        let Some(url) = annotations.require("auth-url", AuthUrl::parse)? else { return Ok(None) };
        let backend = find_backend(linker, &url)
            .map_err(|why| format!("the annotation {NGINX}auth-url: {why}"))?;
        let external = backend.as_ref().and_then(|it| it.external.as_ref()).filter(|_| url.has_tls);
        let trust = external.map(|it| Trust {
            authorities: None,
            host: it.host.as_str().into(),
            names: AlternativeNames::default(),
        });
        Ok(Some(Self {
            // A failure shows as `NO_AUTHORITIES`, unless the URL turns out to lead to this node.
            tls: trust.and_then(|trust| linker.keys.client(Some(&trust), None).ok()),
            url,
            approvers: Approvers::from_ingress(annotations.0),
            backend,
            method: annotations.require("auth-method", method)?.unwrap_or(Method::GET),
            headers: request_headers(linker)?,
            sign_in: sign_in_url(annotations)?,
            identity: annotations
                .require("auth-response-headers", header_names)?
                .unwrap_or_default(),
            always_sets_cookies: annotations.require("auth-always-set-cookie", boolean)?
                == Some(true),
        }))
    }

    pub async fn ask(&self, forwarder: &Forwarder, scope: Scope<'_>) -> Result<Verdict, Refusal> {
        let host = match &self.url.server {
            Server::Requested => &scope.call.asked.host.authority,
            Server::Named { authority, .. } => authority,
        };
        let route = self.route(forwarder, scope).await?;
        let mut head = subrequest::head(scope.call, self.method.clone(), &route.target)?;
        head.headers.insert(HOST, HeaderValue::from_str(host).map_err(|_| BAD_REQUEST)?);
        for edits in [&DESCRIPTION.request, &self.headers] {
            Changes::expand(edits, scope, None)?.apply(&mut head.headers);
        }
        let mut order = Order::new(
            Some(&route.publisher),
            &route.backend,
            &route.way,
            scope.rule.settings.timeouts,
        );
        order.record = Some(scope.call.record.clone());
        let answer =
            subrequest::send(forwarder, scope.call, &head, order).await.map_err(blame_service)?;
        let (answer, body) = answer.into_parts();
        // The verdict is in the head, so a long or broken body costs only its connection.
        let _ = tokio::time::timeout(DRAIN_TIMEOUT, axum::body::to_bytes(body, DRAIN_BYTES)).await;
        let mut refusal = match (answer.status, &self.sign_in) {
            (status, _) if status.is_success() => {
                let identity = pick(&answer.headers, &self.identity);
                return Ok(Verdict::Allowed {
                    identity,
                    cookies: pick(&answer.headers, &[SET_COOKIE]),
                });
            }
            (StatusCode::UNAUTHORIZED, Some(url)) => {
                let url = url.expand(scope).ok_or(TOO_LONG)?;
                redirect(StatusCode::FOUND, &with_own_port(url, forwarder, scope))?
            }
            (StatusCode::UNAUTHORIZED, None) => UNAUTHORIZED.into_response(),
            (StatusCode::FORBIDDEN, _) => FORBIDDEN.into_response(),
            (status, _) => {
                scope.call.record.set_error(&format!("it answered {status}"));
                return Err(NO_VERDICT);
            }
        };
        refusal.headers_mut().extend(pick(&answer.headers, &[WWW_AUTHENTICATE]));
        if self.always_sets_cookies || refusal.status().is_redirection() {
            refusal.headers_mut().extend(pick(&answer.headers, &[SET_COOKIE]));
        }
        Ok(Verdict::Refused(refusal))
    }

    async fn route(&self, forwarder: &Forwarder, scope: Scope<'_>) -> Result<Route, Refusal> {
        let target = self.url.target.expand(scope).ok_or(TOO_LONG)?;
        let Some(backend) = &self.backend else {
            return route_in_table(forwarder, scope, self, &target);
        };
        let mut way = backend.way(if self.url.has_tls { Scheme::Https } else { Scheme::Http });
        if let Some(external) = &backend.external {
            // DNS decides, and not the table, in which anybody could claim the name of a server outside.
            if external.addresses().await == Err(Unusable::Forbidden) {
                return route_in_table(forwarder, scope, self, &target);
            }
            if self.url.has_tls {
                way.tls = Some(self.tls.clone().ok_or(NO_AUTHORITIES)?);
            }
        }
        let publisher = scope.rule.ingress.namespace.clone();
        Ok(Route { publisher, backend: backend.clone(), way, target })
    }
}

/// Takes only a rule that names the host, and that the client could use itself without credentials.
fn route_in_table(
    forwarder: &Forwarder,
    scope: Scope<'_>,
    service: &AuthService,
    target: &str,
) -> Result<Route, Refusal> {
    let server = &service.url.server;
    let host: &str = match server {
        Server::Requested => &scope.call.asked.host.name,
        Server::Named { host, .. } => host,
    };
    let (path, query) =
        target.split_once('?').map_or((target, None), |(path, query)| (path, Some(query)));
    let asked = Asked {
        scheme: scope.call.asked.scheme,
        host: Host { name: host.to_owned(), authority: host.to_owned() },
        path: Path::parse(path).ok_or(BAD_REQUEST)?,
        query: query.map(str::to_owned),
    };
    let table = forwarder.table.borrow();
    let routes =
        table.ingresses.as_ref().map(|all| &all.routes).filter(|all| all.claims(host, &asked.path));
    let rule = routes.and_then(|all| all.find(host, &asked.path).ok()).ok_or(NO_RULE)?;
    let guarded = &scope.rule.ingress.namespace;
    if !routes.is_some_and(|all| {
        service.approvers.allow(&all.tenants, &rule.ingress.namespace, guarded, server)
    }) {
        return Err(FOREIGN_RULE);
    }
    let access = rule.settings.access.as_ref().ok_or(NO_RULE)?;
    let check = rule.client_check()?;
    let is_open = access.admit(scope.call.visitor.address) == Admission::Granted
        && access.auth_service.is_none()
        && !rule.passes_tls
        && (check.is_none() || check == scope.rule.client_check()?);
    match rule.step(&asked) {
        Some(Step::Forward(target)) if is_open => Ok(Route {
            publisher: rule.ingress.namespace.clone(),
            backend: rule.backend.clone(),
            way: rule.settings.way(&rule.backend),
            target,
        }),
        Some(Step::Forward(_) | Step::Redirect(..)) | None => Err(NO_RULE),
    }
}

fn find_backend(
    linker: &mut Linker<'_, '_>,
    url: &AuthUrl,
) -> Result<Option<Arc<Backend>>, String> {
    let spec = &linker.annotations.0.spec;
    let takes_any_host =
        spec.default_backend.is_some() || spec.rules.iter().any(|rule| rule.host.is_empty());
    let is_own = |host: &str| {
        host.ends_with(".localhost") || spec.rules.iter().any(|rule| rule.host == host)
    };
    match &url.server {
        Server::Requested if takes_any_host => {
            Err("clients could choose its $host; give each rule a host, or name the Service"
                .to_owned())
        }
        Server::Requested => Ok(None),
        Server::Named { host, port: 80 | 443, .. } if is_own(host) => Ok(None),
        Server::Named { host, .. } if host.ends_with(".localhost") => Ok(None),
        Server::Named { host, port, .. } => linker.finder.find_host(host, *port).map(Some),
    }
}

fn request_headers(linker: &Linker<'_, '_>) -> Result<Vec<Edit>, String> {
    let mut edits = linker.headers("auth-proxy-set-headers", |text| Text::parse(text).ok())?;
    if let Some(value) = linker.annotations.require("auth-request-redirect", Text::parse)? {
        let name = HeaderName::from_static("x-auth-request-redirect");
        edits.push(Edit { name, value, action: Action::Replace });
    }
    edits.extend(linker.annotations.require("auth-snippet", request_snippet)?.unwrap_or_default());
    Ok(edits)
}

/// Files say `https://$host/…`, which lacks the port where the proxy does not have 80 and 443.
fn with_own_port(url: String, forwarder: &Forwarder, Scope { call, .. }: Scope<'_>) -> String {
    let Asked { scheme, host, .. } = &call.asked;
    if let Some(rest) = url.strip_prefix(&format!("{scheme}://{}/", host.name)) {
        return format!("{scheme}://{}/{rest}", host.authority);
    }
    let port = super::serve::https_port(forwarder, call);
    match url.strip_prefix(&format!("https://{}/", host.name)) {
        Some(rest) if host.authority != host.name => format!("https://{}:{port}/{rest}", host.name),
        _ => url,
    }
}

/// Rewords a failure, which would else seem to be the backend's.
fn blame_service(refusal: Refusal) -> Refusal {
    let text = match refusal {
        NO_ROOM => return refusal,
        NO_ENDPOINT => "the Service of auth-url has no endpoints\n",
        UNRESOLVED => {
            "the node cannot resolve the host of auth-url; name a Service as NAME.NAMESPACE.svc\n"
        }
        NOT_OUTSIDE => "auth-url leads to the node, its link or a cluster IP\n",
        DENIED => "a NetworkPolicy keeps this client from the service of auth-url\n",
        _ => "the service of auth-url did not answer, or its certificate is not trusted\n",
    };
    (StatusCode::INTERNAL_SERVER_ERROR, text)
}

fn request_snippet(text: &str) -> Result<Vec<Edit>, &'static str> {
    let snippet = Snippet::parse(text).filter(|it| it.response.is_empty());
    snippet.map(|it| it.request).ok_or("proxy_set_header directives alone, with known variables")
}

fn method(text: &str) -> Result<Method, &'static str> {
    let all = [
        Method::GET,
        Method::HEAD,
        Method::POST,
        Method::PUT,
        Method::PATCH,
        Method::DELETE,
        Method::OPTIONS,
    ];
    all.into_iter()
        .find(|it| it.as_str().eq_ignore_ascii_case(text))
        .ok_or("a method such as GET or POST")
}

fn header_names(text: &str) -> Result<Vec<HeaderName>, &'static str> {
    let names: Option<Vec<_>> = words(text).map(editable_name).collect();
    let names = names.filter(|all| all.len() <= MAX_HEADERS && !all.contains(&HOST));
    names.ok_or("at most 64 names of headers, separated by commas")
}
