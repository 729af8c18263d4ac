//! Faults: the file of values is damaged under a running member. Log and snapshot are whole, so the
//! member must keep running and answer. The checkers judge the answers.

use super::Environment;
use super::retry::retry;
use crate::chaos::clients::{Connection, Shared, ask};
use crate::chaos::cluster::ClusterError;
use crate::chaos::disk::io_error;
use crate::damage::Damage;
use crate::history::{Outcome, Put, Range, Refusal, Request};
use crate::traffic::padded;

/// Milliseconds in which clients, watchers and snapshots may meet the damage first.
const UNREAD: std::ops::Range<u64> = 0..1500;
/// All keys are read at so many revisions, this far apart.
const READS: usize = 8;
const READ_DISTANCE: usize = 40;

pub async fn flip_bits(env: &mut Environment) -> Result<String, ClusterError> {
    inject(env, Damage::Flipped).await
}

pub async fn fail_write_back(env: &mut Environment) -> Result<String, ClusterError> {
    let damage = Damage::of_write_back(&mut env.random());
    inject(env, damage).await
}

async fn inject(env: &mut Environment, damage: Damage) -> Result<String, ClusterError> {
    let (slots, before) = (env.one_or_all(), env.cluster.repairs());
    let (mut told, mut revision) = (Vec::new(), 0);
    for &slot in &slots {
        revision = insist(env, slot, put_uncached).await?;
        let data = env.cluster.members[slot].volume.store();
        let what = damage.inflict(&data, &mut env.random()).map_err(io_error("damage", &data))?;
        told.push(format!("{} has {what}", env.cluster.members[slot].name));
    }
    env.hold(UNREAD).await;
    for &slot in &slots {
        for revision in (1..=revision).rev().step_by(READ_DISTANCE).take(READS) {
            let all =
                Range { key: "\0".into(), end: Some("\0".into()), revision, ..Range::default() };
            insist(env, slot, |_| Request::Range(all.clone())).await?;
        }
    }
    let repairs = env.cluster.repairs().saturating_sub(before);
    Ok(format!("{}; {repairs} repairs", told.join(", ")))
}

/// A value for the file that few clients read, so that it is unlikely to be cached.
fn put_uncached(client: u64) -> Request {
    let value = padded(format!("cold-{client}"), 0);
    Request::Put(Put { key: "cold".into(), value, ..Put::default() })
}

/// Asks one member, each time as a new client, until it answers or ends. Returns the revision of the
/// answer; 0 if that is "compacted".
async fn insist(
    env: &mut Environment,
    slot: usize,
    request: impl Fn(u64) -> Request,
) -> Result<i64, ClusterError> {
    let (shared, member) = (&env.shared, &mut env.cluster.members[slot]);
    let answered = retry(async || {
        if let Some(ended) = member.ended()? {
            return Ok(Err(ended));
        }
        let connection = Connection::open(&member.client_url(), &shared.pki.client()).await;
        let connection =
            connection.map_err(|error| member.misbehaved(format!("takes no client: {error}")))?;
        let client = shared.new_client();
        match ask(shared, client, &Shared::place(slot), &connection, &request(client)).await {
            Outcome::Done(response) => Ok(Ok(response.revision)),
            Outcome::Refused(Refusal::Compacted) => Ok(Ok(0)),
            other => Err(member.misbehaved(format!("does not serve its values: {other:?}"))),
        }
    })
    .await?;
    answered
        .map_err(|ended| member.misbehaved(format!("had damaged values, and ended as {ended:?}")))
}
