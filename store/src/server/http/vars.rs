//! The `/debug/vars` endpoint: etcd's own variables, without those of Go's runtime.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use http::header::CONTENT_TYPE;
use rustix::process::{Resource, getrlimit};
use serde_json::json;

use crate::Embedded;

pub(in crate::server) fn router(store: Arc<Embedded>) -> Router {
    Router::new().route("/debug/vars", any(serve)).with_state(store)
}

async fn serve(method: http::Method, State(store): State<Arc<Embedded>>) -> Response {
    if let Some(refusal) = super::not_get(&method) {
        return refusal;
    }
    let leadership = *store.leadership().borrow();
    let measures = store.measures();
    let body = json!({
        "file_descriptor_limit": getrlimit(Resource::Nofile).current,
        "raft.status": {
            "id": format!("{:x}", store.member_id()),
            "term": leadership.term,
            "commit": measures.committed_index,
            "lead": format!("{:x}", leadership.leader.unwrap_or(0)),
            "raftState": if leadership.leads { "StateLeader" } else { "StateFollower" },
            "applied": measures.applied_index,
        },
    });
    ([(CONTENT_TYPE, "application/json; charset=utf-8")], body.to_string()).into_response()
}

#[cfg(test)]
mod tests {
    use crate::server::testing::Served;

    #[tokio::test]
    async fn an_only_member_names_itself_as_the_leader() {
        let served = Served::start().await;
        let (status, body) = served.get("/debug/vars").await;
        assert_eq!(status, 200);
        let vars: serde_json::Value = serde_json::from_str(&body).expect("it is JSON");
        let raft = &vars["raft.status"];
        assert_eq!((&raft["lead"], &raft["raftState"]), (&raft["id"], &"StateLeader".into()));
        served.stop().await;
    }
}
