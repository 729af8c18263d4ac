//! Conversion between protobuf messages and the store's types, with validation of requests.

use store_proto::etcdserverpb as pb;
use store_proto::mvccpb;
use tonic::Status;

use crate::Error;
use crate::mvcc::check_put;
use crate::types::*;

pub(super) fn key_range(key: bytes::Bytes, end: bytes::Bytes) -> Result<KeyRange, Status> {
    if key.is_empty() {
        return Err(Error::EmptyKey.into());
    }
    Ok(KeyRange { key, end })
}

fn unknown(field: &str, value: i32) -> Status {
    Status::invalid_argument(format!("etcdserver: unknown {field} {value}"))
}

/// etcd's error text for an unknown sort order or target.
const INVALID_SORT_OPTION: &str = "etcdserver: invalid sort option";

pub(super) fn range_request(request: pb::RangeRequest) -> Result<RangeRequest, Status> {
    use pb::range_request::{SortOrder as Order, SortTarget as Target};
    let sort_order = match Order::try_from(request.sort_order) {
        Ok(Order::None) => SortOrder::None,
        Ok(Order::Ascend) => SortOrder::Ascend,
        Ok(Order::Descend) => SortOrder::Descend,
        Err(_) => return Err(Status::invalid_argument(INVALID_SORT_OPTION)),
    };
    let sort_target = match Target::try_from(request.sort_target) {
        Ok(Target::Key) => SortTarget::Key,
        Ok(Target::Version) => SortTarget::Version,
        Ok(Target::Create) => SortTarget::CreateRevision,
        Ok(Target::Mod) => SortTarget::ModRevision,
        Ok(Target::Value) => SortTarget::Value,
        Err(_) => return Err(Status::invalid_argument(INVALID_SORT_OPTION)),
    };
    Ok(RangeRequest {
        range: key_range(request.key, request.range_end)?,
        limit: request.limit,
        revision: request.revision,
        sort_order,
        sort_target,
        serializable: request.serializable,
        keys_only: request.keys_only,
        count_only: request.count_only,
        min_mod_revision: request.min_mod_revision,
        max_mod_revision: request.max_mod_revision,
        min_create_revision: request.min_create_revision,
        max_create_revision: request.max_create_revision,
    })
}

pub(super) fn put_request(request: pb::PutRequest) -> Result<PutRequest, Status> {
    let put = PutRequest {
        key: request.key,
        value: request.value,
        lease: request.lease,
        prev_kv: request.prev_kv,
        ignore_value: request.ignore_value,
        ignore_lease: request.ignore_lease,
    };
    check_put(&put)?;
    Ok(put)
}

pub(super) fn delete_request(
    request: pb::DeleteRangeRequest,
) -> Result<DeleteRangeRequest, Status> {
    let range = key_range(request.key, request.range_end)?;
    Ok(DeleteRangeRequest { range, prev_kv: request.prev_kv })
}

/// Deepest nesting of transactions: parsing recurses.
const MAX_TXN_DEPTH: usize = 16;

pub(super) fn txn_request(request: pb::TxnRequest) -> Result<Txn, Status> {
    txn_at_depth(request, 0)
}

fn txn_at_depth(request: pb::TxnRequest, depth: usize) -> Result<Txn, Status> {
    if depth > MAX_TXN_DEPTH {
        return Err(Error::TooManyOps.into());
    }
    let ops = |list: Vec<pb::RequestOp>| {
        list.into_iter().map(|op| request_op(op, depth)).collect::<Result<Vec<_>, _>>()
    };
    Ok(Txn {
        compare: request.compare.into_iter().map(compare).collect::<Result<_, _>>()?,
        success: ops(request.success)?,
        failure: ops(request.failure)?,
    })
}

fn request_op(op: pb::RequestOp, depth: usize) -> Result<RequestOp, Status> {
    use pb::request_op::Request;
    match op.request {
        Some(Request::RequestRange(request)) => Ok(RequestOp::Range(range_request(request)?)),
        Some(Request::RequestPut(request)) => Ok(RequestOp::Put(put_request(request)?)),
        Some(Request::RequestDeleteRange(request)) => {
            Ok(RequestOp::DeleteRange(delete_request(request)?))
        }
        Some(Request::RequestTxn(request)) => Ok(RequestOp::Txn(txn_at_depth(request, depth + 1)?)),
        // etcd's error for an operation without a request.
        None => Err(Error::KeyNotFound.into()),
    }
}

