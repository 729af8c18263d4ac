//! Executes a history's request on a store, and converts the answer.

use bytes::Bytes;
use store::{
    CompareResult, CompareTarget, Damaged, DeleteRangeRequest, DeleteRangeResponse, Error,
    EventType, KeyRange, PutRequest, RangeRequest, RangeResponse, RequestOp, ResponseOp, Store,
    TxnResponse,
};

use crate::history::{self, Body, Op, Outcome, Refusal, Request, Response, Target};

/// Executes the request and returns its outcome.
pub async fn perform(store: &dyn Store, request: Request) -> Outcome {
    answered(store, request).await.map_or_else(|error| refused_or_unknown(&error), Outcome::Done)
}

async fn answered(store: &dyn Store, request: Request) -> Result<Response, Error> {
    let (revision, body) = match request {
        Request::Range(range) => {
            let answer = store.range(range_request(range)).await?;
            (answer.header.revision, range_body(&answer)?)
        }
        Request::Put(put) => {
            let wanted = put.prev_kv;
            let answer = store.put(put_request(put)).await?;
            let prev_kv = answer.prev_kv.as_ref().filter(|_| wanted).map(key_value).transpose()?;
            (answer.header.revision, Body::Put { prev_kv })
        }
        Request::Delete(delete) => {
            let answer = store.delete_range(delete_request(delete)).await?;
            (answer.header.revision, delete_body(&answer)?)
        }
        Request::Txn(txn) => {
            let answer = store.txn(txn_request(txn)).await?;
            (answer.header.revision, txn_body(&answer)?)
        }
        Request::Compact { revision } => (store.compact(revision).await?.revision, Body::Compact),
        Request::LeaseGrant { id, ttl } => {
            let answer = store.lease_grant(id, ttl).await?;
            (answer.header.revision, Body::LeaseGrant { id: answer.id, ttl: answer.ttl })
        }
        Request::LeaseRevoke { id } => (store.lease_revoke(id).await?.revision, Body::LeaseRevoke),
        Request::LeaseKeepAlive { id } => {
            let answer = store.lease_keep_alive(id).await?;
            (answer.header.revision, Body::LeaseKeepAlive { id: answer.id, ttl: answer.ttl })
        }
    };
    Ok(Response { revision, body })
}

/// Only errors from applying the request are refusals: after any other error the write may have
/// been, or may still be, applied. That includes a damaged value in its answer.
fn refused_or_unknown(error: &Error) -> Outcome {
    match error {
        Error::Compacted { .. } => Outcome::Refused(Refusal::Compacted),
        Error::FutureRevision { .. } => Outcome::Refused(Refusal::FutureRevision),
        Error::LeaseNotFound => Outcome::Refused(Refusal::LeaseNotFound),
        Error::LeaseExists => Outcome::Refused(Refusal::LeaseExists),
        error => Outcome::Unknown(error.to_string()),
    }
}

fn text(bytes: &Bytes) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn key_range(key: String, end: Option<String>) -> KeyRange {
    KeyRange { key: key.into(), end: end.unwrap_or_default().into() }
}

/// The end of a range in a history's form.
pub fn end_of(range: &KeyRange) -> Option<String> {
    (!range.end.is_empty()).then(|| text(&range.end))
}

fn range_request(range: history::Range) -> RangeRequest {
    RangeRequest {
        range: key_range(range.key, range.end),
        limit: range.limit,
        revision: range.revision,
        serializable: range.serializable,
        ..RangeRequest::default()
    }
}

fn put_request(put: history::Put) -> PutRequest {
    PutRequest {
        key: put.key.into(),
        value: put.value.into(),
        lease: put.lease,
        prev_kv: put.prev_kv,
        ..PutRequest::default()
    }
}

fn delete_request(delete: history::Delete) -> DeleteRangeRequest {
    DeleteRangeRequest { range: key_range(delete.key, delete.end), prev_kv: delete.prev_kv }
}

fn txn_request(txn: history::Txn) -> store::Txn {
    let ops = |ops: Vec<Op>| ops.into_iter().map(op_request).collect();
    store::Txn {
        compare: txn.compares.into_iter().map(compare_request).collect(),
        success: ops(txn.success),
        failure: ops(txn.failure),
    }
}

fn op_request(op: Op) -> RequestOp {
    match op {
        Op::Range(range) => RequestOp::Range(range_request(range)),
        Op::Put(put) => RequestOp::Put(put_request(put)),
        Op::Delete(delete) => RequestOp::DeleteRange(delete_request(delete)),
    }
}

fn compare_request(compare: history::Compare) -> store::Compare {
    store::Compare {
        range: KeyRange::single(compare.key),
        result: match compare.result {
            history::CompareResult::Equal => CompareResult::Equal,
            history::CompareResult::NotEqual => CompareResult::NotEqual,
            history::CompareResult::Greater => CompareResult::Greater,
            history::CompareResult::Less => CompareResult::Less,
        },
        target: match compare.target {
            Target::Value(value) => CompareTarget::Value(value.into()),
            Target::Version(version) => CompareTarget::Version(version),
            Target::CreateRevision(revision) => CompareTarget::CreateRevision(revision),
            Target::ModRevision(revision) => CompareTarget::ModRevision(revision),
            Target::Lease(lease) => CompareTarget::Lease(lease),
        },
    }
}

fn key_value(kv: &store::KeyValue) -> Result<history::KeyValue, Damaged> {
    Ok(history::KeyValue {
        key: text(&kv.key),
        value: text(&kv.value.read()?),
        create_revision: kv.create_revision,
        mod_revision: kv.mod_revision,
        version: kv.version,
        lease: kv.lease,
    })
}

fn range_body(answer: &RangeResponse) -> Result<Body, Damaged> {
    let kvs = answer.kvs.iter().map(key_value).collect::<Result<_, _>>()?;
    Ok(Body::Range { kvs, count: answer.count, more: answer.more })
}

fn delete_body(answer: &DeleteRangeResponse) -> Result<Body, Damaged> {
    let prev_kvs = answer.prev_kvs.iter().map(key_value).collect::<Result<_, _>>()?;
    Ok(Body::Delete { deleted: answer.deleted, prev_kvs })
}

fn txn_body(answer: &TxnResponse) -> Result<Body, Damaged> {
    let body = |response: &ResponseOp| match response {
        ResponseOp::Range(answer) => range_body(answer),
        ResponseOp::Put(answer) => {
            Ok(Body::Put { prev_kv: answer.prev_kv.as_ref().map(key_value).transpose()? })
        }
        ResponseOp::DeleteRange(answer) => delete_body(answer),
        ResponseOp::Txn(answer) => txn_body(answer),
    };
    let responses = answer.responses.iter().map(body).collect::<Result<_, Damaged>>()?;
    Ok(Body::Txn { succeeded: answer.succeeded, responses })
}

/// Converts an event and reads its values; `prev_kv` is omitted unless the watch requested it.
pub fn event(event: &store::Event, prev_kv: bool) -> Result<history::Event, Damaged> {
    Ok(history::Event {
        delete: event.event_type == EventType::Delete,
        kv: key_value(&event.kv)?,
        prev_kv: event.prev_kv.as_deref().filter(|_| prev_kv).map(key_value).transpose()?,
    })
}
