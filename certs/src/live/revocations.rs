//! Current revocation lists, for closing open connections.

use std::sync::Arc;

use rustls::pki_types::CertificateDer;
use tokio::sync::watch;

use super::{RevocationFile, Revoked};
use crate::error::Error;
use crate::watched::{CHECK_INTERVAL, Watched};

/// Revocation lists that follow their file while [`Revocations::follow`] runs.
pub struct Revocations {
    lists: Watched<Revoked>,
    current: watch::Sender<Arc<Revoked>>,
}

impl Revocations {
    pub fn open(file: RevocationFile) -> Result<Arc<Self>, Error> {
        let paths = vec![file.path().to_owned()];
        let lists = Watched::new("revocation lists", paths, move || file.read().map(Arc::new))?;
        let current = watch::Sender::new(lists.current());
        Ok(Arc::new(Self { lists, current }))
    }

    /// Checks the file every second; never returns.
    pub async fn follow(&self) {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let current = self.lists.current();
            self.current.send_if_modified(|known| {
                let changed = !Arc::ptr_eq(known, &current);
                *known = current;
                changed
            });
        }
    }

    /// Waits until a certificate of `chain` is revoked.
    pub async fn revoked(&self, chain: &[CertificateDer<'_>]) {
        let mut current = self.current.subscribe();
        // The sender lives as long as `self`.
        let _ = current.wait_for(|revoked| revoked.names_any_of(chain)).await;
    }
}
