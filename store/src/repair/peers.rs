//! Copies of values on other members, and the verdict that there is none.

use std::io;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use base::order::Order;
use store_proto::peer as pb;
use store_proto::peer::question::Question;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::lost::{self, Reminder};
use crate::embedded::Embedded;
use crate::failure::Failure;
use crate::peer::wire::expect_answer;
use crate::tracked::spawn_until;
use crate::values::{Copies, Digest, Source, Wanted, copies_of};
use crate::work;

/// Bytes of values after which a question, and an answer, takes no more.
const QUESTION_BYTES: usize = 1 << 20;
const ANSWER_BYTES: usize = 16 << 20;

/// Time for a member that is asked to apply as much as the caller.
const LAG_TIMEOUT: Duration = Duration::from_secs(1);

const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// Pause between requests for values that were given up: a member with a copy may return.
const LOST_PAUSE: Duration = Duration::from_secs(30);

/// A silent member may have the only copy, so a quorum's answer is final only after this time.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(60);

/// Starts the task that looks for the values of which `own` has no copy.
pub(crate) fn start(
    store: &Arc<Embedded>,
    own: Arc<dyn Copies>,
    tasks: &TaskTracker,
    stop: &CancellationToken,
) {
    let requests = store.published.values.requests_for_copies();
    let store = Arc::downgrade(store);
    let serving = async move {
        let (mut may_lack, mut reminder) = (false, Reminder::default());
        loop {
            may_lack = tokio::select! {
                biased;
                () = requests.notified() => {
                    if !may_lack {
                        reminder = Reminder::default();
                    }
                    settle(&store, &own).await;
                    true
                }
                () = tokio::time::sleep(LOST_PAUSE), if may_lack => {
                    let Some(store) = store.upgrade() else { return };
                    let is_whole = ask_all(&store).await.is_ok_and(|round| round.wanted.is_empty());
                    reminder.look(&store).await;
                    !is_whole
                }
            };
        }
    };
    spawn_until(tasks, stop, serving);
}

