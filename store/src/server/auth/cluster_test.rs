//! Authentication on a cluster of three members.

use std::sync::Arc;

use store_proto::etcdserverpb as pb;
use store_proto::etcdserverpb::auth_server::Auth as _;
use store_proto::etcdserverpb::kv_server::Kv as _;
use tonic::{Code, Request, Response, Status};

use super::AuthService;
use crate::Embedded;
use crate::auth::{Change, PermissionKind, ROOT};
use crate::command::Command;
use crate::peer::testing::TestCluster;
use crate::server::access::Access;
use crate::server::kv::KvService;
use crate::server::testing::with_token;
use crate::testing::{grant, permit, user};

/// The services of one member, called without a socket.
struct Services {
    auth: AuthService,
    kv: KvService,
}

impl Services {
    fn of(store: &Arc<Embedded>) -> Self {
        let access = Access::new(store.clone());
        Self { auth: AuthService::new(access.clone()), kv: KvService(access) }
    }

    async fn log_in(&self, name: &str) -> String {
        let request = pb::AuthenticateRequest { name: name.into(), password: name.into() };
        let answer = self.auth.authenticate(Request::new(request)).await;
        answer.expect("the password is right").into_inner().token
    }

    async fn put(&self, token: Option<&str>, key: &'static str) -> Result<(), Code> {
        let put = pb::PutRequest { key: key.into(), ..Default::default() };
        code(self.kv.put(with_token(token, Request::new(put))).await)
    }

    async fn get(&self, token: Option<&str>, key: &'static str) -> Result<(), Code> {
        let get = pb::RangeRequest { key: key.into(), ..Default::default() };
        code(self.kv.range(with_token(token, Request::new(get))).await)
    }
}

fn code<T>(answer: Result<Response<T>, Status>) -> Result<(), Code> {
    answer.map(drop).map_err(|status| status.code())
}

/// Users: root, and ann with full permission on `a`.
async fn set_up(store: &Embedded) {
    let hash =
        |name: &str| crate::auth::hash_password(name, 4).expect("a short password is hashed");
    let changes = [
        user("root", Some(hash("root"))),
        grant("root", ROOT),
        Change::RoleAdd { name: "some".into() },
        permit("some", PermissionKind::ReadWrite, "a", ""),
        user("ann", Some(hash("ann"))),
        grant("ann", "some"),
        Change::Enable,
    ];
    for change in changes {
        store.propose(Command::Auth(Box::new(change))).await.expect("the change is accepted");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_token_of_one_member_is_valid_on_all() {
    let mut cluster = TestCluster::in_memory(3).await;
    let members: Vec<_> = (0..3).map(|number| Services::of(cluster.store(number))).collect();
    set_up(cluster.store(cluster.follower().await)).await;
    // Immediately on members that may lag behind.
    for member in &members {
        assert_eq!(member.put(None, "a").await, Err(Code::InvalidArgument));
        assert_eq!(member.get(None, "a").await, Err(Code::InvalidArgument));
        assert_eq!(member.put(Some("x.1"), "a").await, Err(Code::Unauthenticated));
    }
    for maker in &members {
        let token = maker.log_in("ann").await;
        for member in &members {
            assert_eq!(member.put(Some(&token), "a").await, Ok(()));
            assert_eq!(member.get(Some(&token), "a").await, Ok(()));
            assert_eq!(member.put(Some(&token), "b").await, Err(Code::PermissionDenied));
        }
    }
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_permission_revoked_on_one_member_is_revoked_on_all() {
    const ROUNDS: usize = 5;
    let mut cluster = TestCluster::in_memory(3).await;
    let members: Vec<_> = (0..3).map(|number| Services::of(cluster.store(number))).collect();
    set_up(cluster.store(0)).await;
    let token = members[0].log_in("ann").await;
    let change = |change: Change| cluster.store(0).propose(Command::Auth(Box::new(change)));
    for round in 0..ROUNDS {
        let (name, role) = ("ann".to_owned(), "some".to_owned());
        let revoke = Change::UserRevokeRole { name: name.clone(), role: role.clone() };
        change(revoke).await.expect("the role is revoked");
        for member in &members {
            assert_eq!(member.get(Some(&token), "a").await, Err(Code::PermissionDenied), "{round}");
            assert_eq!(member.put(Some(&token), "a").await, Err(Code::PermissionDenied), "{round}");
        }
        change(Change::UserGrantRole { name, role }).await.expect("the role is granted");
        for member in &members {
            assert_eq!(member.get(Some(&token), "a").await, Ok(()), "{round}");
            assert_eq!(member.put(Some(&token), "a").await, Ok(()), "{round}");
        }
    }
    let password = crate::auth::hash_password("new", 4).expect("a short password is hashed");
    let changed = Change::UserChangePassword { name: "ann".into(), password };
    change(changed).await.expect("the password is changed");
    assert_eq!(members[0].get(Some(&token), "a").await, Err(Code::Unauthenticated));
    cluster.stop_all().await;
}
