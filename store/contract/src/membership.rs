//! Refusals of membership requests, with etcd's texts.

use tonic::Code;

/// A refused membership change or request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("etcdserver: member ID already exist")]
    IdExists,
    #[error("etcdserver: Peer URLs already exists")]
    PeerUrlExists,
    #[error("etcdserver: given member URLs are invalid")]
    BadUrls,
    #[error("etcdserver: member not found")]
    NotFound,
    #[error("etcdserver: re-configuration failed due to not enough started members")]
    NotEnoughStarted,
    #[error("etcdserver: can only promote a learner member")]
    NotLearner,
    #[error("etcdserver: can only promote a learner member which is in sync with leader")]
    LearnerNotReady,
    #[error("etcdserver: too many learner members in cluster")]
    TooManyLearners,
    #[error("etcdserver: unhealthy cluster")]
    Unhealthy,
    #[error("etcdserver: not leader")]
    NotLeader,
    #[error("etcdserver: bad leader transferee")]
    BadTransferee,
    #[error("etcdserver: request timed out, leader transfer took too long")]
    TransferTimedOut,
    #[error("etcdserver: rpc not supported for learner")]
    NotSupportedForLearner,
}

impl Refusal {
    /// Every refusal, to parse them from their texts.
    pub const ALL: [Self; 13] = [
        Self::IdExists,
        Self::PeerUrlExists,
        Self::BadUrls,
        Self::NotFound,
        Self::NotEnoughStarted,
        Self::NotLearner,
        Self::LearnerNotReady,
        Self::TooManyLearners,
        Self::Unhealthy,
        Self::NotLeader,
        Self::BadTransferee,
        Self::TransferTimedOut,
        Self::NotSupportedForLearner,
    ];

    /// etcd's gRPC code.
    pub fn code(self) -> Code {
        match self {
            Self::IdExists
            | Self::PeerUrlExists
            | Self::NotEnoughStarted
            | Self::NotLearner
            | Self::LearnerNotReady
            | Self::TooManyLearners
            | Self::NotLeader
            | Self::BadTransferee
            | Self::NotSupportedForLearner => Code::FailedPrecondition,
            Self::BadUrls => Code::InvalidArgument,
            Self::NotFound => Code::NotFound,
            Self::Unhealthy => Code::Unavailable,
            // etcd has no code for it.
            Self::TransferTimedOut => Code::Unknown,
        }
    }
}
