//! Classification of failed requests: refused, or outcome unknown.
//!
//! The checkers rely on this, so a failed write counts as unknown unless the error proves that
//! nothing was done: errors from before the proposal, or from applying the request. After anything
//! else (a broken connection, a timeout, a leader change, a stopping member) it may still be
//! applied.

use tonic::{Code, Status};

use crate::history::{Outcome, Refusal, Request};

/// Errors from before the proposal, or from applying the request.
const NOT_DONE: [(Code, &str); 4] = [
    (Code::ResourceExhausted, "etcdserver: too many requests"),
    (Code::ResourceExhausted, "etcdserver: mvcc: database space exceeded"),
    (Code::DataLoss, "etcdserver: corrupt cluster"),
    (Code::InvalidArgument, "etcdserver: key not found"),
];

pub fn outcome(request: &Request, status: &Status) -> Outcome {
    let told = (status.code(), status.message());
    let refusal = match told {
        (Code::OutOfRange, "etcdserver: mvcc: required revision has been compacted") => {
            Refusal::Compacted
        }
        (Code::OutOfRange, "etcdserver: mvcc: required revision is a future revision") => {
            Refusal::FutureRevision
        }
        (Code::NotFound, "etcdserver: requested lease not found") => Refusal::LeaseNotFound,
        (Code::FailedPrecondition, "etcdserver: lease already exists") => Refusal::LeaseExists,
        (code, message) => {
            if changes(request) && !NOT_DONE.contains(&told) {
                return Outcome::Unknown(format!("{code:?}: {message}"));
            }
            Refusal::NotServed { reason: message.to_owned() }
        }
    };
    Outcome::Refused(refusal)
}

/// True if the request could change anything. A failed read never does.
fn changes(request: &Request) -> bool {
    match request {
        Request::Range(_) => false,
        Request::Put(_)
        | Request::Delete(_)
        | Request::Txn(_)
        | Request::Compact { .. }
        | Request::LeaseGrant { .. }
        | Request::LeaseRevoke { .. }
        | Request::LeaseKeepAlive { .. } => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Range;

    #[test]
    fn an_unclear_error_leaves_the_outcome_unknown() {
        let write = Request::LeaseRevoke { id: 1 };
        for status in [
            Status::unavailable("etcdserver: no leader"),
            Status::unavailable("etcdserver: leader changed"),
            Status::unavailable("etcdserver: request timed out"),
            Status::unavailable("tcp connect error"),
            Status::cancelled("Timeout expired"),
            Status::from(store::Damaged::Repairing),
            Status::from(store::Damaged::Lost),
            Status::unknown("etcdserver: requested lease not found"),
        ] {
            assert!(matches!(outcome(&write, &status), Outcome::Unknown(_)), "{status}");
            let read = Request::Range(Range::default());
            assert!(matches!(outcome(&read, &status), Outcome::Refused(_)), "{status}");
        }
    }

    #[test]
    fn the_stores_own_refusals_are_told_apart() {
        let write = Request::LeaseRevoke { id: 1 };
        let missing = Status::not_found("etcdserver: requested lease not found");
        assert_eq!(outcome(&write, &missing), Outcome::Refused(Refusal::LeaseNotFound));
        let full = Status::resource_exhausted("etcdserver: mvcc: database space exceeded");
        let reason = full.message().to_owned();
        let expected = Outcome::Refused(Refusal::NotServed { reason });
        assert_eq!(outcome(&write, &full), expected);
    }
}
