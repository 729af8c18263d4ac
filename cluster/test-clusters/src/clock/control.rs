//! The routes of the clock, and its advance in one jump or from timer to timer.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::State;
use axum::routing::{get, post};
use axum::{Json, Router};
use base::clock::Clock;
use base::duration::format;
use jiff::SignedDuration;
use run_process::control::Refusal;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::protocol::{Advance, Distance, MAX_OFFSET_SECONDS, MAX_OFFSET_YEARS, Reading};
use crate::report::Activity;

/// Time without requests in which a change reaches those who watch it. Built-in controllers need no more, since
/// the clock knows when they have work.
const QUIET: Duration = Duration::from_millis(25);
/// Longest wait for rest before and after a jump, which goes ahead in a busy cluster too.
const JUMP_TIMEOUT: Duration = Duration::from_secs(2);
/// Longest wait for rest at a step, which must not go ahead without it.
const STEP_TIMEOUT: Duration = Duration::from_secs(30);
/// Enough for an autoscaler's rounds of a week.
const MAX_STEPS: usize = 50_000;

struct Control {
    clock: Clock,
    activity: Activity,
    /// Held during an advance, so that those of several callers add up.
    turn: Mutex<()>,
}

pub fn routes(clock: &Clock, activity: &Activity) -> Router {
    let control =
        Control { clock: clock.clone(), activity: activity.clone(), turn: Mutex::new(()) };
    Router::new()
        .route("/clock", get(read))
        .route("/clock/advance", post(advance))
        .with_state(Arc::new(control))
}

async fn read(State(control): State<Arc<Control>>) -> Json<Reading> {
    Json(Reading::of(&control.clock))
}

async fn advance(
    State(control): State<Arc<Control>>,
    body: Bytes,
) -> Result<Json<Reading>, Refusal> {
    let request: Advance = serde_json::from_slice(&body).map_err(Refusal::bad_request)?;
    let distance: Distance =
        request.by.parse().map_err(|error| Refusal::bad_request(format!("by: {error}")))?;
    let _turn = control.turn.lock().await;
    let by = length(distance, control.clock.offset())?;
    match request.step {
        true => control.step(by).await?,
        false => control.jump(by).await,
    }
    Ok(Json(Reading::of(&control.clock)))
}

/// The advance that `distance` means for a clock at `offset` from real time.
fn length(distance: Distance, offset: SignedDuration) -> Result<Duration, Refusal> {
    match distance {
        Distance::ToNow if offset.is_positive() => Err(Refusal::conflict(format!(
            "the clock is {} ahead of real time and cannot go back; start in the past with --clock-start",
            format(offset.unsigned_abs())
        ))),
        Distance::ToNow => Ok(offset.unsigned_abs()),
        Distance::By(by)
            if offset.as_secs().saturating_add_unsigned(by.as_secs()) > MAX_OFFSET_SECONDS =>
        {
            Err(Refusal::conflict(format!(
                "the clock stays within {MAX_OFFSET_YEARS} years of real time"
            )))
        }
        Distance::By(by) => Ok(by),
    }
}

impl Control {
    /// The rest before the jump lets the reactions to the caller's last writes get their times from before it.
    async fn jump(&self, by: Duration) {
        let before = self.rest(JUMP_TIMEOUT).await;
        self.clock.advance(by);
        if let Err(error) = before.and(self.rest(JUMP_TIMEOUT).await) {
            tracing::debug!(%error, "the clock has jumped in a busy cluster");
        }
    }

    async fn step(&self, by: Duration) -> Result<(), Refusal> {
        let mut left = by;
        let stopped = |left: Duration, why: String| {
            let (done, all) = (format(by - left), format(by));
            Refusal::timeout(format!("the clock stopped after {done} of {all}: {why}"))
        };
        for _ in 0..MAX_STEPS {
            self.rest(STEP_TIMEOUT).await.map_err(|error| stopped(left, error.to_string()))?;
            if left.is_zero() {
                return Ok(());
            }
            let step = self.clock.next_due().map_or(left, |due| due.min(left));
            self.clock.advance(step);
            left -= step;
        }
        Err(stopped(left, format!("an advance has {MAX_STEPS} steps at most; leave out --step")))
    }

    /// Waits until the API is quiet and no built-in part has work that is due.
    async fn rest(&self, limit: Duration) -> anyhow::Result<()> {
        let begun = Instant::now();
        loop {
            self.activity.quiet(QUIET, limit).await?;
            if self.clock.next_due() != Some(Duration::ZERO) {
                return Ok(());
            }
            anyhow::ensure!(
                begun.elapsed() < limit,
                "a built-in controller was still at work after {}",
                format(limit)
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::Work;

    const HOUR: Duration = Duration::from_secs(3600);

    fn control() -> Control {
        let clock = Clock::adjustable(SignedDuration::ZERO);
        Control { clock, activity: Activity::default(), turn: Mutex::new(()) }
    }

    #[test]
    fn the_clock_goes_neither_back_nor_beyond_its_limit() {
        let at = |distance, hours| {
            length(distance, SignedDuration::from_hours(hours)).map_err(|error| error.to_string())
        };
        assert_eq!(at(Distance::ToNow, -2), Ok(2 * HOUR));
        assert_eq!(at(Distance::ToNow, 0), Ok(Duration::ZERO));
        assert!(at(Distance::ToNow, 2).is_err_and(|error| error.contains("2h0m0s ahead")));
        assert_eq!(at(Distance::By(HOUR), 2), Ok(HOUR));
        assert!(at(Distance::By(Duration::MAX), -2).is_err_and(|error| error.contains("50 years")));
    }

    #[tokio::test(start_paused = true)]
    async fn steps_wait_for_slow_work_and_meet_each_of_its_timers() {
        let (control, mut runs) = (control(), 0);
        let hourly = async {
            let mut deadline = control.clock.deadline();
            loop {
                let due = control.clock.instant() + HOUR;
                deadline.set(Some(due));
                control.clock.sleep_until(due).await;
                tokio::time::sleep(10 * QUIET).await;
                runs += 1;
            }
        };
        tokio::select! {
            result = control.step(24 * HOUR + HOUR / 2) => result.unwrap(),
            () = hourly => {}
        }
        assert_eq!((runs, control.clock.offset()), (24, SignedDuration::from_mins(24 * 60 + 30)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_busy_cluster_stops_steps_but_no_jump() {
        let control = control();
        let _busy = control.activity.begin(Work::Write("a loop".into()));
        let error = control.step(HOUR).await.unwrap_err().to_string();
        assert!(error.contains("after 0s of 1h0m0s") && error.contains("a loop"), "{error}");
        control.jump(HOUR).await;
        assert_eq!(control.clock.offset(), SignedDuration::from_hours(1));
    }
}
