//! The logs of `coracle run`: the cluster's, which stays out of the output unless the cluster fails, and the controller's.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::Context;
use run_process::logging;
use settings::logging::LogOptions;

/// The end of the log that is shown.
const SHOWN_BYTES: u64 = 16 << 10;
const ECHO_INTERVAL: Duration = Duration::from_millis(50);

/// `None` if the user has named a file, and can read it there.
pub struct ClusterLog(Option<Arc<File>>);

impl ClusterLog {
    pub fn start(path: Option<&Path>, options: &LogOptions) -> anyhow::Result<Self> {
        let file = Arc::new(match path {
            Some(path) => File::create(path)
                .with_context(|| format!("--cluster-log: cannot write {}", path.display()))?,
            // It has no name, so it cannot be left behind.
            None => tempfile::tempfile().context("cannot create a temporary file; check TMPDIR")?,
        });
        logging::start_into(options, file.clone());
        Ok(Self(path.is_none().then_some(file)))
    }

    pub fn show(&self) {
        match self.0.as_deref().map(tail) {
            Some(Ok(text)) if !text.is_empty() => eprint!("the cluster's log ends with:\n{text}"),
            Some(Err(error)) => eprintln!("warning: cannot read the cluster's log: {error}"),
            Some(Ok(_)) | None => {}
        }
    }
}

/// The controller's output in a file, from which a thread may copy it to standard error.
pub struct Echo {
    file: File,
    /// Dropping the sender ends the thread.
    copier: Option<(mpsc::Sender<()>, JoinHandle<()>)>,
}

impl Echo {
    pub fn create(is_shown: bool) -> anyhow::Result<Self> {
        let named = tempfile::NamedTempFile::new()
            .context("cannot create a temporary file; check TMPDIR")?;
        let (mut reader, (running, ended)) = (named.reopen()?, mpsc::channel());
        let copy = move || loop {
            let is_last = ended.recv_timeout(ECHO_INTERVAL) != Err(mpsc::RecvTimeoutError::Timeout);
            if std::io::copy(&mut reader, &mut std::io::stderr()).is_err() || is_last {
                return;
            }
        };
        Ok(Self {
            file: named.into_file(),
            copier: is_shown.then(|| (running, std::thread::spawn(copy))),
        })
    }

    pub fn file(&self) -> std::io::Result<File> {
        self.file.try_clone()
    }

    /// Returns the end of the output.
    pub fn finish(self) -> std::io::Result<String> {
        tail(&self.file)
    }
}

impl Drop for Echo {
    fn drop(&mut self) {
        if let Some((running, copier)) = self.copier.take() {
            drop(running);
            copier.join().unwrap_or_default();
        }
    }
}

fn tail(file: &File) -> std::io::Result<String> {
    let length = file.metadata()?.len();
    let start = length.saturating_sub(SHOWN_BYTES);
    let mut bytes = vec![0; (length - start) as usize];
    file.read_exact_at(&mut bytes, start)?;
    // A cut line is left out.
    Ok(String::from_utf8_lossy(&bytes).split_inclusive('\n').skip(usize::from(start > 0)).collect())
}
