//! Mapping of gRPC statuses to the store's errors.

use std::error::Error as _;

use tonic::{Code, Status};

use crate::Error;
use crate::auth::Refusal;
use crate::membership;
use crate::types::Damaged;

/// Every error with a text of its own.
const REFUSALS: [Error; 21] = [
    Error::Compacted { compact_revision: 0 },
    Error::FutureRevision { current_revision: 0 },
    Error::EmptyKey,
    Error::KeyNotFound,
    Error::ValueProvided,
    Error::LeaseProvided,
    Error::DuplicateKey,
    Error::TooManyOps,
    Error::RequestTooLarge,
    Error::LeaseNotFound,
    Error::LeaseExists,
    Error::LeaseTtlTooLarge,
    Error::NoSpace,
    Error::TooManyRequests,
    Error::Corrupt,
    Error::Damaged(Damaged::Repairing),
    Error::Damaged(Damaged::Lost),
    Error::NoLeader,
    Error::LeaderChanged,
    Error::TimedOut,
    Error::Stopped,
];

/// The error with this status's code and text, else [`Error::Remote`].
pub fn from_status(status: Status) -> Error {
    let same = |refusal: &&Error| {
        let expected = Status::from(Error::clone(refusal));
        expected.code() == status.code() && expected.message() == status.message()
    };
    let auth = Refusal::WITH_STATUS.map(Error::Auth);
    let members = membership::Refusal::ALL.map(Error::Membership);
    if let Some(refusal) = REFUSALS.iter().chain(&auth).chain(&members).find(same) {
        return refusal.clone();
    }
    match status.code() {
        // This client's own timeout, or a variant of the server's.
        Code::DeadlineExceeded => Error::TimedOut,
        Code::Cancelled if status.message() == "Timeout expired" => Error::TimedOut,
        Code::Unavailable if status.message().starts_with("etcdserver: request timed out") => {
            Error::TimedOut
        }
        code => Error::Remote { code: code.into(), message: causes(&status) },
    }
}

/// The message of an error with those of its sources: a transport error says nothing by itself, and
/// has the refused connection or certificate somewhere below.
pub fn causes(status: &Status) -> String {
    let message = status.message();
    match status.source().map(base::error::chain) {
        Some(causes) if causes.contains(message) => causes,
        Some(causes) if !message.contains(&causes) => format!("{message}: {causes}"),
        Some(_) | None => message.to_owned(),
    }
}

/// The error for a response without a field that every server sets.
pub(super) fn malformed(what: &str) -> Error {
    let message = format!("the endpoint answered without {what}");
    Error::Remote { code: Code::Internal.into(), message }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_refusal_survives_the_wire() {
        for refusal in membership::Refusal::ALL.map(Error::Membership) {
            assert_eq!(from_status(Status::from(refusal.clone())), refusal);
        }
        for refusal in REFUSALS.into_iter().chain(Refusal::WITH_STATUS.map(Error::Auth)) {
            assert_eq!(from_status(Status::from(refusal.clone())), refusal);
        }
    }

    #[test]
    fn a_transport_error_names_its_cause() {
        let mut status = Status::unknown("transport error");
        status.set_source(std::sync::Arc::new(std::io::Error::other("connection reset")));
        let message = "transport error: connection reset".to_owned();
        assert_eq!(from_status(status), Error::Remote { code: Code::Unknown.into(), message });
    }

    #[test]
    fn the_code_counts_as_well_as_the_text() {
        let text = Error::LeaseNotFound.to_string();
        let status = Status::unavailable(text.clone());
        let expected = Error::Remote { code: Code::Unavailable.into(), message: text };
        assert_eq!(from_status(status), expected);
        let longer = "etcdserver: request timed out, possibly due to connection lost";
        assert_eq!(from_status(Status::unavailable(longer)), Error::TimedOut);
    }
}
