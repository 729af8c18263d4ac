//! Failures to start a sandbox or a container.

use crate::pod::report::WaitingReason;

/// The text is the message of an event.
#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    #[error("{0}")]
    Volumes(String),
    #[error("Failed to prepare dynamic resources: {0}")]
    Claims(String),
    #[error("{0}")]
    Devices(String),
    #[error("Failed to create pod sandbox: {0}")]
    Creation(String),
}

impl SandboxError {
    /// The reason of the event.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Volumes(_) => "FailedMount",
            Self::Claims(_) => "FailedPrepareDynamicResources",
            Self::Devices(_) => "FailedAllocateDevices",
            Self::Creation(_) => "FailedCreatePodSandBox",
        }
    }
}

/// A failed attempt to start a container.
pub struct Refusal {
    pub waiting_reason: WaitingReason,
    /// Reason and message of an event, if one is due.
    pub event: Option<(&'static str, String)>,
    pub retry: Retry,
}

pub enum Retry {
    Soon,
    AfterPullBackOff {
        seconds: i64,
    },
    /// The container exists, and backs off as one that has exited.
    AsCrashed,
}

impl Refusal {
    pub fn new(reason: &'static str, message: String) -> Self {
        let event = Some(("Failed", format!("Error: {message}")));
        Self { waiting_reason: WaitingReason { reason, message }, event, retry: Retry::Soon }
    }
}
