//! Health checks and their text reports.

use std::time::Duration;

use apiserver_core::chain::ApiRequest;
use apiserver_core::response::{PLAIN_TEXT, page_not_found, typed_response};
use apiserver_core::state::State;
use axum::body::Body;
use http::{HeaderValue, Response};

/// Time limit of the store's health check, as upstream.
const STORE_TIMEOUT: Duration = Duration::from_secs(2);

/// Upstream's names for the writes of a start. They never fail here: if the store is full, the API is
/// needed to make room. They are listed once they are done.
const START_WRITES: [&str; 6] = [
    "poststarthook/bootstrap-controller",
    "poststarthook/kube-apiserver-autoregistration",
    "poststarthook/priority-and-fairness-config-producer",
    "poststarthook/rbac/bootstrap-roles",
    "poststarthook/scheduling/bootstrap-system-priority-classes",
    "poststarthook/start-system-namespaces-controller",
];

/// Result of one check; the error is a text for people.
struct Outcome {
    name: String,
    result: Result<(), String>,
}

/// Serves `/healthz`, `/livez` or `/readyz`: all checks of that endpoint.
pub async fn endpoint(ApiRequest { state, query, parts }: ApiRequest) -> Response<Body> {
    let endpoint = parts.uri.path().trim_start_matches('/');
    let mut outcomes = outcomes(&state, endpoint).await;
    let excluded: Vec<&str> = query.all("exclude").collect();
    outcomes.retain(|outcome| !excluded.contains(&outcome.name.as_str()));
    record(&state, endpoint, &outcomes);
    let failed = outcomes.iter().any(|outcome| outcome.result.is_err());
    match (failed, query.has("verbose")) {
        (false, false) => text(200, "ok".to_owned()),
        (false, true) => text(200, report(endpoint, &outcomes, "passed")),
        (true, _) => text(500, report(endpoint, &outcomes, "failed")),
    }
}

/// Serves one check of an endpoint, such as `/healthz/etcd`.
pub async fn check(ApiRequest { state, parts, .. }: ApiRequest) -> Response<Body> {
    let path = parts.uri.path().trim_start_matches('/');
    let (endpoint, name) = path.split_once('/').unwrap_or_default();
    let outcome = outcomes(&state, endpoint).await.into_iter().find(|outcome| outcome.name == name);
    match outcome.map(|outcome| outcome.result) {
        Some(Ok(())) => text(200, "ok".to_owned()),
        Some(Err(error)) => text(500, format!("internal server error: {error}\n")),
        None => page_not_found(),
    }
}

/// Serves `/metrics/slis`. A scrape runs the checks of liveness and readiness itself: no kubelet probes
/// this server, so their results would be old or missing.
pub async fn slis(ApiRequest { state, .. }: ApiRequest) -> Response<Body> {
    let (live, ready) = tokio::join!(outcomes(&state, "livez"), outcomes(&state, "readyz"));
    record(&state, "livez", &live);
    record(&state, "readyz", &ready);
    typed_response(200, base::metrics::CONTENT_TYPE, state.metrics.slis.page())
}

fn record(state: &State, endpoint: &str, outcomes: &[Outcome]) {
    for outcome in outcomes {
        state.metrics.slis.record(endpoint, &outcome.name, outcome.result.is_ok());
    }
}

async fn outcomes(state: &State, endpoint: &str) -> Vec<Outcome> {
    let check = |name: &str, result| Outcome { name: name.to_owned(), result };
    let mut outcomes =
        vec![check("ping", Ok(())), check("log", Ok(())), check("etcd", store(state).await)];
    outcomes.push(check("poststarthook/storage-readiness", caches(state)));
    if state.bootstrapped.get().is_some() {
        outcomes.extend(START_WRITES.map(|name| check(name, Ok(()))));
    }
    for part in (state.parts)() {
        outcomes.push(check(&format!("part/{}", part.name), part.down.map_or(Ok(()), Err)));
    }
    // A restart does not bring a plug-in back, and loses the keys that it has handed out.
    let kms = state
        .encryption
        .as_ref()
        .filter(|_| endpoint != "livez")
        .and_then(|keys| keys.kms_health());
    outcomes.extend(kms.map(|result| check("kms-providers", result)));
    if endpoint == "readyz" {
        outcomes.push(check("informer-sync", caches(state)));
        let stopping = state.stopping.is_cancelled();
        let result = if stopping { Err("process is shutting down".to_owned()) } else { Ok(()) };
        outcomes.push(check("shutdown", result));
    }
    outcomes
}

async fn store(state: &State) -> Result<(), String> {
    match tokio::time::timeout(STORE_TIMEOUT, state.registry.storage.revision()).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(status)) => Err(status.message),
        Err(_) => Err("the store did not answer in time".to_owned()),
    }
}

fn caches(state: &State) -> Result<(), String> {
    if state.registry.reflector.revision() > 0 {
        Ok(())
    } else {
        Err("the caches are not filled yet".to_owned())
    }
}

fn report(endpoint: &str, outcomes: &[Outcome], verdict: &str) -> String {
    let mut lines = String::new();
    for outcome in outcomes {
        match &outcome.result {
            Ok(()) => lines.push_str(&format!("[+]{} ok\n", outcome.name)),
            Err(_) => lines.push_str(&format!("[-]{} failed: reason withheld\n", outcome.name)),
        }
    }
    lines.push_str(&format!("{endpoint} check {verdict}\n"));
    lines
}

fn text(code: u16, body: String) -> Response<Body> {
    let mut response = typed_response(code, PLAIN_TEXT, body);
    response.headers_mut().insert("X-Content-Type-Options", HeaderValue::from_static("nosniff"));
    response
}
