//! The authority that the token files name, which a rollover changes.

use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use certs::cluster::Bundle;
use certs::x509::Certificate;
use local::data_dir::Entry;

use crate::token::{AGENT_FILE, SERVER_FILE, Token, WITNESS_FILE};

/// Less than the shortest pace of a rollover.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// The cluster's authorities without an announced successor, by which no joining host could verify a server yet.
pub fn authorities(data_dir: &Path) -> anyhow::Result<String> {
    let pki = Entry::Pki.at(data_dir);
    let mut all = Certificate::all_from_pem(&base::textfile::read(&pki.join("ca.crt"))?)?;
    if pki.join("ca.next.key").exists()
        && let Ok(Some(successor)) = Bundle::read(&pki.join("ca.next.crt"))
        && all.len() > 1
    {
        all.retain(|one| one != successor.first());
    }
    Ok(all.iter().map(Certificate::to_pem).collect())
}

/// Keeps a new pin from bringing back a token that is being rotated.
pub fn lock_token_files() -> MutexGuard<'static, ()> {
    static WRITING: Mutex<()> = Mutex::new(());
    WRITING.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Rewrites the token files whenever another authority signs. Never returns.
pub async fn follow(data_dir: PathBuf) {
    let mut pinned = authorities(&data_dir).unwrap_or_default();
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        // The rotation of certificates reports a file that cannot be read.
        let Ok(present) = authorities(&data_dir) else { continue };
        if present != pinned
            && let Err(error) = rewrite(&data_dir, &present)
        {
            tracing::warn!("the token files name a former CA until the next start: {error:#}");
        }
        pinned = present;
    }
}

fn rewrite(data_dir: &Path, authorities: &str) -> anyhow::Result<()> {
    let _lock = lock_token_files();
    for path in [SERVER_FILE, AGENT_FILE, WITNESS_FILE].map(|name| data_dir.join(name)) {
        if path.exists() {
            Token::read(&path)?.write(&path, authorities)?;
        }
    }
    Ok(())
}
