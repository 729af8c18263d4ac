//! The `etcdserverpb.Auth` service: users, roles and tokens.

use std::sync::Arc;
use std::time::SystemTime;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use store_proto::authpb;
use store_proto::etcdserverpb as pb;
use store_proto::etcdserverpb::auth_server::Auth;
use tokio::sync::Semaphore;
use tonic::{Request, Response, Status};

use super::guard::{Freshness, Guard};
use crate::Error;
use crate::auth::{self, Change, Permission, Permit, ROOT, Refusal, Rights, Subject, TokenSpec};
use crate::command::Command;
use crate::reply::Reply;
use crate::server::access::{Access, Answer, Caller};
use crate::server::convert;
use crate::types::Header;

/// Passwords hashed at the same time, so that logins leave processor time for requests.
const HASHES_AT_ONCE: usize = 2;

/// Attempts to log in when users or roles change while the password is hashed.
const LOGIN_ATTEMPTS: usize = 8;

pub(in crate::server) struct AuthService {
    access: Access,
    hashing: Arc<Semaphore>,
}

impl AuthService {
    pub(in crate::server) fn new(access: Access) -> Self {
        Self { access, hashing: Arc::new(Semaphore::new(HASHES_AT_ONCE)) }
    }

    fn guard(&self) -> &Guard {
        &self.access.guard
    }

    /// Proposes a change of users or roles. The caller must be root.
    async fn change(
        &self,
        caller: &Caller,
        change: Change,
    ) -> Result<Option<pb::ResponseHeader>, Status> {
        let command = Command::Auth(Box::new(change));
        let propose = || self.access.store.propose(command.clone());
        let reply = self.guard().write(caller, |rights| rights.root(), propose).await?;
        Ok(convert::header(header_of(reply)))
    }

    /// Reads the latest users and roles, if `check` permits it.
    async fn read<T>(
        &self,
        caller: &Caller,
        check: impl Fn(&Rights<'_>) -> Result<(), Refusal>,
        read: impl Fn(&auth::Auth) -> Result<T, Refusal>,
    ) -> Result<(Option<pb::ResponseHeader>, T), Status> {
        let run = || async {
            let (state, header) = self.access.store.state_to_read(false).await?;
            Ok((convert::header(header), read(&state.side.auth)?))
        };
        Ok(self.guard().read(caller, Freshness::Latest, check, run).await?)
    }

    /// Hashes a password on a blocking thread.
    async fn hash(&self, password: String) -> Result<Bytes, Status> {
        let cost = self.access.store.config.bcrypt_cost;
        let hash = self.blocking(move || auth::hash_password(&password, cost)).await?;
        Ok(hash.map_err(Error::from)?)
    }

    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Error> {
        let turn = Arc::clone(&self.hashing).acquire_owned().await;
        let work = move || {
            // Held by the work itself, which goes on when its request is cancelled.
            let _turn = turn;
            work()
        };
        let done = crate::work::blocking(work).await;
        done.map_err(|error| Error::Fatal { reason: error.to_string() })
    }

    /// Checks a password. Returns the auth revision it was checked at.
    async fn log_in(&self, name: &str, password: &str) -> Result<u64, Error> {
        let state = self.access.store.published.state.load_full();
        let auth = &state.side.auth;
        let hash = match auth.authenticate(name) {
            Ok(user) => user.password.clone(),
            Err(Refusal::AuthFailed) if has_no_password(auth, name) => {
                return Err(Refusal::NoPasswordUser.into());
            }
            Err(refusal) => return Err(refusal.into()),
        };
        let password = password.to_owned();
        let right = self.blocking(move || auth::password_matches(&password, &hash)).await?;
        if right { Ok(auth.revision) } else { Err(Refusal::AuthFailed.into()) }
    }

    /// Creates a token for `name`, whose password was right at `revision`.
    async fn token(&self, name: &str, revision: u64) -> Result<Reply, Error> {
        let store = &self.access.store;
        match &store.config.auth_token {
            TokenSpec::Simple => {
                let token_prefix = auth::new_token_prefix();
                let change = Change::Authenticate { name: name.to_owned(), token_prefix };
                let permit = Permit { auth_revision: revision, user: Arc::default() };
                permit.scope(store.propose(Command::Auth(Box::new(change)))).await
            }
            TokenSpec::Jwt(jwt) => {
                let subject = Subject { user: name.into(), revision };
                let token = jwt.sign(&subject, SystemTime::now())?;
                let revision = store.published.state.load().revision;
                Ok(Reply::Token { header: store.published.header(revision), token })
            }
            TokenSpec::None => Err(Refusal::AuthFailed.into()),
        }
    }
}

fn has_no_password(auth: &auth::Auth, name: &str) -> bool {
    auth.users.get(name).is_some_and(|user| user.no_password)
}

fn header_of(reply: Reply) -> Header {
    match reply {
        Reply::Header(header) => header,
        other => unreachable!("a change of users and roles was answered by {other:?}"),
    }
}

#[tonic::async_trait]
impl Auth for AuthService {
    async fn auth_enable(
        &self,
        request: Request<pb::AuthEnableRequest>,
    ) -> Answer<pb::AuthEnableResponse> {
        let (caller, _) = Caller::of(request);
        let header = self.change(&caller, Change::Enable).await?;
        Ok(Response::new(pb::AuthEnableResponse { header }))
    }

