//! The save and the reset of a running cluster, and their routes.

use std::sync::Arc;

use anyhow::Context;
use async_trait::async_trait;
use axum::Router;
use axum::extract::{self, Request};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use axum::routing::{get, post};
use base::clock::Clock;
use bytes::Bytes;
use resources::custom_resource::status::is_true;
use run_process::control::{PREFIX, Refusal};
use store::{DeleteRangeRequest, KeyRange, PutRequest, Store};
use tokio::sync::{Mutex, RwLock};

use super::difference::{DEFINITIONS, Difference};
use super::{Keys, State, snapshot};

/// A write that was under way when its component stopped can land after the first reading of the store.
const ROUNDS: usize = 3;

/// The components of a cluster. Their expectations and their records of ended pods do not survive a reset.
#[async_trait]
pub trait Restartable: Send + Sync {
    async fn halt(&self);

    /// Waits until the API follows a CustomResourceDefinition that was written past it.
    async fn until_served(&self, name: &str) -> anyhow::Result<()>;

    /// Starts them afresh, and returns when the cluster is ready.
    async fn restart(&self) -> anyhow::Result<()>;
}

pub struct States {
    store: Arc<dyn Store>,
    components: Arc<dyn Restartable>,
    clock: Clock,
    keys: Option<Keys>,
    /// The target of a reset without a file. Locked throughout a save or a reset.
    kept: Mutex<Option<State>>,
    /// Shared by the clients' running writes. Held for whole requests: one that has passed admission must not
    /// land in a namespace that the reset has removed meanwhile.
    writes: RwLock<()>,
}

type Shared = extract::State<Arc<States>>;

impl States {
    pub fn new(
        store: Arc<dyn Store>,
        components: Arc<dyn Restartable>,
        clock: Clock,
        keys: Option<Keys>,
    ) -> Arc<Self> {
        let (kept, writes) = (Mutex::default(), RwLock::default());
        Arc::new(Self { store, components, clock, keys, kept, writes })
    }

    pub async fn objects(&self) -> anyhow::Result<Vec<serde_json::Value>> {
        let entries = snapshot::lasting(&*self.store).await?;
        Ok(entries
            .values()
            .filter_map(|value| Some(objects::object::decode(value).ok()?.0))
            .collect())
    }

    /// Makes the present state the target of resets without a file.
    pub async fn keep(&self) -> anyhow::Result<()> {
        let mut kept = self.kept.lock().await;
        *kept = Some(self.present().await?);
        Ok(())
    }

    async fn present(&self) -> anyhow::Result<State> {
        Ok(State {
            saved_at: self.clock.now().as_second(),
            keys: self.keys.clone(),
            entries: snapshot::lasting(&*self.store).await?,
        })
    }

    async fn reset(self: Arc<Self>, given: Option<State>) -> Result<(), Refusal> {
        let kept = self.kept.lock().await;
        let saved = given.as_ref().or(kept.as_ref()).ok_or_else(|| {
            Refusal::conflict("no state is saved; run `coracle test save` first, or give a file")
        })?;
        self.components.halt().await;
        let held = self.writes.write().await;
        let written = self.write_forward(saved).await;
        // The components may call webhooks, which may write.
        drop(held);
        let restarted = self.components.restart().await;
        Ok(written.and(restarted).context("the reset is incomplete")?)
    }

    async fn write_forward(&self, saved: &State) -> anyhow::Result<()> {
        for _ in 0..ROUNDS {
            let now = snapshot::current(&*self.store).await?;
            let difference = Difference::between(&now, &saved.entries);
            if difference.is_empty() {
                break;
            }
            for key in difference.deletions {
                let request = DeleteRangeRequest { range: KeyRange::single(key), prev_kv: false };
                self.store.delete_range(request).await?;
            }
            self.put(&difference.containers).await?;
            for (key, value) in &difference.containers {
                if let Some(name) = key.strip_prefix(DEFINITIONS).filter(|_| is_in_effect(value)) {
                    self.components.until_served(&String::from_utf8_lossy(name)).await?;
                }
            }
            self.put(&difference.contents).await?;
        }
        Ok(())
    }

    /// One key in each revision: a watcher that resumed inside of one would lose the rest of it.
    async fn put(&self, entries: &[(Bytes, Bytes)]) -> anyhow::Result<()> {
        for (key, value) in entries {
            let (key, value) = (key.clone(), value.clone());
            self.store.put(PutRequest { key, value, ..PutRequest::default() }).await?;
        }
        Ok(())
    }

    pub fn routes(self: &Arc<Self>) -> Router {
        let routes = Router::new().route("/state", get(download).post(save));
        routes.route("/reset", post(reset)).with_state(self.clone())
    }

    /// Makes the writes that reach `api` wait during a reset.
    pub fn holding_writes(self: &Arc<Self>, api: Router) -> Router {
        api.layer(from_fn_with_state(self.clone(), hold))
    }
}

/// False for a definition that was not served when it was saved, or was on its way out.
fn is_in_effect(definition: &[u8]) -> bool {
    serde_json::from_slice(definition).is_ok_and(|definition: serde_json::Value| {
        is_true(&definition, "Established") && definition["metadata"]["deletionTimestamp"].is_null()
    })
}

async fn hold(extract::State(states): Shared, request: Request, next: Next) -> Response {
    let is_write = !request.method().is_safe() && !request.uri().path().starts_with(PREFIX);
    let _running = if is_write { Some(states.writes.read().await) } else { None };
    next.run(request).await
}

async fn download(extract::State(states): Shared) -> Result<String, Refusal> {
    let _no_reset = states.kept.lock().await;
    states.present().await?.encode().map_err(Refusal::conflict)
}

async fn save(extract::State(states): Shared) -> Result<(), Refusal> {
    Ok(states.keep().await?)
}

async fn reset(extract::State(states): Shared, file: Bytes) -> Result<(), Refusal> {
    let given = (!file.is_empty()).then(|| State::decode(file)).transpose();
    let given = given.map_err(|error| Refusal::bad_request(format!("the state: {error}")))?;
    // A task of its own, so that a client that leaves does not leave half a reset.
    base::task::spawn_for_result(states.reset(given)).await.context("the reset has failed")?
}
