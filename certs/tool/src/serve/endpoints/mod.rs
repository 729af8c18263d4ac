//! Table of all endpoints with their methods, prerequisites and functions.

mod bundle;
mod certadd;
mod generation;
mod health;
mod inspection;
mod revocation;
mod scan;
mod signing;

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use certs::x509::Certificate;
use http::Method;

use super::answer::{Failure, Success, code};
use super::app::App;
use super::dispatch::Call;
use crate::database::Database;

type EndpointFuture<'a> = Pin<Box<dyn Future<Output = Result<Success, Failure>> + Send + 'a>>;

/// Fails with the missing prerequisite.
type Needs = fn(&App) -> Result<(), String>;
type Handle = for<'a> fn(&'a App, Call) -> EndpointFuture<'a>;

pub(super) struct Endpoint {
    /// The path after the prefix.
    pub name: &'static str,
    pub method: Method,
    pub needs: Needs,
    pub handle: Handle,
}

const fn get(name: &'static str, needs: Needs, handle: Handle) -> Endpoint {
    Endpoint { name, method: Method::GET, needs, handle }
}

const fn post(name: &'static str, needs: Needs, handle: Handle) -> Endpoint {
    Endpoint { name, method: Method::POST, needs, handle }
}

pub(super) const ALL: &[Endpoint] = &[
    post("info", |app| app.signer.check(), signing::info),
    post("sign", signing::needs_open_profile, signing::sign),
    post("authsign", signing::needs_authenticated_profile, signing::authsign),
    post("newcert", signing::needs_open_profile, generation::newcert),
    post("newkey", |_| Ok(()), generation::newkey),
    post("init_ca", |_| Ok(()), generation::init_ca),
    post("bundle", bundle::needs_roots, bundle::bundle),
    post("certinfo", |_| Ok(()), inspection::certinfo),
    post("revoke", needs_database, revocation::revoke),
    get("crl", |app| needs_key(app).and_then(|()| needs_database(app)), revocation::crl),
    post("gencrl", |_| Ok(()), revocation::gencrl),
    post("ocspsign", needs_responder, revocation::ocspsign),
    post("certadd", needs_database, certadd::certadd),
    get("scan", |_| Ok(()), scan::scan),
    get("scaninfo", |_| Ok(()), scan::scaninfo),
    get("health", |_| Ok(()), health::health),
];

fn needs_database(app: &App) -> Result<(), String> {
    match app.database {
        Some(_) => Ok(()),
        None => Err("cert db not configured (missing -db-config)".to_owned()),
    }
}

fn needs_key(app: &App) -> Result<(), String> {
    match app.signer.issuer {
        Some(_) => Ok(()),
        None => Err("signer not initialized (-ca and -ca-key)".to_owned()),
    }
}

fn needs_responder(app: &App) -> Result<(), String> {
    match app.responder {
        Some(_) => Ok(()),
        None => Err("no OCSP responder (-ca, -responder and -responder-key)".to_owned()),
    }
}

fn database(app: &App) -> Result<&Arc<dyn Database>, Failure> {
    app.database.as_ref().ok_or_else(|| Failure::internal("no database is configured"))
}

/// Reads the certificates of the server at `domain` on the blocking thread pool.
async fn server_chain(domain: &str, ip: Option<&str>) -> Result<Vec<Certificate>, Failure> {
    let endpoint = crate::bundle::Endpoint::parse(domain, ip);
    let fetching = base::task::spawn_blocking(move || crate::bundle::fetch_chain(&endpoint));
    let chain = fetching.await.map_err(|_| Failure::internal("the request was interrupted"))?;
    chain.map_err(|error| Failure::numbered(code::DIAL, format_args!("{error:#}")))
}
