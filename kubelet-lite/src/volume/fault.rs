//! Failures to provide a volume whose data lies outside of the pod's directory, or to give it back.

use crate::runtime::grpc::{Code, Status};
use crate::{checkpoint, rest};

#[derive(Debug, thiserror::Error)]
pub enum Fault {
    /// A later attempt succeeds once another component has done its part.
    #[error("{0}")]
    NotReady(String),
    /// No attempt succeeds while the pod, the volume and the node are as they are.
    #[error("{0}")]
    Refused(String),
    #[error("{}{status}", step.map(|step| format!("{step}: ")).unwrap_or_default())]
    Driver { step: Option<&'static str>, status: Status },
    #[error("{}", rest::message(.0))]
    Api(#[from] kube::Error),
    #[error(transparent)]
    File(#[from] checkpoint::Error),
}

impl Fault {
    /// True if a driver has given up a call. After its other errors it may still be at work, so that the
    /// step has to be undone as one that succeeded.
    pub fn is_final(&self) -> bool {
        use Code::{Aborted, Cancelled, DeadlineExceeded, ResourceExhausted, Unavailable};
        let may_go_on = [Aborted, Cancelled, DeadlineExceeded, ResourceExhausted, Unavailable];
        self.code().is_some_and(|code| !may_go_on.contains(&code))
    }

    /// The code of a driver's answer.
    pub fn code(&self) -> Option<Code> {
        if let Self::Driver { status, .. } = self { Some(status.code) } else { None }
    }
}
