//! Passes each renewal of the administrator's kubeconfig on to the user's files, whose certificate would expire.

use std::path::{Path, PathBuf};
use std::time::Duration;

use local::data_dir::Entry;
use run_process::host::sudo_user::KubeconfigCopy;
use run_process::supervisor::Stage;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The cause may last, as a read-only file does.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(600);

/// Renews the contexts of a data directory. Returns false if it has to be called again. Blocks.
pub type RenewContexts = fn(&Path) -> anyhow::Result<bool>;

#[derive(Clone)]
pub(crate) struct Contexts {
    pub data_dir: PathBuf,
    pub renew: RenewContexts,
    /// Only for an isolated cluster. Otherwise this process renews the certificates itself, and the copy with them.
    pub copy: Option<KubeconfigCopy>,
}

impl Contexts {
    pub fn start(self, stage: &Stage) {
        stage.job("certificates", self, |contexts, stop| {
            stop.run_until_cancelled_owned(contexts.follow())
        });
    }

    async fn follow(self) -> anyhow::Result<()> {
        let admin = Entry::Kubeconfig.at(&self.data_dir);
        let mut passed_on = None;
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let modified = admin.metadata().and_then(|file| file.modified()).ok();
            if modified.is_none() || modified == passed_on {
                continue;
            }
            let contexts = self.clone();
            match base::task::spawn_blocking(move || contexts.pass_on()).await? {
                Ok(true) => passed_on = modified,
                Ok(false) => {}
                Err(error) => {
                    tracing::warn!("cannot renew the cluster's kubectl context: {error:#}");
                    tokio::time::sleep(PAUSE_AFTER_FAILURE).await;
                }
            }
        }
    }

    fn pass_on(&self) -> anyhow::Result<bool> {
        if let Some(copy) = &self.copy {
            copy.refresh(&Entry::Kubeconfig.at(&self.data_dir))?;
        }
        (self.renew)(&self.data_dir)
    }
}
