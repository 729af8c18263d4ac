//! Permission checks on requests. Pure functions, tested by tables.

use std::cell::Cell;
use std::sync::Arc;

use super::Refusal;
use super::state::{Auth, User};
use crate::mvcc::State;
use crate::types::{DeleteRangeRequest, KeyRange, PutRequest, RequestOp, Txn};

/// An authenticated user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subject {
    pub user: Arc<str>,
    /// The auth revision of the credentials: that in a JWT, else the current one.
    pub revision: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Access {
    Read,
    Write,
}

/// The permissions of `subject` in `state`. While authentication is off everything is permitted.
#[derive(Debug)]
pub struct Rights<'a> {
    state: &'a State,
    /// `None` for a request without credentials.
    subject: Option<&'a Subject>,
    /// True if a check depended on the keys attached to a lease. These may change before the
    /// command is applied, without a change of users and roles.
    leased: Cell<bool>,
}

type Verdict = Result<(), Refusal>;

impl<'a> Rights<'a> {
    pub fn new(state: &'a State, subject: Option<&'a Subject>) -> Self {
        Self { state, subject, leased: Cell::new(false) }
    }

    /// The user to check again at apply; empty if no check depended on a lease's keys.
    pub fn user_at_apply(&self) -> Arc<str> {
        match self.subject {
            Some(subject) if self.leased.get() => Arc::clone(&subject.user),
            _ => Arc::default(),
        }
    }

    fn auth(&self) -> &'a Auth {
        &self.state.side.auth
    }

    fn user(&self) -> Option<&'a User> {
        self.auth().users.get(&*self.subject?.user)
    }

    /// For requests that any authenticated user may make.
    pub fn authenticated(&self) -> Verdict {
        if self.auth().enabled && self.subject.is_none() {
            return Err(Refusal::UserEmpty);
        }
        Ok(())
    }

    /// For requests that need the root role. As in etcd, an old auth revision does not matter here.
    pub fn root(&self) -> Verdict {
        if !self.auth().enabled {
            return Ok(());
        }
        if self.subject.is_none_or(|subject| subject.user.is_empty()) {
            return Err(Refusal::UserEmpty);
        }
        match self.user() {
            None => Err(Refusal::UserNotFound),
            Some(user) if user.is_root() => Ok(()),
            Some(_) => Err(Refusal::PermissionDenied),
        }
    }

    /// For reading a user: allowed to that user and to root. As in etcd, an unauthenticated caller
    /// counts as the user with an empty name.
    pub fn see_user(&self, name: &str) -> Verdict {
        let own = self.subject.map_or("", |subject| &subject.user) == name;
        self.root().or_else(|refusal| if own { Ok(()) } else { Err(refusal) })
    }

    /// For reading a role: allowed to users that have it and to root.
    pub fn see_role(&self, role: &str) -> Verdict {
        let own = self.user().is_some_and(|user| user.roles.contains(role));
        self.root().or_else(|refusal| if own { Ok(()) } else { Err(refusal) })
    }

    fn keys(&self, range: &KeyRange, access: Access) -> Verdict {
        let auth = self.auth();
        if !auth.enabled {
            return Ok(());
        }
        let Some(subject) = self.subject.filter(|subject| subject.revision > 0) else {
            return Err(Refusal::UserEmpty);
        };
        if subject.revision < auth.revision {
            return Err(Refusal::OldRevision);
        }
        let Some(user) = self.user() else { return Err(Refusal::PermissionDenied) };
        if user.is_root() {
            return Ok(());
        }
        let merged = auth.merged_permissions(user);
        let covered = match access {
            Access::Read => merged.read.cover(range),
            Access::Write => merged.write.cover(range),
        };
        if covered { Ok(()) } else { Err(Refusal::PermissionDenied) }
    }

    pub fn range(&self, range: &KeyRange) -> Verdict {
        self.keys(range, Access::Read)
    }

    /// A put with `prev_kv` also needs read permission. A put with a lease needs write permission
    /// on every key attached to it: revoking the lease would delete them.
    pub fn put(&self, request: &PutRequest) -> Verdict {
        let range = KeyRange::single(request.key.clone());
        self.keys(&range, Access::Write)?;
        self.write_leased(request.lease)?;
        if request.prev_kv { self.keys(&range, Access::Read) } else { Ok(()) }
    }

    pub fn delete(&self, request: &DeleteRangeRequest) -> Verdict {
        self.keys(&request.range, Access::Write)?;
        if request.prev_kv { self.keys(&request.range, Access::Read) } else { Ok(()) }
    }

    /// Checks both branches and all compares, whichever branch will run.
    pub fn txn(&self, txn: &Txn) -> Verdict {
        for compare in &txn.compare {
            self.keys(&compare.range, Access::Read)?;
        }
        txn.success.iter().chain(&txn.failure).try_for_each(|op| match op {
            RequestOp::Range(request) => self.range(&request.range),
            RequestOp::Put(request) => self.put(request),
            RequestOp::DeleteRange(request) => self.delete(request),
            RequestOp::Txn(nested) => self.txn(nested),
        })
    }

    /// For attaching a key to a lease: needs write permission on all its keys. An unknown lease has
    /// none.
    pub fn write_leased(&self, lease: i64) -> Verdict {
        self.leased(lease, Access::Write)
    }

    /// For revoking or renewing a lease.
    pub fn revoke(&self, lease: i64) -> Verdict {
        self.authenticated()?;
        self.write_leased(lease)
    }

    /// For listing the keys attached to a lease.
    pub fn see_lease(&self, lease: i64) -> Verdict {
        self.authenticated()?;
        self.leased(lease, Access::Read)
    }

    fn leased(&self, lease: i64, access: Access) -> Verdict {
        if lease == 0 || self.root().is_ok() {
            return Ok(());
        }
        self.leased.set(true);
        let Some(lease) = self.state.lease(lease) else { return Ok(()) };
        lease.keys.iter().try_for_each(|key| self.keys(&KeyRange::single(key.clone()), access))
    }

    /// For listing all leases: needs read permission on every key attached to one.
    pub fn list_leases(&self) -> Verdict {
        self.authenticated()?;
        self.state.leases().try_for_each(|(id, _)| self.leased(id, Access::Read))
    }
}
