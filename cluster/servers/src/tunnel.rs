//! The route at which agents open their tunnels.

use axum::body::Body;
use axum::http::header::{CONNECTION, UPGRADE};
use axum::http::{Request, StatusCode};
use axum::response::{IntoResponse, Response};
use http_client::reverse::PROTOCOL;
use http_server::Upgrade;
use objects::Identity;
use run_process::control::Refusal;
use tokio_util::sync::CancellationToken;

#[derive(Clone)]
pub struct Entrance {
    pub tunnels: apiserver::Tunnels,
    pub stop: CancellationToken,
}

impl Entrance {
    /// The node is the one in the client's certificate, so nobody opens a tunnel for another.
    pub fn admit(self, mut request: Request<Body>) -> Response {
        let user = request.extensions().get::<Identity>().filter(|user| user.is_in("system:nodes"));
        let Some(node) =
            user.and_then(|user| user.user.strip_prefix("system:node:")).map(str::to_owned)
        else {
            return Refusal::new(403, "", "the client certificate of a node is needed")
                .into_response();
        };
        let is_asked = request.headers().get(UPGRADE).is_some_and(|protocol| protocol == PROTOCOL);
        let Some(mut upgrade) = request.extensions_mut().remove::<Upgrade>().filter(|_| is_asked)
        else {
            return Refusal::new(400, "", format!("an upgrade to {PROTOCOL} is expected"))
                .into_response();
        };
        base::task::spawn(async move {
            let Ok(stream) = upgrade.stream().await else { return };
            self.tunnels.hold(&node, stream, self.stop.run_until_cancelled(upgrade.ended())).await;
        });
        (StatusCode::SWITCHING_PROTOCOLS, [(CONNECTION, "Upgrade"), (UPGRADE, PROTOCOL)])
            .into_response()
    }
}
