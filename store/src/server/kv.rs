//! The `etcdserverpb.KV` service: range, put, delete, transactions, compaction.

use store_proto::etcdserverpb as pb;
use store_proto::etcdserverpb::kv_server::Kv;
use tonic::{Request, Response, Status};

use super::access::{Access, Answer, Caller, Messages};
use super::encoding::Encode;
use super::{convert, range_stream};
use crate::types::Damaged;

pub(super) struct KvService(pub Access);

/// The general form of a response. Listeners and the gateway use [`super::fast_path`] instead, which
/// also limits unread responses.
fn read_whole<R: Encode, M>(response: R, read: fn(R) -> Result<M, Damaged>) -> Answer<M> {
    response.checked_length()?;
    Ok(Response::new(read(response)?))
}

#[tonic::async_trait]
impl Kv for KvService {
    async fn range(&self, request: Request<pb::RangeRequest>) -> Answer<pb::RangeResponse> {
        let (caller, request) = Caller::of(request);
        let request = convert::range_request(request)?;
        read_whole(self.0.range(&caller, request).await?, convert::range_response)
    }

    type RangeStreamStream = Messages<pb::RangeStreamResponse>;

    /// One read of one revision, sent in several messages.
    async fn range_stream(
        &self,
        request: Request<pb::RangeRequest>,
    ) -> Answer<Self::RangeStreamStream> {
        let (caller, request) = Caller::of(request);
        let request = convert::range_request(request)?;
        range_stream::check(&request)?;
        let chunks = self.0.chunks(&caller, request).await?;
        Ok(Response::new(Box::pin(futures::stream::iter(
            chunks.map(|chunk| chunk.map_err(Status::from)),
        ))))
    }

    async fn put(&self, request: Request<pb::PutRequest>) -> Answer<pb::PutResponse> {
        let (caller, request) = Caller::of(request);
        let request = convert::put_request(request)?;
        read_whole(self.0.put(&caller, request).await?, convert::put_response)
    }

    async fn delete_range(
        &self,
        request: Request<pb::DeleteRangeRequest>,
    ) -> Answer<pb::DeleteRangeResponse> {
        let (caller, request) = Caller::of(request);
        let request = convert::delete_request(request)?;
        read_whole(self.0.delete_range(&caller, request).await?, convert::delete_response)
    }

    async fn txn(&self, request: Request<pb::TxnRequest>) -> Answer<pb::TxnResponse> {
        let (caller, request) = Caller::of(request);
        let request = convert::txn_request(request)?;
        read_whole(self.0.txn(&caller, request).await?, convert::txn_response)
    }

    /// `physical` asks to wait until the space is freed. Here compaction always has done so when it
    /// returns.
    async fn compact(
        &self,
        request: Request<pb::CompactionRequest>,
    ) -> Answer<pb::CompactionResponse> {
        let (caller, request) = Caller::of(request);
        let header = self.0.compact(&caller, request.revision).await?;
        Ok(Response::new(pb::CompactionResponse { header: convert::header(header) }))
    }
}