fn compare(compare: pb::Compare) -> Result<Compare, Status> {
    use pb::compare::{CompareResult as PbResult, CompareTarget as PbTarget, TargetUnion};
    let result = match PbResult::try_from(compare.result) {
        Ok(PbResult::Equal) => CompareResult::Equal,
        Ok(PbResult::Greater) => CompareResult::Greater,
        Ok(PbResult::Less) => CompareResult::Less,
        Ok(PbResult::NotEqual) => CompareResult::NotEqual,
        Err(_) => return Err(unknown("compare result", compare.result)),
    };
    let Ok(target) = PbTarget::try_from(compare.target) else {
        return Err(unknown("compare target", compare.target));
    };
    // A missing operand is the zero value of its type, as in any proto3 message.
    let target = match (target, compare.target_union) {
        (PbTarget::Version, Some(TargetUnion::Version(value))) => CompareTarget::Version(value),
        (PbTarget::Version, _) => CompareTarget::Version(0),
        (PbTarget::Create, Some(TargetUnion::CreateRevision(value))) => {
            CompareTarget::CreateRevision(value)
        }
        (PbTarget::Create, _) => CompareTarget::CreateRevision(0),
        (PbTarget::Mod, Some(TargetUnion::ModRevision(value))) => CompareTarget::ModRevision(value),
        (PbTarget::Mod, _) => CompareTarget::ModRevision(0),
        (PbTarget::Value, Some(TargetUnion::Value(value))) => CompareTarget::Value(value),
        (PbTarget::Value, _) => CompareTarget::Value(bytes::Bytes::new()),
        (PbTarget::Lease, Some(TargetUnion::Lease(value))) => CompareTarget::Lease(value),
        (PbTarget::Lease, _) => CompareTarget::Lease(0),
    };
    Ok(Compare { range: key_range(compare.key, compare.range_end)?, result, target })
}

pub(super) fn header(header: Header) -> Option<pb::ResponseHeader> {
    Some(pb::ResponseHeader {
        cluster_id: header.cluster_id,
        member_id: header.member_id,
        revision: header.revision,
        raft_term: header.raft_term,
    })
}

/// Reads the value, as do the conversions of responses below. Their callers bound the size first.
pub(super) fn key_value(kv: KeyValue) -> Result<mvccpb::KeyValue, Damaged> {
    Ok(mvccpb::KeyValue {
        key: kv.key,
        create_revision: kv.create_revision,
        mod_revision: kv.mod_revision,
        version: kv.version,
        value: kv.value.into_bytes()?,
        lease: kv.lease,
    })
}

pub(super) fn key_values(kvs: Vec<KeyValue>) -> Result<Vec<mvccpb::KeyValue>, Damaged> {
    kvs.into_iter().map(key_value).collect()
}

pub(super) fn range_response(response: RangeResponse) -> Result<pb::RangeResponse, Damaged> {
    Ok(pb::RangeResponse {
        header: header(response.header),
        kvs: key_values(response.kvs)?,
        more: response.more,
        count: response.count,
    })
}

pub(super) fn put_response(response: PutResponse) -> Result<pb::PutResponse, Damaged> {
    let prev_kv = response.prev_kv.map(key_value).transpose()?;
    Ok(pb::PutResponse { header: header(response.header), prev_kv })
}

pub(super) fn delete_response(
    response: DeleteRangeResponse,
) -> Result<pb::DeleteRangeResponse, Damaged> {
    Ok(pb::DeleteRangeResponse {
        header: header(response.header),
        deleted: response.deleted,
        prev_kvs: key_values(response.prev_kvs)?,
    })
}

pub(super) fn txn_response(response: TxnResponse) -> Result<pb::TxnResponse, Damaged> {
    Ok(pb::TxnResponse {
        header: header(response.header),
        succeeded: response.succeeded,
        responses: response.responses.into_iter().map(response_op).collect::<Result<_, _>>()?,
    })
}

/// As in etcd, a header inside a transaction has the revision alone, and that of a nested one is empty.
pub(super) fn inner_header(op: &ResponseOp) -> Header {
    let revision = match op {
        ResponseOp::Range(response) => response.header.revision,
        ResponseOp::Put(response) => response.header.revision,
        ResponseOp::DeleteRange(response) => response.header.revision,
        ResponseOp::Txn(_) => 0,
    };
    Header { revision, ..Header::default() }
}

fn response_op(op: ResponseOp) -> Result<pb::ResponseOp, Damaged> {
    use pb::response_op::Response;
    let header = inner_header(&op);
    let response = match op {
        ResponseOp::Range(inner) => {
            Response::ResponseRange(range_response(RangeResponse { header, ..inner })?)
        }
        ResponseOp::Put(inner) => {
            Response::ResponsePut(put_response(PutResponse { header, ..inner })?)
        }
        ResponseOp::DeleteRange(inner) => {
            Response::ResponseDeleteRange(delete_response(DeleteRangeResponse { header, ..inner })?)
        }
        ResponseOp::Txn(inner) => {
            Response::ResponseTxn(txn_response(TxnResponse { header, ..inner })?)
        }
    };
    Ok(pb::ResponseOp { response: Some(response) })
}

pub(super) fn member(member: Member) -> pb::Member {
    pb::Member {
        id: member.id,
        name: member.name,
        peer_ur_ls: member.peer_urls,
        client_ur_ls: member.client_urls,
        is_learner: member.is_learner,
    }
}
