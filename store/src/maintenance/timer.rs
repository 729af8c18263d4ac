//! Waits on the store's clock.

use std::time::Duration;

use crate::clock::Clock;

/// Waits for `duration`, which may be longer than the clock's longest sleep.
pub(super) async fn sleep(clock: &dyn Clock, duration: Duration) {
    let deadline = clock.now().saturating_add(duration);
    while clock.now() < deadline {
        clock.sleep_until(deadline).await;
    }
}
