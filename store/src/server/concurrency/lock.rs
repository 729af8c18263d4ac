//! The `v3lockpb.Lock` service: distributed locks.

use bytes::Bytes;
use store_proto::v3lockpb as pb;
use store_proto::v3lockpb::lock_server::Lock;
use tonic::{Request, Response, Status};

use super::queue::{Session, as_unknown, enqueue_txn, key_of, oldest, prefix_of, read_at};
use crate::server::access::{Access, Answer, Caller};
use crate::server::convert;
use crate::types::*;

pub(in crate::server) struct LockService(pub Access);

#[tonic::async_trait]
impl Lock for LockService {
    /// Returns the owner key once the lock is held. A lease that already holds the lock gets it
    /// again.
    async fn lock(&self, request: Request<pb::LockRequest>) -> Answer<pb::LockResponse> {
        let (caller, request) = Caller::of(request);
        lock(&self.0, caller, request).await.map(Response::new).map_err(as_unknown)
    }

    /// Deletes the key without checking that it is a lock's; a missing key is no error.
    async fn unlock(&self, request: Request<pb::UnlockRequest>) -> Answer<pb::UnlockResponse> {
        let (caller, request) = Caller::of(request);
        let range = convert::key_range(request.key, Bytes::new()).map_err(as_unknown)?;
        let delete = DeleteRangeRequest { range, prev_kv: false };
        let deleted = self.0.delete_range(&caller, delete).await.map_err(as_unknown)?;
        Ok(Response::new(pb::UnlockResponse { header: convert::header(deleted.header) }))
    }
}

async fn lock(
    access: &Access,
    caller: Caller,
    request: pb::LockRequest,
) -> Result<pb::LockResponse, Status> {
    let mut place = QueuedKey { access, caller, key: None };
    let session = Session { access, caller: &place.caller };
    let lease = session.lease_or_grant(request.lease).await?;
    let prefix = prefix_of(&request.name);
    let key = key_of(&prefix, lease);
    let mut txn = enqueue_txn(&key, Bytes::new(), lease);
    // Reads the present owner too, so that one request is enough when the lock is free.
    txn.success.push(RequestOp::Range(oldest(&prefix)));
    txn.failure.push(RequestOp::Range(oldest(&prefix)));
    let answer = session.enqueue(&key, txn).await?;
    let mine = match read_at(&answer, 0) {
        Some(kv) => kv.create_revision,
        None => answer.header.revision,
    };
    let holds = read_at(&answer, 1).is_none_or(|owner| owner.create_revision == mine);
    if holds {
        return Ok(pb::LockResponse { header: convert::header(answer.header), key });
    }
    place.key = Some(key.clone());
    let session = Session { access, caller: &place.caller };
    let waited = wait(session, &prefix, &key, mine).await;
    if waited.is_ok() {
        place.key = None;
    }
    let header = waited?;
    Ok(pb::LockResponse { header: convert::header(header), key })
}

/// Waits until all older keys are gone, then checks that its own key still exists.
async fn wait(
    session: Session<'_>,
    prefix: &Bytes,
    key: &Bytes,
    created: i64,
) -> Result<Header, Status> {
    session.wait_for_older(prefix, created - 1).await?;
    let range = KeyRange::single(key.clone());
    let answer = session.range(RangeRequest { range, ..RangeRequest::default() }).await?;
    if answer.kvs.is_empty() {
        return Err(Status::unknown("mutex: session is expired"));
    }
    Ok(answer.header)
}

/// A waiter's key, deleted if the caller is cancelled or fails while it waits.
struct QueuedKey<'a> {
    access: &'a Access,
    caller: Caller,
    key: Option<Bytes>,
}

impl Drop for QueuedKey<'_> {
    fn drop(&mut self) {
        let Some(key) = self.key.take() else { return };
        let (access, caller) = (self.access.clone(), std::mem::take(&mut self.caller));
        // Detached: one request, bounded by the store's own timeout.
        base::task::spawn(async move {
            let delete = DeleteRangeRequest { range: KeyRange::single(key), prev_kv: false };
            if let Err(refusal) = access.delete_range(&caller, delete).await {
                tracing::debug!(%refusal, "a cancelled waiter's key stays until its lease expires");
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Waker};

    use super::*;
    use crate::peer::testing::until;
    use crate::{Config, Embedded, Store};

    async fn places(store: &Embedded) -> usize {
        let all = RangeRequest { range: KeyRange::prefix("name/"), ..RangeRequest::default() };
        store.range(all).await.expect("it is read").kvs.len()
    }

    #[tokio::test]
    async fn a_cancelled_waiter_leaves_no_key() {
        let store = Embedded::open(Config::default()).await.expect("the store opens");
        let access = Access::new(store.clone());
        for lease in 1..=2 {
            store.lease_grant(lease, 600).await.expect("a lease is granted");
        }
        let request = |lease| pb::LockRequest { name: "name".into(), lease };
        lock(&access, Caller::default(), request(1)).await.expect("the lock is free");
        // A waiter never finishes, so each number of polls cancels it at another step.
        for polls in 0..40 {
            {
                let mut waiting = pin!(lock(&access, Caller::default(), request(2)));
                for _ in 0..polls {
                    let looked = waiting.as_mut().poll(&mut Context::from_waker(Waker::noop()));
                    assert!(looked.is_pending(), "somebody else holds the lock");
                    tokio::task::yield_now().await;
                }
            }
            let before = store.current_revision();
            let queued = || store.published.state.load().live(&KeyRange::prefix("name/")).count();
            until("its place is given up", || queued() == 1).await;
            assert!(store.current_revision() >= before);
        }
        assert_eq!(places(&store).await, 1);
        store.shutdown().await;
    }
}
