//! A pause from its beginning to its end.

use std::fs;
use std::io;
use std::path::PathBuf;
use std::sync::mpsc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use tokio::sync::{Semaphore, SemaphorePermit};

use super::freezer::{Frozen, continue_all, descendants, thaw};
use super::{MappedFiles, Writers};
use crate::checkpoint::blocking;
use crate::kubelet::NodeHandle;
use crate::pod::shared::Shared;
use crate::runtime::host::processes::PodProcesses;

/// A backup gives up on volumes rather than keep their pods paused for longer.
pub const MAX_PAUSE: Duration = Duration::from_secs(30);
const TURN_POLL: Duration = Duration::from_millis(20);
/// The end of one pause would end another of the same pod.
static TURN: Semaphore = Semaphore::const_new(1);

/// The pods that can write to some volumes stand still until this is dropped.
///
/// Their probes wait, and one that has met the pause does not count. A note in the node's directory lists what was
/// paused, for a start after a crash. The holder asks [`Self::is_over_limit`] as it works, and waits for no network.
pub struct Pause {
    writers: Writers,
    watchdog: Option<Watchdog>,
    note: PathBuf,
    begun: Instant,
    _turn: SemaphorePermit<'static>,
}

/// A thread that resumes the pods at the limit, also if the holder of the pause hangs on a disk.
struct Watchdog {
    end: mpsc::Sender<()>,
    thread: JoinHandle<()>,
}

impl Watchdog {
    fn start(frozen: Frozen) -> io::Result<Self> {
        let (end, ended) = mpsc::channel();
        let thread = std::thread::Builder::new().name("pause".to_owned()).spawn(move || {
            let _ = ended.recv_timeout(MAX_PAUSE);
            drop(frozen);
        })?;
        Ok(Self { end, thread })
    }
}

impl Pause {
    /// Blocks, and calls `heartbeat` while another pause lasts. `paths` are the real paths of the volumes.
    pub fn begin(
        node: &NodeHandle,
        paths: &[PathBuf],
        heartbeat: &mut dyn FnMut() -> io::Result<()>,
    ) -> io::Result<Self> {
        let turn = loop {
            if let Ok(turn) = TURN.try_acquire() {
                break turn;
            }
            heartbeat()?;
            std::thread::sleep(TURN_POLL);
        };
        let writers = Writers::find(node, paths)?;
        writers
            .0
            .iter()
            .filter_map(|writer| writer.handle.as_ref())
            .for_each(|handle| handle.toggle_pause());
        let note = node.layout.pause_note();
        let mut pause = Self { writers, watchdog: None, note, begun: Instant::now(), _turn: turn };
        // Names take no blocks, so a full disk has room for them.
        fs::create_dir_all(&pause.note)?;
        for writer in &pause.writers.0 {
            fs::File::create(pause.note.join(&writer.sandbox_id))?;
        }
        let pods: Vec<&PodProcesses> =
            pause.writers.0.iter().map(|writer| &writer.processes).collect();
        pause.watchdog = Some(Watchdog::start(Frozen::new(&pods)?)?);
        Ok(pause)
    }

    /// True if the pods may run again.
    pub fn is_over_limit(&self) -> bool {
        self.begun.elapsed() > MAX_PAUSE
    }

    pub fn mapped_files(&self) -> MappedFiles {
        self.writers.mapped_files()
    }
}

impl Drop for Pause {
    fn drop(&mut self) {
        if let Some(Watchdog { end, thread }) = self.watchdog.take() {
            drop(end);
            let _ = thread.join();
        }
        for handle in self.writers.0.iter().filter_map(|writer| writer.handle.as_ref()) {
            handle.toggle_pause();
            let milliseconds = self.begun.elapsed().as_millis();
            tracing::info!(pod = handle.pod().key(), milliseconds, "a pod was paused for a backup");
        }
        if let Err(error) = fs::remove_dir_all(&self.note) {
            tracing::warn!(%error, "the note of a pause stays");
        }
    }
}

/// Resumes the pods that a killed process has left paused.
pub async fn resume_abandoned(shared: &Shared) {
    let note = shared.layout.pause_note();
    let _turn = TURN.acquire().await;
    for name in base::file::list(&note).unwrap_or_default() {
        let sandbox_id = name.to_string_lossy();
        match shared.config.runtime.processes(&sandbox_id).await {
            Ok(Some(PodProcesses::Freezer(file))) => thaw(&file),
            Ok(Some(PodProcesses::Tree(root))) => {
                blocking(move || continue_all(&descendants(root).unwrap_or_default())).await;
            }
            Ok(None) => {}
            Err(error) => return tracing::error!(%error, %sandbox_id, "a pod may stay paused"),
        }
    }
    let _ = fs::remove_dir_all(note);
}
