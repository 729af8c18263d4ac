//! The log of `coracle run`, which stays out of the command's output unless the cluster fails.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use run::logging;
use settings::logging::LogOptions;

/// The end of the log that is shown.
const SHOWN_BYTES: u64 = 16 << 10;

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

pub fn tail(file: &File) -> std::io::Result<String> {
    let length = file.metadata()?.len();
    let start = length.saturating_sub(SHOWN_BYTES);
    let mut bytes = vec![0; (length - start) as usize];
    file.read_exact_at(&mut bytes, start)?;
    // A cut line is left out.
    Ok(String::from_utf8_lossy(&bytes).split_inclusive('\n').skip(usize::from(start > 0)).collect())
}
