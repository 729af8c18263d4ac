//! The `etcdserverpb.Watch` service: one actor per stream owns all watches of that stream.

mod open;
mod stream;
#[cfg(test)]
mod stream_test;

use std::sync::Arc;
use std::sync::atomic::Ordering;

use store_proto::etcdserverpb as pb;
use store_proto::etcdserverpb::watch_server::Watch;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Streaming};

use self::stream::WatchStream;
use super::access::{Access, Answer, Caller, Messages};
use crate::Embedded;

/// Responses queued for a slow client. Beyond that its stream stops, the store's channels fill, and
/// the store feeds it from history: no write waits for a reader.
const ANSWERS_IN_FLIGHT: usize = 64;

pub(super) struct WatchService(pub Access);

#[tonic::async_trait]
impl Watch for WatchService {
    type WatchStream = Messages<pb::WatchResponse>;

    async fn watch(
        &self,
        request: Request<Streaming<pb::WatchRequest>>,
    ) -> Answer<Self::WatchStream> {
        self.0.store.check_running()?;
        let (answers, stream) = mpsc::channel(ANSWERS_IN_FLIGHT);
        let (caller, requests) = Caller::of(request);
        let actor = WatchStream::new(self.0.clone(), caller, answers);
        let open = OpenStream::of(self.0.store.clone());
        tokio::spawn(async move {
            let _open = open;
            actor.run(requests).await;
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(stream))))
    }
}

/// Counts an open stream for the metrics.
struct OpenStream(Arc<Embedded>);

impl OpenStream {
    fn of(store: Arc<Embedded>) -> Self {
        store.published.meters.watch_streams.fetch_add(1, Ordering::Relaxed);
        Self(store)
    }
}

impl Drop for OpenStream {
    fn drop(&mut self) {
        self.0.published.meters.watch_streams.fetch_sub(1, Ordering::Relaxed);
    }
}
