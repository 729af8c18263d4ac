//! Errors of a reconcile, and classification of the server's refusals.

use std::fmt;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot {action}")]
    Request {
        action: String,
        #[source]
        source: kube::Error,
    },
    #[error("the selector of {object} is invalid: {reason}")]
    Selector { object: String, reason: String },
    /// All requests of a batch were attempted; this is the first of several failures.
    #[error("{failed} of {tried} requests failed")]
    Batch {
        failed: usize,
        tried: usize,
        #[source]
        source: kube::Error,
    },
    #[error("{kind} of {api_version} is not a resource that the server has")]
    UnknownKind { api_version: String, kind: String },
    #[error("cannot sign {name}: {reason}")]
    Sign { name: String, reason: String },
    #[error("another ReplicaSet has the name {name}; the next attempt takes a new hash")]
    HashCollision { name: String },
    #[error("other ControllerRevisions have all names tried for {owner}; delete some of them")]
    RevisionNames { owner: String },
    #[error("cannot {verb} the directory {path}")]
    Directory { verb: &'static str, path: std::path::PathBuf, source: std::io::Error },
}

pub type Result<T, E = Error> = std::result::Result<T, E>;

/// Adds the action to the error of a request: `.map_err(failed(|| format!("create {name}")))`.
pub fn failed<A: Into<String>>(action: impl FnOnce() -> A) -> impl FnOnce(kube::Error) -> Error {
    move |source| Error::Request { action: action().into(), source }
}

impl Error {
    pub fn request(&self) -> Option<&kube::Error> {
        match self {
            Error::Request { source, .. } | Error::Batch { source, .. } => Some(source),
            Error::Selector { .. }
            | Error::UnknownKind { .. }
            | Error::Sign { .. }
            | Error::Directory { .. }
            | Error::RevisionNames { .. }
            | Error::HashCollision { .. } => None,
        }
    }

    /// The object changed since it was read; the next attempt sees the new version.
    pub fn is_conflict(&self) -> bool {
        matches!(self, Error::HashCollision { .. }) || self.request().is_some_and(is_conflict)
    }

    pub fn is_already_exists(&self) -> bool {
        self.request().is_some_and(is_already_exists)
    }

    /// The cause, as quoted in Events.
    pub fn message(&self) -> String {
        self.request().map_or_else(|| Chain(self).to_string(), message)
    }

    pub fn is_namespace_terminating(&self) -> bool {
        self.request().is_some_and(is_namespace_terminating)
    }
}

/// Formats an error with its causes in one line, for logs.
pub struct Chain<'a>(pub &'a dyn std::error::Error);

impl fmt::Display for Chain<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)?;
        let mut cause = self.0.source();
        while let Some(error) = cause {
            // kube would print the whole Status, and its message twice more.
            if let Some(status) = error.downcast_ref::<kube::Error>().and_then(status) {
                return write!(f, ": {}", status.message);
            }
            write!(f, ": {error}")?;
            cause = error.source();
        }
        Ok(())
    }
}

fn status(error: &kube::Error) -> Option<&kube::core::Status> {
    match error {
        kube::Error::Api(status) => Some(status),
        _ => None,
    }
}

pub fn is_not_found(error: &kube::Error) -> bool {
    status(error).is_some_and(|status| status.is_not_found())
}

/// True for a 409: the resourceVersion is outdated or a precondition does not hold.
pub fn is_conflict(error: &kube::Error) -> bool {
    status(error).is_some_and(|status| status.is_conflict() && !status.is_already_exists())
}

pub fn is_already_exists(error: &kube::Error) -> bool {
    status(error).is_some_and(|status| status.is_already_exists())
}

/// True if creation was refused because the namespace is terminating: a retry is pointless.
pub fn is_namespace_terminating(error: &kube::Error) -> bool {
    let details = status(error).and_then(|status| status.details.as_ref());
    details.is_some_and(|details| {
        details.causes.iter().any(|cause| cause.reason == "NamespaceTerminating")
    })
}

/// The server's message, as quoted in Events.
pub fn message(error: &kube::Error) -> String {
    match status(error) {
        Some(status) => status.message.clone(),
        None => Chain(error).to_string(),
    }
}
