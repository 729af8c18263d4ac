//! Notice of changes in the host's network.

use std::sync::Arc;

use futures::StreamExt;
use rtnetlink::MulticastGroup;
use tokio::sync::Notify;
use tokio::task::JoinHandle;

use crate::Error;

/// Notice of changes of the host's routes, which follow those of its links and addresses.
#[derive(Debug)]
pub struct RouteChanges(JoinHandle<()>);

impl RouteChanges {
    /// Notifies `changed` until the value is dropped.
    pub fn watch(changed: Arc<Notify>) -> Result<Self, Error> {
        let opened = rtnetlink::new_multicast_connection(&[
            MulticastGroup::Ipv4Route,
            MulticastGroup::Ipv6Route,
        ]);
        let (connection, handle, mut messages) = opened.map_err(Error::io("open", "netlink"))?;
        Ok(Self(tokio::spawn(async move {
            let _open = handle;
            let notify = async {
                while messages.next().await.is_some() {
                    changed.notify_one();
                }
            };
            tokio::join!(connection, notify);
        })))
    }
}

impl Drop for RouteChanges {
    fn drop(&mut self) {
        self.0.abort();
    }
}