/// Returns when every damaged value is repaired or given up, and a loss has raised the alarm.
async fn settle(store: &Weak<Embedded>, own: &Arc<dyn Copies>) {
    let (began, mut stuck_since, mut has_lost) = (Instant::now(), None, false);
    while let Some(store) = store.upgrade() {
        // In every round: the alarm's entry may wait behind a compare of another damaged value.
        let mut outcome = search(&store, Arc::clone(own), began, &mut stuck_since)
            .await
            .map(|is_lost| has_lost |= is_lost);
        if has_lost {
            let raised = lost::raise_alarm(&store).await;
            has_lost = raised.is_err();
            outcome = outcome.and(raised);
        }
        let Err(error) = outcome else { return };
        tracing::warn!(%error, "damaged values are not repaired yet");
        drop(store);
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

/// The result of asking every other member once.
struct Round {
    wanted: Wanted,
    silent: Vec<u64>,
    /// The greatest compact revision among those that answered.
    compacted: i64,
}

async fn ask_all(store: &Embedded) -> io::Result<Round> {
    let published = &store.published;
    let (values, membership) = (published.values.clone(), published.membership.load_full());
    let mut wanted = work::blocking(move || values.unrepaired()).await?;
    let mut others: Vec<_> = membership.nodes().map(|(id, _)| *id).collect();
    others.retain(|id| *id != published.identity.member_id);
    // The leader is known to be reachable.
    let leader = store.leader();
    others.order_by_key(|id| Some(*id) != leader);
    let (mut silent, mut compacted) = (Vec::new(), -1);
    for id in others {
        match fetch(store, id, &mut wanted).await? {
            Some(theirs) => compacted = compacted.max(theirs),
            None => silent.push(id),
        }
    }
    Ok(Round { wanted, silent, compacted })
}

/// One round, and its verdict. Returns true if values are lost, and fails if that is not certain.
async fn search(
    store: &Embedded,
    own: Arc<dyn Copies>,
    began: Instant,
    stuck_since: &mut Option<Instant>,
) -> io::Result<bool> {
    let was_stuck = stuck_since.take();
    let Round { mut wanted, silent, compacted } = ask_all(store).await?;
    if wanted.is_empty() {
        return Ok(false);
    }
    let published = Arc::clone(&store.published);
    let membership = published.membership.load_full();
    let silent_voters = membership.voter_ids().filter(|id| silent.contains(id)).count();
    let has_quorum = 2 * silent_voters < membership.voter_ids().count();
    let is_final = silent.is_empty() || (has_quorum && began.elapsed() >= SILENCE_TIMEOUT);
    if !is_final {
        return Err(io::Error::other(format!("members {silent:x?} lag or do not answer")));
    }
    if compacted > published.state.load().compacted {
        // The others may have lost nothing, so this is no reason to stop their writes.
        let reason = "this member has damaged values that the others may have compacted";
        let is_stuck = published.awaits_repair.load(Ordering::Relaxed);
        *stuck_since = is_stuck.then(|| was_stuck.unwrap_or_else(Instant::now));
        if stuck_since.is_some_and(|since| since.elapsed() >= SILENCE_TIMEOUT) {
            let message = format!("{reason}, and cannot apply its log; replace it");
            drop(store.fail_with(Failure::DamagedValue(message)));
        }
        return Err(io::Error::other(reason));
    }
    work::blocking_io(move || {
        // The first search may have met a snapshot that was being replaced.
        own.offer(&mut wanted)?;
        let state = published.state.load_full();
        let lost = wanted.give_up(state.records());
        lost::log(&lost);
        Ok(!lost.is_empty())
    })
    .await
}

/// Repairs what member `id` has copies of. Returns its compact revision; `None` if it lags or does not answer.
async fn fetch(store: &Embedded, id: u64, wanted: &mut Wanted) -> io::Result<Option<i64>> {
    let (applied_index, mut compacted) = (store.published.applied_index(), Some(-1));
    let mut rest = wanted.digests().into_iter();
    while rest.len() > 0 {
        let digests = up_to(QUESTION_BYTES, &mut rest, |digest| digest.length());
        let digests = digests.into_iter().map(|digest| digest.0).collect();
        let question = Question::Copies(pb::Copies { digests, applied_index });
        let answer = store.links.ask(id, question, 2 * store.request_timeout()).await;
        let Ok(answer) = answer.and_then(|answer| expect_answer!(answer, Copies)) else {
            return Ok(None);
        };
        compacted = compacted
            .and((answer.applied_index >= applied_index).then_some(answer.compact_revision));
        let mut taken = std::mem::take(wanted);
        let offer = move || {
            answer.values.iter().for_each(|copy| taken.offer(copy, Source::Peer));
            taken
        };
        *wanted = work::blocking(offer).await?;
    }
    Ok(compacted)
}

/// This member's copies for another.
pub(crate) async fn answer(store: &Embedded, question: pb::Copies) -> io::Result<pb::CopiesAnswer> {
    let _ =
        tokio::time::timeout(LAG_TIMEOUT, store.published.applied(question.applied_index)).await;
    let (applied_index, state) =
        (store.published.applied_index(), store.published.state.load_full());
    work::blocking(move || {
        let digests = question.digests.into_iter().map(Digest).collect();
        let mut copies = copies_of(state.values(), digests);
        let values = up_to(ANSWER_BYTES, &mut copies, |copy| copy.len());
        pb::CopiesAnswer { values, applied_index, compact_revision: state.compacted }
    })
    .await
}

/// The next items, until they have `limit` bytes.
fn up_to<T>(
    limit: usize,
    items: &mut impl Iterator<Item = T>,
    size: impl Fn(&T) -> usize,
) -> Vec<T> {
    let (mut taken, mut bytes) = (Vec::new(), 0);
    while bytes < limit
        && let Some(item) = items.next()
    {
        bytes += size(&item);
        taken.push(item);
    }
    taken
}
