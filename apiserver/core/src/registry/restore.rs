//! Writes of an undo. They pass admission like any other, but keep what a client cannot set.

use base::task::BoxFuture;
use resources::Status;
use resources::apply::sent_or_stored;
use serde_json::Value;

use super::core::Registry;
use super::ownership::take_sent;
use super::prepare::{Edited, Endpoint};
use super::scope::{Origin, Scope, Written};
use super::write::Created;

impl Registry {
    /// Creates an object with its former UID, age, generation, status and owners of fields.
    pub fn bring_back<'a>(
        &'a self,
        scope: &'a Scope<'_>,
        object: &'a Value,
        warnings: &'a mut Vec<String>,
    ) -> BoxFuture<'a, Result<Written, Status>> {
        Box::pin(async move {
            let scope =
                &Scope { origin: Origin { former: Some(object), ..scope.origin }, ..*scope };
            let mut read = |_: &mut Vec<String>| Ok(self.with_owners(scope, object.clone()));
            match self.try_create(scope, warnings, &mut read).await? {
                Created::Done(written) => Ok(written),
                Created::NameTaken(name) => Err(Status::already_exists(scope.kind.target(&name))),
            }
        })
    }

    /// Updates an object. If `change` returns it with `managedFields`, those stay as they are, so that the next
    /// apply of their managers meets no conflict.
    pub fn take_back<'a>(
        &'a self,
        scope: &'a Scope<'_>,
        warnings: &'a mut Vec<String>,
        change: &'a (dyn Fn(&Value) -> Result<Value, Status> + Sync),
    ) -> BoxFuture<'a, Result<Written, Status>> {
        Box::pin(async move {
            self.modify_owned(scope, Endpoint::Main, warnings, &mut |stored, _| {
                Ok(self.with_owners(scope, change(stored.object)?))
            })
            .await
        })
    }

    fn with_owners(&self, scope: &Scope<'_>, mut object: Value) -> Edited {
        let managed =
            sent_or_stored(&self.versions(scope), take_sent(&mut object), "").into_owned();
        Edited { object, managed: Some(managed).filter(|managed| !managed.is_empty()) }
    }
}
