//! The permit: the auth revision that a proposal carries into the log.
//!
//! It is passed in a task-local variable and not as an argument, because the
//! [`Store`](store_contract::Store) trait also serves remote stores, which have no use for it. Commands
//! proposed outside any scope come from this process itself (an expired lease, for example) and
//! need no permission.

use std::future::Future;
use std::sync::Arc;

use super::Refusal;
use super::rights::{Rights, Subject};
use super::state::Auth;
use crate::command::{Command, Envelope};
use crate::mvcc::State;

/// The auth revision of an unauthenticated client while authentication was off.
pub const ANONYMOUS: u64 = u64::MAX;

tokio::task_local! {
    static PERMIT: Permit;
}

/// The permission that a command was proposed with.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Permit {
    /// The auth revision at which it was permitted, 0 if it needs no permission, [`ANONYMOUS`] if
    /// authentication was off.
    pub auth_revision: u64,
    /// The user whose permissions on a lease's keys are checked again at apply; empty if the
    /// command concerns no lease.
    pub user: Arc<str>,
}

impl Permit {
    pub fn anonymous() -> Self {
        Self { auth_revision: ANONYMOUS, user: Arc::default() }
    }

    /// The permit of the current scope.
    pub fn current() -> Self {
        PERMIT.try_with(Clone::clone).unwrap_or_default()
    }

    /// Runs `work` with this permit.
    pub async fn scope<F: Future>(self, work: F) -> F::Output {
        PERMIT.scope(self, work).await
    }
}

impl Auth {
    /// True if a command permitted at `auth_revision` is still permitted.
    fn stands(&self, auth_revision: u64) -> bool {
        match auth_revision {
            0 => true,
            ANONYMOUS => !self.enabled,
            revision => revision == self.revision,
        }
    }
}

/// Checks at apply if a command is still permitted. Deterministic.
pub fn recheck_permission(state: &State, envelope: &Envelope) -> Result<(), Refusal> {
    let auth = &state.side.auth;
    if !auth.stands(envelope.auth_revision) {
        return Err(Refusal::OldRevision);
    }
    if envelope.user.is_empty() {
        return Ok(());
    }
    let subject = Subject { user: Arc::clone(&envelope.user), revision: auth.revision };
    let rights = Rights::new(state, Some(&subject));
    match &envelope.command {
        Command::Put(request) => rights.write_leased(request.lease),
        Command::Txn(txn) | Command::Cleanup(txn) => rights.txn(txn),
        Command::LeaseRevoke { id } => rights.write_leased(*id),
        _ => Ok(()), // Concerns no lease, and was permitted at this revision.
    }
}
