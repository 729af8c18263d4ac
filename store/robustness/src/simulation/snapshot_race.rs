//! Fault: a follower builds a snapshot while it installs a newer one.
//!
//! ```text
//!  follower    ├──────────────── builds its snapshot ────────────────┤
//!              ├───── receives nothing ─────┤ installs the leader's
//!  the others      take a snapshot, purge
//! ```

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use store::simulation::delay_background_work;
use tokio::time::{Instant, sleep};

use super::member::Member;
use super::network::{Executor, Job, MILLI, Nanos, SimulatedNetwork};

/// Time for new entries before the others' snapshot, and for that snapshot before their purge.
const STEP: Duration = Duration::from_millis(200);
/// A leader purges only after its appends to the follower have timed out.
const OUTAGE: Nanos = 1200 * MILLI;
const BUILD: Duration = Duration::from_millis(2200);
/// Time for which the follower's current snapshot is watched.
pub const RACE: Nanos = 2600 * MILLI;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The results of a run's races. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Races {
    overtaken: Arc<AtomicU64>,
    broken: Arc<OnceLock<String>>,
}

impl Races {
    /// Number of builds during which a newer snapshot became the current one.
    pub fn overtaken(&self) -> u64 {
        self.overtaken.load(Ordering::SeqCst)
    }

    /// The first time that a current snapshot was replaced by an older one.
    pub fn broken(&self) -> Option<String> {
        self.broken.get().cloned()
    }

    pub fn begin(
        &self,
        network: &SimulatedNetwork,
        members: &[Member],
        follower: &Member,
        now: Nanos,
    ) {
        network.block_until(&follower.url, now + OUTAGE);
        let (races, name) = (self.clone(), follower.name.clone());
        let job: Job = Box::new(move |here| Box::pin(races.build_slowly(here, name)));
        drop(network.run_at(&follower.url, job));
        for other in members.iter().filter(|other| other.name != follower.name) {
            let job: Job = Box::new(|here| Box::pin(replace_log(here)));
            drop(network.run_at(&other.url, job));
        }
    }

    async fn build_slowly(self, here: Executor, name: String) {
        let (began, held) = (Instant::now(), here.store.facts().last_log_index);
        delay_background_work(BUILD);
        here.store.begin_snapshot();
        let mut newest = 0;
        while began.elapsed() < Duration::from_nanos(RACE) {
            sleep(POLL_INTERVAL).await;
            let Some(current) = here.store.current_snapshot_index().await else { return };
            if current < newest {
                self.broken.get_or_init(|| {
                    format!("the snapshot of {name} went back from entry {newest} to {current}")
                });
            }
            if (newest..current).contains(&held) && began.elapsed() < BUILD {
                self.overtaken.fetch_add(1, Ordering::SeqCst);
            }
            newest = current;
        }
    }
}

async fn replace_log(here: Executor) {
    sleep(STEP).await;
    here.store.begin_snapshot();
    sleep(STEP).await;
    here.store.purge_covered_entries().await;
}