    async fn auth_disable(
        &self,
        request: Request<pb::AuthDisableRequest>,
    ) -> Answer<pb::AuthDisableResponse> {
        let (caller, _) = Caller::of(request);
        let header = self.change(&caller, Change::Disable).await?;
        Ok(Response::new(pb::AuthDisableResponse { header }))
    }

    /// No login is needed, but a token that is sent must be valid.
    async fn auth_status(
        &self,
        request: Request<pb::AuthStatusRequest>,
    ) -> Answer<pb::AuthStatusResponse> {
        let (caller, _) = Caller::of(request);
        let status = |auth: &auth::Auth| Ok((auth.enabled, auth.revision));
        let (header, (enabled, auth_revision)) = self.read(&caller, |_| Ok(()), status).await?;
        Ok(Response::new(pb::AuthStatusResponse { header, enabled, auth_revision }))
    }

    /// As in etcd, the password is checked again if users or roles changed since.
    async fn authenticate(
        &self,
        request: Request<pb::AuthenticateRequest>,
    ) -> Answer<pb::AuthenticateResponse> {
        let pb::AuthenticateRequest { name, password } = request.into_inner();
        self.access.store.linearize().await?;
        for _ in 0..LOGIN_ATTEMPTS {
            let revision = self.log_in(&name, &password).await?;
            match self.token(&name, revision).await {
                Ok(Reply::Token { header, token }) => {
                    let header = convert::header(header);
                    return Ok(Response::new(pb::AuthenticateResponse { header, token }));
                }
                Ok(other) => unreachable!("a login was answered by {other:?}"),
                Err(Error::Auth(Refusal::OldRevision)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Err(Error::Auth(Refusal::OldRevision).into())
    }

    async fn user_add(
        &self,
        request: Request<pb::AuthUserAddRequest>,
    ) -> Answer<pb::AuthUserAddResponse> {
        let (caller, request) = Caller::of(request);
        self.guard().root(&caller).await?;
        let no_password = request.options.is_some_and(|options| options.no_password);
        let password = if no_password { Bytes::new() } else { self.hash(request.password).await? };
        let change = Change::UserAdd { name: request.name, password, no_password };
        let header = self.change(&caller, change).await?;
        Ok(Response::new(pb::AuthUserAddResponse { header }))
    }

    /// Root may read every user, other users only themselves.
    async fn user_get(
        &self,
        request: Request<pb::AuthUserGetRequest>,
    ) -> Answer<pb::AuthUserGetResponse> {
        let (caller, pb::AuthUserGetRequest { name }) = Caller::of(request);
        let roles = |auth: &auth::Auth| {
            let user = auth.users.get(&name).ok_or(Refusal::UserNotFound)?;
            Ok(user.roles.iter().cloned().collect())
        };
        let (header, roles) = self.read(&caller, |rights| rights.see_user(&name), roles).await?;
        Ok(Response::new(pb::AuthUserGetResponse { header, roles }))
    }

    async fn user_list(
        &self,
        request: Request<pb::AuthUserListRequest>,
    ) -> Answer<pb::AuthUserListResponse> {
        let (caller, _) = Caller::of(request);
        let names = |auth: &auth::Auth| Ok(auth.users.keys().cloned().collect());
        let (header, users) = self.read(&caller, |rights| rights.root(), names).await?;
        Ok(Response::new(pb::AuthUserListResponse { header, users }))
    }

    async fn user_delete(
        &self,
        request: Request<pb::AuthUserDeleteRequest>,
    ) -> Answer<pb::AuthUserDeleteResponse> {
        let (caller, request) = Caller::of(request);
        let header = self.change(&caller, Change::UserDelete { name: request.name }).await?;
        Ok(Response::new(pb::AuthUserDeleteResponse { header }))
    }

    /// As in etcd, `hashed_password` is used if `password` is empty.
    async fn user_change_password(
        &self,
        request: Request<pb::AuthUserChangePasswordRequest>,
    ) -> Answer<pb::AuthUserChangePasswordResponse> {
        let (caller, request) = Caller::of(request);
        self.guard().root(&caller).await?;
        let password = if request.password.is_empty() {
            let hash = STANDARD.decode(&request.hashed_password);
            Bytes::from(hash.map_err(|_| Error::from(Refusal::NoPasswordUser))?)
        } else {
            self.hash(request.password).await?
        };
        let change = Change::UserChangePassword { name: request.name, password };
        let header = self.change(&caller, change).await?;
        Ok(Response::new(pb::AuthUserChangePasswordResponse { header }))
    }

    async fn user_grant_role(
        &self,
        request: Request<pb::AuthUserGrantRoleRequest>,
    ) -> Answer<pb::AuthUserGrantRoleResponse> {
        let (caller, request) = Caller::of(request);
        let change = Change::UserGrantRole { name: request.user, role: request.role };
        let header = self.change(&caller, change).await?;
        Ok(Response::new(pb::AuthUserGrantRoleResponse { header }))
    }

    async fn user_revoke_role(
        &self,
        request: Request<pb::AuthUserRevokeRoleRequest>,
    ) -> Answer<pb::AuthUserRevokeRoleResponse> {
        let (caller, request) = Caller::of(request);
        let change = Change::UserRevokeRole { name: request.name, role: request.role };
        let header = self.change(&caller, change).await?;
        Ok(Response::new(pb::AuthUserRevokeRoleResponse { header }))
    }

    async fn role_add(
        &self,
        request: Request<pb::AuthRoleAddRequest>,
    ) -> Answer<pb::AuthRoleAddResponse> {
        let (caller, request) = Caller::of(request);
        let header = self.change(&caller, Change::RoleAdd { name: request.name }).await?;
        Ok(Response::new(pb::AuthRoleAddResponse { header }))
    }

    /// Root may read every role, other users only their own roles. The root role is shown with
    /// every permission, whatever was granted to it.
    async fn role_get(
        &self,
        request: Request<pb::AuthRoleGetRequest>,
    ) -> Answer<pb::AuthRoleGetResponse> {
        let (caller, pb::AuthRoleGetRequest { role }) = Caller::of(request);
        let permissions = |auth: &auth::Auth| {
            let found = auth.roles.get(&role).ok_or(Refusal::RoleNotFound)?;
            Ok(match role.as_str() {
                ROOT => vec![every_key()],
                _ => found.permissions.iter().map(Permission::to_wire).collect(),
            })
        };
        let see = |rights: &Rights<'_>| rights.see_role(&role);
        let (header, perm) = self.read(&caller, see, permissions).await?;
        Ok(Response::new(pb::AuthRoleGetResponse { header, perm }))
    }

    async fn role_list(
        &self,
        request: Request<pb::AuthRoleListRequest>,
    ) -> Answer<pb::AuthRoleListResponse> {
        let (caller, _) = Caller::of(request);
        let names = |auth: &auth::Auth| Ok(auth.roles.keys().cloned().collect());
        let (header, roles) = self.read(&caller, |rights| rights.root(), names).await?;
        Ok(Response::new(pb::AuthRoleListResponse { header, roles }))
    }

    async fn role_delete(
        &self,
        request: Request<pb::AuthRoleDeleteRequest>,
    ) -> Answer<pb::AuthRoleDeleteResponse> {
        let (caller, request) = Caller::of(request);
        let header = self.change(&caller, Change::RoleDelete { name: request.role }).await?;
        Ok(Response::new(pb::AuthRoleDeleteResponse { header }))
    }

    async fn role_grant_permission(
        &self,
        request: Request<pb::AuthRoleGrantPermissionRequest>,
    ) -> Answer<pb::AuthRoleGrantPermissionResponse> {
        let (caller, request) = Caller::of(request);
        self.guard().root(&caller).await?;
        let permission = request.perm.ok_or(Error::from(Refusal::PermissionNotGiven))?;
        let permission = from_wire(permission)?;
        let change = Change::RoleGrantPermission { name: request.name, permission };
        let header = self.change(&caller, change).await?;
        Ok(Response::new(pb::AuthRoleGrantPermissionResponse { header }))
    }

    async fn role_revoke_permission(
        &self,
        request: Request<pb::AuthRoleRevokePermissionRequest>,
    ) -> Answer<pb::AuthRoleRevokePermissionResponse> {
        let (caller, request) = Caller::of(request);
        let pb::AuthRoleRevokePermissionRequest { role, key, range_end } = request;
        let change = Change::RoleRevokePermission { name: role, key, end: range_end };
        let header = self.change(&caller, change).await?;
        Ok(Response::new(pb::AuthRoleRevokePermissionResponse { header }))
    }
}

/// The permission that is shown for the root role: read and write every key.
fn every_key() -> authpb::Permission {
    authpb::Permission {
        perm_type: authpb::permission::Type::Readwrite.into(),
        key: Bytes::new(),
        range_end: Bytes::from_static(b"\0"),
    }
}

/// etcd stores an unknown permission type, which then permits nothing. Here it is refused.
fn from_wire(permission: authpb::Permission) -> Result<Permission, Error> {
    match authpb::permission::Type::try_from(permission.perm_type) {
        Ok(_) => Ok(Permission::from_wire(permission)),
        Err(_) => Err(Refusal::InvalidManagement.into()),
    }
}
