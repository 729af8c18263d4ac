//! A value built from files and rebuilt when they change.
//!
//! Changes are detected on use, not by notification: at most once a second the files' modification
//! times, sizes and inodes are compared. An idle process does no work, and files that are replaced by
//! renaming a directory (as Kubernetes mounts secrets) are noticed like any other.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use crate::error::Error;

/// Minimum time between two checks of the files.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

type Build<T> = Box<dyn Fn() -> Result<Arc<T>, Error> + Send + Sync>;

/// Modification time, size and inode of a file; `None` if it does not exist.
type Stamp = Option<(i64, i64, u64, u64)>;

pub(crate) struct Watched<T> {
    purpose: &'static str,
    paths: Vec<PathBuf>,
    build: Build<T>,
    state: Mutex<State<T>>,
}

struct State<T> {
    current: Arc<T>,
    stamps: Vec<Stamp>,
    next_check: Instant,
    failure: Failure,
}

/// Outcome of the last change.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Failure {
    None,
    /// Not usable, perhaps because only one file of a pair has been replaced so far.
    Suspected,
    Logged,
}

impl<T> Watched<T> {
    /// Builds the first value; fails if that fails.
    pub fn new(
        purpose: &'static str,
        paths: Vec<PathBuf>,
        build: impl Fn() -> Result<Arc<T>, Error> + Send + Sync + 'static,
    ) -> Result<Self, Error> {
        // Taken before the files are read, so that the next check sees a change during the read.
        let stamps = paths.iter().map(|path| stamp(path)).collect();
        let current = build()?;
        let state = State {
            current,
            stamps,
            next_check: Instant::now() + CHECK_INTERVAL,
            failure: Failure::None,
        };
        Ok(Self { purpose, paths, build: Box::new(build), state: Mutex::new(state) })
    }

    pub fn current(&self) -> Arc<T> {
        self.at(Instant::now())
    }

    /// The value as of `now`. If rebuilding fails the former value stays. If it fails again at the next
    /// check the reason is logged, once per change of the files.
    pub fn at(&self, now: Instant) -> Arc<T> {
        let mut state = self.state.lock().expect("building a configuration does not panic");
        if now < state.next_check {
            return Arc::clone(&state.current);
        }
        state.next_check = now + CHECK_INTERVAL;
        let stamps: Vec<Stamp> = self.paths.iter().map(|path| stamp(path)).collect();
        if stamps == state.stamps && state.failure != Failure::Suspected {
            return Arc::clone(&state.current);
        }
        let again = stamps == state.stamps;
        state.stamps = stamps;
        match (self.build)() {
            Ok(anew) => {
                tracing::info!("reloaded the certificates of {}", self.purpose);
                state.current = anew;
                state.failure = Failure::None;
            }
            Err(_) if !again => state.failure = Failure::Suspected,
            Err(error) => {
                state.failure = Failure::Logged;
                tracing::error!(
                    "the changed certificates of {} cannot be used, the former ones stay in use: {}",
                    self.purpose,
                    base::error::chain(&error)
                );
            }
        }
        Arc::clone(&state.current)
    }
}

fn stamp(path: &Path) -> Stamp {
    let metadata = std::fs::metadata(path).ok()?;
    Some((metadata.mtime(), metadata.mtime_nsec(), metadata.size(), metadata.ino()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_valid_change_is_loaded_and_an_invalid_one_is_not() {
        let directory = tempfile::tempdir().expect("temporary directory");
        let path = directory.path().join("number");
        let write = |text: &str| std::fs::write(&path, text).expect("written");
        write("1");
        let read = path.clone();
        let watched = Watched::new("a test", vec![path.clone()], move || {
            let text = std::fs::read_to_string(&read)
                .map_err(|source| Error::Read { path: read.clone(), source })?;
            let number =
                text.parse::<u32>().map_err(|error| Error::malformed(&read, "number", error))?;
            Ok(Arc::new(number))
        })
        .expect("a number");
        let later = |seconds| Instant::now() + Duration::from_secs(seconds);
        write("22");
        assert_eq!(*watched.at(Instant::now()), 1, "checked too early");
        assert_eq!(*watched.at(later(2)), 22);
        write("broken");
        assert_eq!(*watched.at(later(4)), 22);
        std::fs::remove_file(&path).expect("removed");
        assert_eq!(*watched.at(later(6)), 22);
        write("333");
        assert_eq!(*watched.at(later(8)), 333);
    }
}
