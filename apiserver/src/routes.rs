//! The API's routes. The server puts the handler chain around all of them (`apiserver/core/src/chain/stack.rs`).
//!
//! The chain also drops trailing slashes, and takes the requests of aggregated APIs.

use apiserver_core::chain::{ApiRequest, no_route, serve_resource};
use apiserver_core::tokens::KEY_SET_PATH;
use axum::Router;
use axum::handler::Handler;
use axum::routing::{MethodRouter, any};

use crate::{health, nonresource};

pub fn routes() -> Router {
    Router::new()
        .route("/", get(nonresource::index))
        .route("/version", get(nonresource::version))
        .route("/healthz", get(health::endpoint))
        .route("/healthz/etcd", get(health::check))
        .route("/healthz/{*check}", get(health::check))
        .route("/livez", get(health::endpoint))
        .route("/livez/{*check}", get(health::check))
        .route("/readyz", get(health::endpoint))
        .route("/readyz/{*check}", get(health::check))
        .route("/metrics", get(nonresource::metrics))
        .route("/metrics/slis", get(health::slis))
        .route("/.well-known/openid-configuration", get(nonresource::issuer_configuration))
        .route(KEY_SET_PATH, get(nonresource::issuer_keys))
        .route("/openapi/v2", get(nonresource::openapi_v2))
        .route("/openapi/v3", get(nonresource::openapi_index))
        .route("/openapi/v3/{*document}", get(nonresource::openapi_v3))
        .route("/api", get(nonresource::discovery))
        .route("/api/v1", get(nonresource::discovery))
        .route("/apis", get(nonresource::discovery))
        .route("/apis/{group}", get(nonresource::discovery))
        .route("/apis/{group}/{version}", get(nonresource::discovery))
        // Kinds are rows of a table that changes while the server runs, so the handler looks them up.
        .route("/api/v1/{*resource}", any(serve_resource))
        .route("/apis/{group}/{version}/{*resource}", any(serve_resource))
        // Other spellings of a resource's path, such as `/api//v1/pods`. The rest is 404.
        .fallback(serve_resource)
}

/// As axum's `get`, but other methods are refused with a `Status`, and without the `Allow` header that axum would add
/// even to a 401.
fn get<T: 'static>(handler: impl Handler<T, ()>) -> MethodRouter {
    any(async |request: ApiRequest| no_route(&request.parts.method)).get(handler)
}

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use http::Request;
    use objects::Identity;
    use tower::ServiceExt;

    use super::*;

    #[tokio::test]
    async fn without_the_chain_no_route_serves_even_an_administrator() {
        let others = ["/", "/api/v1", "/apis/apps/v1", "/api/v1/pods", "/unknown"];
        for path in nonresource::PATHS.into_iter().chain(others) {
            for method in ["GET", "POST"] {
                let administrator = Identity::new("admin", &["system:masters"]);
                let request = Request::builder().method(method).uri(path).extension(administrator);
                let Ok(response) = routes().oneshot(request.body(Body::empty()).unwrap()).await;
                assert_eq!(response.status(), 500, "{method} {path}");
            }
        }
    }
}
