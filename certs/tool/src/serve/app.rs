//! Shared state of the endpoints.

use std::path::PathBuf;
use std::sync::Arc;

use certs::x509::{Issuer, Responder};
use time::Duration;
use tokio::sync::Semaphore;

use super::answer::Failure;
use crate::bundle::Pools;
use crate::config::Profile;
use crate::database::Database;
use crate::signer::Signer;

/// Endpoints whose prerequisites are missing here are disabled.
pub(super) struct App {
    pub signer: Signer,
    pub database: Option<Arc<dyn Database>>,
    pub responder: Option<(Responder, Duration)>,
    /// Trusted roots, instead of the system's.
    pub ca_bundle: Option<PathBuf>,
    /// Certificates for building chains, or the reason why there are none.
    pub pools: Result<Pools, String>,
    /// True if sign requests may ask for a bundle.
    pub bundles_what_it_signs: bool,
    /// Permits for CPU-bound work, one per processor.
    pub cpu_permits: Semaphore,
}

impl Default for App {
    fn default() -> Self {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        Self {
            signer: Signer::default(),
            database: None,
            responder: None,
            ca_bundle: None,
            pools: Err("no roots are known (-ca-bundle)".to_owned()),
            bundles_what_it_signs: false,
            cpu_permits: Semaphore::new(processors),
        }
    }
}

impl App {
    pub fn issuer(&self) -> Option<&Issuer> {
        self.signer.issuer.as_deref()
    }

    pub fn responder(&self) -> Option<(&Responder, Duration)> {
        self.responder.as_ref().map(|(responder, interval)| (responder, *interval))
    }

    /// A locally configured profile. Others of a remote server are not available to clients, because
    /// requests to it are authenticated with this server's key.
    pub fn profile(&self, name: &str) -> Result<&Profile, Failure> {
        let config = &self.signer.config;
        let is_forwarded = self.signer.remote.is_some() || config.default.remote.is_some();
        let profile = if is_forwarded { config.exact_profile(name) } else { config.profile(name) };
        Ok(profile?)
    }

    /// Runs CPU-bound work, such as generating an RSA key, on the blocking thread pool.
    pub async fn run_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Failure> {
        let _permit = self.cpu_permits.acquire().await.expect("the semaphore is never closed");
        let result = base::task::spawn_blocking(work).await;
        result.map_err(|_| Failure::internal("the request was interrupted"))
    }
}
