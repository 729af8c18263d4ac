//! Permission checks of client requests.
//!
//! etcd checks permissions at apply. Here the member that receives a request checks them, and the
//! proposal carries the auth revision (of users and roles) that was checked. If that has changed
//! when the command is applied, it is refused there and checked again here. A read is checked
//! against the auth revision again after it has run. While authentication is off this costs one
//! atomic load before a request and, for reads, one after.
//!
//! A member may lag behind, so a request that needs the latest state is never refused on stale
//! data: before a refusal the check is repeated on a state that holds everything acknowledged
//! before.

use std::future::Future;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use tonic::{Code, Status};

use super::identity;
use crate::Embedded;
use crate::Error;
use crate::auth::{Permit, Refusal, Rights, Subject, TokenSpec, token_index};
use crate::mvcc::State;
use crate::server::access::Caller;

/// Attempts when users or roles change during a request. Past that the client is refused,
/// authenticates again and retries.
const ATTEMPTS: usize = 8;

/// Timeout for a lagging member to apply the entry that created a token.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(5);

/// The state that a permission check reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::server) enum Freshness {
    /// One that holds everything acknowledged before the request.
    Latest,
    /// This member's own, for what is served without a quorum.
    Local,
}

/// An authenticated user, with the auth revision that its token names, if any.
struct Identity {
    user: Arc<str>,
    revision: Option<u64>,
}

/// Permission checks of one member. Clones are handles to the same.
#[derive(Clone)]
pub(in crate::server) struct Guard {
    store: Arc<Embedded>,
}

impl Guard {
    pub(in crate::server) fn new(store: Arc<Embedded>) -> Self {
        Self { store }
    }

    fn state(&self) -> Arc<State> {
        self.store.published.state.load_full()
    }

    fn enabled(&self) -> bool {
        self.store.published.state.load().side.auth.enabled
    }

    /// Runs a read that `check` permits. Its result is returned only if users and roles have not
    /// changed meanwhile.
    pub(in crate::server) async fn read<T, R>(
        &self,
        caller: &Caller,
        freshness: Freshness,
        check: impl Fn(&Rights<'_>) -> Result<(), Refusal>,
        run: impl Fn() -> R,
    ) -> Result<T, Error>
    where
        R: Future<Output = Result<T, Error>>,
    {
        if !self.enabled() {
            let answer = run().await;
            if !self.enabled() {
                return answer;
            }
        }
        for _ in 0..ATTEMPTS {
            let permit = Box::pin(self.permit(caller, freshness, &check)).await?;
            let answer = run().await?;
            let present = self.store.published.state.load().side.auth.revision;
            if permit.auth_revision == present {
                return Ok(answer);
            }
        }
        Err(Refusal::OldRevision.into())
    }

    /// Runs a write that `check` permits. What it proposes is refused at apply, and checked again
    /// here, if users or roles have changed meanwhile.
    pub(in crate::server) async fn write<T, R>(
        &self,
        caller: &Caller,
        check: impl Fn(&Rights<'_>) -> Result<(), Refusal>,
        run: impl Fn() -> R,
    ) -> Result<T, Error>
    where
        R: Future<Output = Result<T, Error>>,
    {
        for _ in 0..ATTEMPTS {
            let permit = match self.enabled() {
                true => Box::pin(self.permit(caller, Freshness::Latest, &check)).await?,
                false => Permit::anonymous(),
            };
            match permit.scope(run()).await {
                Err(Error::Auth(Refusal::OldRevision)) => {}
                outcome => return outcome,
            }
        }
        Err(Refusal::OldRevision.into())
    }

    /// Refuses callers without the root role.
    pub(in crate::server) async fn root(&self, caller: &Caller) -> Result<(), Error> {
        self.check(caller, Freshness::Latest, |rights| rights.root()).await
    }

    /// Refuses unauthenticated callers. Reads this member's own state, so that a member without a
    /// quorum still reports its status.
    pub(in crate::server) async fn authenticated(&self, caller: &Caller) -> Result<(), Error> {
        self.check(caller, Freshness::Local, |rights| rights.authenticated()).await
    }

    async fn check(
        &self,
        caller: &Caller,
        freshness: Freshness,
        check: impl Fn(&Rights<'_>) -> Result<(), Refusal>,
    ) -> Result<(), Error> {
        if !self.enabled() {
            return Ok(());
        }
        self.permit(caller, freshness, &check).await.map(drop)
    }

    /// Runs `check` for the caller; the permit holds the auth revision it was checked at. Reads and
    /// writes box this future, so that they are not as large while authentication is off.
    async fn permit(
        &self,
        caller: &Caller,
        freshness: Freshness,
        check: &impl Fn(&Rights<'_>) -> Result<(), Refusal>,
    ) -> Result<Permit, Error> {
        let identity = self.identify(caller).await?;
        match (decide(&self.state(), identity.as_ref(), check), freshness) {
            (Err(_), Freshness::Latest) => {
                self.store.linearize().await?;
                Ok(decide(&self.state(), identity.as_ref(), check)?)
            }
            (verdict, _) => Ok(verdict?),
        }
    }

    /// Authenticates the caller: by its token, which must be valid if there is one, else by its
    /// client certificate.
    async fn identify(&self, caller: &Caller) -> Result<Option<Identity>, Refusal> {
        if !self.enabled() {
            return Ok(None);
        }
        if let Some(token) = identity::token(&caller.metadata) {
            return self.bearer(token).await.map(Some).ok_or(Refusal::InvalidToken);
        }
        if !self.store.config.client_cert_auth {
            return Ok(None);
        }
        let name = identity::common_name(caller);
        Ok(name.map(|user| Identity { user: user.into(), revision: None }))
    }

    async fn bearer(&self, token: &str) -> Option<Identity> {
        match &self.store.config.auth_token {
            TokenSpec::Simple => {
                let published = &self.store.published;
                let user = match published.tokens.user(token) {
                    Some(user) => user,
                    None => {
                        let made_at = token_index(token)?;
                        let settled = || published.applied_index() >= made_at;
                        published.tokens.wait_for(token, settled, TOKEN_TIMEOUT).await?
                    }
                };
                Some(Identity { user, revision: None })
            }
            TokenSpec::Jwt(jwt) => {
                let Subject { user, revision } = jwt.verify(token, SystemTime::now())?;
                Some(Identity { user, revision: Some(revision) })
            }
            TokenSpec::None => None,
        }
    }
}

/// The `cancel_reason` of a watch that is refused. As in etcd, auth errors are written with their
/// code, as Go prints a status.
pub(in crate::server) fn cancel_reason(status: &Status) -> String {
    let text = status.message();
    match status.code() {
        code @ (Code::PermissionDenied | Code::Unauthenticated | Code::InvalidArgument) => {
            format!("rpc error: code = {code:?} desc = {text}")
        }
        _ => text.to_owned(),
    }
}

fn decide(
    state: &State,
    identity: Option<&Identity>,
    check: impl Fn(&Rights<'_>) -> Result<(), Refusal>,
) -> Result<Permit, Refusal> {
    let auth = &state.side.auth;
    let subject = identity.map(|identity| Subject {
        user: Arc::clone(&identity.user),
        revision: identity.revision.unwrap_or(auth.revision),
    });
    let rights = Rights::new(state, subject.as_ref());
    check(&rights)?;
    Ok(Permit { auth_revision: auth.revision, user: rights.user_at_apply() })
}
