//! Calls that the server ends by itself: a deadline, a lost leader, or its own shutdown.
//!
//! At shutdown every long-lived call ends with `Unavailable`. clientv3 takes that for "resume
//! elsewhere": it reopens watches at the next revision and goes on with keep-alives. The end of a
//! stream without an error, or a `canceled` watch response, would end the client's watch for good.

use std::future::{Future, pending};
use std::pin::Pin;
use std::time::Duration;

use store_proto::reflect::Method;
use tokio_util::sync::CancellationToken;
use tonic::Status;

use super::leader_monitor::LeaderMonitor;
use crate::Error;

/// Resolves with the error that a call has to end with.
pub(super) type Ending = Pin<Box<dyn Future<Output = Status> + Send>>;

/// Calls that last until the client ends them, or until something happens that may never happen.
/// All others may finish during a shutdown.
const LONG_LIVED: [&str; 5] = [
    "/etcdserverpb.Lease/LeaseKeepAlive",
    "/etcdserverpb.Watch/Watch",
    "/v3electionpb.Election/Campaign",
    "/v3electionpb.Election/Observe",
    "/v3lockpb.Lock/Lock",
];

/// The ending of a call; `None` if the server never ends it early.
pub(super) fn ending(
    method: &Method,
    needs_leader: bool,
    timeout: Option<Duration>,
    leaders: &LeaderMonitor,
    shutdown: &CancellationToken,
) -> Option<Ending> {
    let stopped = LONG_LIVED.contains(&method.path).then(|| shutdown.clone().cancelled_owned());
    let lost = needs_leader.then(|| leaders.lost());
    let expired = timeout.map(tokio::time::sleep);
    if stopped.is_none() && lost.is_none() && expired.is_none() {
        return None;
    }
    Some(Box::pin(async move {
        tokio::select! {
            () = signalled(stopped) => Error::Stopped.into(),
            () = signalled(lost) => Error::NoLeader.into(),
            () = signalled(expired) => Status::deadline_exceeded("context deadline exceeded"),
        }
    }))
}

async fn signalled(signal: Option<impl Future<Output = ()>>) {
    match signal {
        Some(signal) => signal.await,
        None => pending().await,
    }
}

#[cfg(test)]
mod tests {
    use store_proto::reflect;

    use super::*;

    #[test]
    fn long_lived_calls_are_methods_of_the_protocol() {
        for path in LONG_LIVED {
            assert!(reflect::method(path).is_some(), "{path}");
        }
    }
}
