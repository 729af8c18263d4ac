//! The routes `/nodes`, and the interface of the nodes behind them.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use axum::extract::{Path, State};
use axum::routing::{delete, get, post};
use axum::{Json, Router};
use run_process::control::Refusal;
use serde::{Deserialize, Serialize};

/// Everything that is absent has its default.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct NewNode {
    pub name: Option<String>,
    pub labels: BTreeMap<String, String>,
    /// Quantities.
    pub cpu: Option<String>,
    pub memory: Option<String>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct NodeSummary {
    pub name: String,
    pub state: NodeState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum NodeState {
    Running,
    Stopped,
}

/// The nodes of a test cluster. A change returns once the Node object shows it.
#[async_trait]
pub trait Fleet: Send + Sync {
    async fn list(&self) -> Vec<NodeSummary>;

    async fn add(&self, node: NewNode) -> Result<NodeSummary, Refusal>;

    /// Idempotent.
    async fn set_state(&self, name: &str, state: NodeState) -> Result<(), Refusal>;

    async fn remove(&self, name: &str) -> Result<(), Refusal>;
}

/// By name, because the API server's route has a parameter too.
#[derive(Deserialize)]
struct Named {
    name: String,
}

type Shared = State<Arc<dyn Fleet>>;

pub fn routes(fleet: Arc<dyn Fleet>) -> Router {
    let list = |State(fleet): Shared| async move { Json(fleet.list().await) };
    let set = |state: NodeState| {
        post(move |State(fleet): Shared, Path(Named { name }): Path<Named>| async move {
            fleet.set_state(&name, state).await
        })
    };
    let remove = |State(fleet): Shared, Path(Named { name }): Path<Named>| async move {
        fleet.remove(&name).await
    };
    Router::new()
        .route("/nodes", get(list).post(add))
        .route("/nodes/{name}", delete(remove))
        .route("/nodes/{name}/start", set(NodeState::Running))
        .route("/nodes/{name}/stop", set(NodeState::Stopped))
        .with_state(fleet)
}

async fn add(State(fleet): Shared, body: bytes::Bytes) -> Result<Json<NodeSummary>, Refusal> {
    let node: NewNode = serde_json::from_slice(&body).map_err(Refusal::bad_request)?;
    fleet.add(node).await.map(Json)
}
