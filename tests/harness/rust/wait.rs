//! Polls until a condition is true.

use std::fmt::Debug;
use std::time::{Duration, Instant};

/// Polling interval.
const INTERVAL: Duration = Duration::from_millis(20);
/// Far longer than anything takes on a busy two-core machine; only a failing test reaches it.
pub const TIMEOUT: Duration = Duration::from_secs(90);

/// Polls until `look` returns a value.
///
/// # Panics
/// After [`TIMEOUT`], with the last error.
pub fn until<T, E: Debug>(what: &str, mut look: impl FnMut() -> Result<T, E>) -> T {
    let start = Instant::now();
    loop {
        match look() {
            Ok(value) => return value,
            Err(last) if start.elapsed() > TIMEOUT => {
                panic!("waited {TIMEOUT:?} for {what}; last: {last:?}")
            }
            Err(_) => std::thread::sleep(INTERVAL),
        }
    }
}

/// Waits until `holds`.
pub fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    until(what, || holds().then_some(()).ok_or("not yet"));
}
