//! The wait until the controller is ready, as far as the cluster can tell.

use std::time::Duration;

use tokio::net::TcpStream;
use tokio::time::{Instant, sleep};

use super::start::TestCluster;

const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// A controller that has made requests but watches nothing counts as ready after this.
const WATCH_TIMEOUT: Duration = Duration::from_secs(3);
/// Its other caches and its workers start within this time after its last request.
const QUIET: Duration = Duration::from_millis(250);
const QUIET_TIMEOUT: Duration = Duration::from_secs(3);

impl TestCluster {
    /// Returns once `user` watches, has made no request for a moment, and listens for its webhooks.
    pub async fn until_ready(&self, user: &str) {
        let recorder = &self.running.recorder;
        while recorder.verbs_of(user).is_empty() {
            sleep(CHECK_INTERVAL).await;
        }
        let first = Instant::now();
        while !recorder.verbs_of(user).contains("watch") && first.elapsed() < WATCH_TIMEOUT {
            sleep(CHECK_INTERVAL).await;
        }
        if let Some(webhooks) = &self.webhooks {
            while TcpStream::connect(webhooks.address).await.is_err() {
                sleep(CHECK_INTERVAL).await;
            }
        }
        recorder.is_quiet(QUIET, QUIET_TIMEOUT).await;
    }
}
