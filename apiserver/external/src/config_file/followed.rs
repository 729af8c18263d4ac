//! A configuration file that is read again when it is used, so an idle server does no work.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use base::error::chain;
use tokio::time::Instant;

use super::file::{self, FileError};

/// Least time between two reads.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

type Parse<T> = fn(&str) -> Result<T, String>;

pub struct Followed<T> {
    path: PathBuf,
    parse: Parse<T>,
    last: Mutex<Reading<T>>,
}

struct Reading<T> {
    at: Instant,
    text: Result<String, String>,
    /// The value of the last usable text.
    value: Arc<T>,
}

impl<T> Followed<T> {
    pub fn open(path: &Path, parse: Parse<T>) -> Result<Self, FileError> {
        let first = file::read(path, |text| {
            Ok(Reading {
                at: Instant::now(),
                text: Ok(text.to_owned()),
                value: parse(text)?.into(),
            })
        })?;
        Ok(Self { path: path.to_owned(), parse, last: Mutex::new(first) })
    }

    pub fn current(&self) -> Arc<T> {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if last.at.elapsed() >= CHECK_INTERVAL {
            last.at = Instant::now();
            let text = base::textfile::read(&self.path).map_err(|error| chain(&error));
            if text != last.text {
                last.text = text.clone();
                let parsed = text.and_then(|text| (self.parse)(&text));
                log_change(&self.path, parsed.map(|value| last.value = value.into()));
            }
        }
        last.value.clone()
    }
}

fn log_change(path: &Path, outcome: Result<(), String>) {
    match outcome {
        Ok(()) => tracing::info!("reloaded {}", path.display()),
        Err(error) => {
            tracing::error!("the former content of {} stays in use: {error}", path.display())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_usable_change_is_taken_up() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "1").unwrap();
        let followed =
            Followed::<u8>::open(file.path(), |text| text.parse().map_err(|_| String::new()))
                .unwrap();
        for (text, value) in [("2", 2), ("broken", 2), ("3", 3)] {
            std::fs::write(&file, text).unwrap();
            tokio::time::advance(CHECK_INTERVAL).await;
            assert_eq!(*followed.current(), value);
        }
    }
}
