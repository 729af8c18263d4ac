//! Shared state of all request handlers.

use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use certs::LiveTokenKeys;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::chain::{Authorizer, Gate};
use crate::encryption::Encryption;
use crate::logs::KubeletClient;
use crate::metrics::Metrics;
use crate::registry::Registry;

pub struct State {
    pub registry: Arc<Registry>,
    pub gate: Gate,
    pub authorizer: Arc<dyn Authorizer>,
    pub encryption: Option<Arc<Encryption>>,
    pub metrics: Metrics,
    pub kubelets: KubeletClient,
    /// Keys of service-account tokens.
    pub token_keys: LiveTokenKeys,
    /// Minimum duration of a watch without `timeoutSeconds`.
    pub min_request_timeout: Duration,
    /// Names of the components that run in this process.
    pub components: Mutex<Vec<Weak<str>>>,
    /// Tasks that outlive their request.
    pub tasks: TaskTracker,
    /// Cancelled when the server stops: watches and followed logs end.
    pub stopping: CancellationToken,
}
