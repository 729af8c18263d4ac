//! The `etcdserverpb.KV` service: range, put, delete, transactions, compaction.

use store_proto::etcdserverpb as pb;
use store_proto::etcdserverpb::kv_server::Kv;
use tonic::{Request, Response};

use super::access::{Access, Answer, Caller, Messages};
use super::{convert, range_stream};

pub(super) struct KvService(pub Access);

#[tonic::async_trait]
impl Kv for KvService {
    async fn range(&self, request: Request<pb::RangeRequest>) -> Answer<pb::RangeResponse> {
        let (caller, request) = Caller::of(request);
        let request = convert::range_request(request)?;
        Ok(Response::new(convert::range_response(self.0.range(&caller, request).await?)))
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
        Ok(Response::new(Box::pin(futures::stream::iter(chunks.map(Ok)))))
    }

    async fn put(&self, request: Request<pb::PutRequest>) -> Answer<pb::PutResponse> {
        let (caller, request) = Caller::of(request);
        let request = convert::put_request(request)?;
        Ok(Response::new(convert::put_response(self.0.put(&caller, request).await?)))
    }

    async fn delete_range(
        &self,
        request: Request<pb::DeleteRangeRequest>,
    ) -> Answer<pb::DeleteRangeResponse> {
        let (caller, request) = Caller::of(request);
        let request = convert::delete_request(request)?;
        Ok(Response::new(convert::delete_response(self.0.delete_range(&caller, request).await?)))
    }

    async fn txn(&self, request: Request<pb::TxnRequest>) -> Answer<pb::TxnResponse> {
        let (caller, request) = Caller::of(request);
        let request = convert::txn_request(request)?;
        Ok(Response::new(convert::txn_response(self.0.txn(&caller, request).await?)))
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
