//! Reasons for which a session does not begin, or ends.

use std::io;

use super::learned::MAX_ROUTES;

#[derive(Debug, thiserror::Error)]
pub enum Failure {
    #[error("no answer: check its address, and that both sides have the same password or none")]
    NoAnswer,
    #[error("it is in AS {0}: correct its ASN in Backend.Peers")]
    OtherAs(u32),
    #[error("it expects this node in another AS: correct Backend.ASN")]
    OwnAs,
    #[error("it ended the session with the error code and subcode {0:?}: see its log")]
    Notified(Vec<u8>),
    #[error("it has been silent for the hold time")]
    Silent,
    #[error("it does not speak BGP-4 with 4-octet AS numbers")]
    Protocol,
    #[error("it has sent a malformed UPDATE")]
    Malformed,
    #[error("it announces more than {MAX_ROUTES} routes: narrow its Import")]
    TooManyRoutes,
    #[error(
        "it has not connected: check TCP port 179, and that both have the same password or none"
    )]
    NotConnected,
    #[error("{0}: does it have this node as a peer?")]
    Io(#[from] io::Error),
}

/// Code and subcode of a notification.
pub const BAD_PEER_AS: [u8; 2] = [2, 2];

impl Failure {
    /// Code and subcode with which the neighbour is told.
    pub fn notification(&self) -> Option<[u8; 2]> {
        match self {
            Self::OtherAs(_) => Some(BAD_PEER_AS),
            Self::Malformed => Some([3, 1]),
            Self::TooManyRoutes => Some([6, 1]),
            _ => None,
        }
    }

    /// True if the neighbour may be restarting, and still forwards packets.
    pub fn is_interruption(&self) -> bool {
        matches!(self, Self::Io(_) | Self::NoAnswer | Self::NotConnected)
    }
}
