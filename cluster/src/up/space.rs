//! Reports of a store without space. No event can be written meanwhile, so it follows when there is room.

use client::{EventRecorder, EventType};
use tokio::sync::watch;

use super::announce::node_reference;
use super::cluster_store::ClusterStore;
use super::control_plane::ControlPlane;
use crate::supervisor::Stage;

/// Follows the alarm of this process's member. An external store has its own log.
pub fn follow(stage: &Stage, cluster: &ControlPlane, events: EventRecorder) {
    let ClusterStore::Member(store) = &cluster.store else { return };
    let with = (store.out_of_space(), events, node_reference(&cluster.name));
    stage.job("space", with, |(alarm, events, node), stop| {
        stop.run_until_cancelled_owned(report(alarm, move |note| {
            events.event_about(node.clone(), EventType::Warning, "StoreWasFull", note);
        }))
    });
}

/// Calls `event` at the end of each time without space, until the store is gone.
async fn report(mut alarm: watch::Receiver<bool>, event: impl Fn(String)) {
    while alarm.wait_for(|raised| *raised).await.is_ok() {
        let since = jiff::Timestamp::now().strftime("%FT%TZ").to_string();
        tracing::error!(
            "the cluster is read-only, because a server's disk or the store's quota is full: free \
             disk space or delete objects, and it goes on by itself"
        );
        if alarm.wait_for(|raised| !*raised).await.is_err() {
            return;
        }
        tracing::info!("the store has space again, and the cluster accepts writes");
        event(format!(
            "The cluster was read-only from {since} until now, because a server's disk or the \
             store's quota was full"
        ));
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures::FutureExt;

    use super::*;

    #[test]
    fn an_event_follows_each_time_without_space() {
        let (alarm, events) = (watch::Sender::new(false), Cell::new(0));
        let reporting = report(alarm.subscribe(), |_| events.set(events.get() + 1));
        let mut reporting = std::pin::pin!(reporting);
        for (raised, expected) in [(false, 0), (true, 0), (false, 1), (true, 1), (false, 2)] {
            alarm.send_replace(raised);
            assert!(reporting.as_mut().now_or_never().is_none());
            assert_eq!(events.get(), expected);
        }
    }
}
