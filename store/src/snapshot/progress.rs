//! Progress reports of long file operations.

/// The current phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// The file's hash.
    Checking,
    Reading,
    Writing,
}

/// Bytes of one phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    pub phase: Phase,
    pub done: u64,
    pub total: u64,
}

/// The progress callback. Called often.
pub type OnProgress<'a> = &'a dyn Fn(Progress);

/// Reports the bytes that are written of a file of `total` bytes.
pub(super) fn writing(total: u64, on_progress: OnProgress<'_>) -> impl FnMut(u64) {
    move |done| on_progress(Progress { phase: Phase::Writing, done, total })
}
