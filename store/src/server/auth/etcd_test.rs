//! Comparison with a real etcd: the same random auth requests to both, and equal responses, codes
//! and texts.

use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use store_proto::authpb;
use store_proto::etcdserverpb as pb;
use store_proto::etcdserverpb::auth_client::AuthClient;
use store_proto::etcdserverpb::kv_client::KvClient;
use tonic::transport::Channel;
use tonic::{Request, Status};

use crate::Config;
use crate::remote::testing::Etcd;
use crate::server::testing::{Served, with_token};

/// Number of requests of one run.
const STEPS: usize = 400;
/// Each seed is a run on a store of its own.
const SEEDS: [u64; 3] = [1, 2, 3];

const USERS: [&str; 4] = ["root", "ann", "bob", ""];
/// Users that send requests; `nobody` sends no token.
const CALLERS: [&str; 5] = ["root", "ann", "ann", "bob", "nobody"];
const CALLERS_OF_CHANGES: [&str; 8] =
    ["root", "root", "root", "root", "root", "ann", "bob", "nobody"];
const ROLES: [&str; 4] = ["root", "one", "two", ""];
const KEYS: [&str; 5] = ["a", "b", "c", "d", ""];
const ENDS: [&str; 6] = ["", "b", "c", "d", "e", "\0"];

/// One request, chosen before it is sent anywhere.
#[derive(Clone, Debug)]
enum Step {
    Enable,
    Disable,
    Status,
    UserAdd { name: &'static str, no_password: bool },
    UserGet(&'static str),
    UserList,
    UserDelete(&'static str),
    UserPassword(&'static str),
    Grant { user: &'static str, role: &'static str },
    Revoke { user: &'static str, role: &'static str },
    RoleAdd(&'static str),
    RoleGet(&'static str),
    RoleList,
    RoleDelete(&'static str),
    Permit { role: &'static str, kind: i32, key: &'static str, end: &'static str },
    Forbid { role: &'static str, key: &'static str, end: &'static str },
    LogIn { name: &'static str, password: &'static str },
    Get { key: &'static str, end: &'static str },
    Put { key: &'static str, prev_kv: bool },
    Delete { key: &'static str, end: &'static str, prev_kv: bool },
}

fn one_of<T: Copy>(random: &mut StdRng, choices: &[T]) -> T {
    choices[random.random_range(0..choices.len())]
}

impl Step {
    /// Initial users and roles, with authentication enabled.
    fn prologue() -> Vec<Self> {
        let mut steps = Vec::new();
        for name in ["root", "ann", "bob"] {
            steps.push(Self::UserAdd { name, no_password: false });
        }
        steps.extend(["root", "one", "two"].map(Self::RoleAdd));
        for (user, role) in [("root", "root"), ("ann", "one"), ("bob", "two")] {
            steps.push(Self::Grant { user, role });
        }
        steps.push(Self::Permit { role: "one", kind: 2, key: "a", end: "c" });
        steps.push(Self::Permit { role: "two", kind: 2, key: "b", end: "\0" });
        steps.push(Self::Enable);
        steps.extend(["root", "ann", "bob"].map(|name| Self::LogIn { name, password: name }));
        steps
    }

    /// Random requests: mostly on keys, fewer changes, and rarely one that disables authentication.
    fn random(random: &mut StdRng) -> Self {
        let (user, role) = (one_of(random, &USERS), one_of(random, &ROLES));
        let (key, end) = (one_of(random, &KEYS), one_of(random, &ENDS));
        match random.random_range(0..60) {
            0 | 1 => Self::Enable,
            2 => Self::Disable,
            3 | 4 => Self::Status,
            5 | 6 => Self::UserAdd { name: user, no_password: random.random_ratio(1, 8) },
            7 | 8 => Self::UserGet(user),
            9 => Self::UserList,
            10 => Self::UserDelete(user),
            11 => Self::UserPassword(user),
            12..=14 => Self::Grant { user, role },
            15 => Self::Revoke { user, role },
            16 | 17 => Self::RoleAdd(role),
            18 | 19 => Self::RoleGet(role),
            20 => Self::RoleList,
            21 => Self::RoleDelete(role),
            22..=25 => Self::Permit { role, kind: random.random_range(0..3), key, end },
            26 => Self::Forbid { role, key, end },
            27..=32 => {
                let right = random.random_ratio(7, 8);
                Self::LogIn { name: user, password: if right { user } else { "wrong" } }
            }
            33..=41 => Self::Get { key, end },
            42..=50 => Self::Put { key, prev_kv: random.random() },
            _ => Self::Delete { key, end, prev_kv: random.random() },
        }
    }
}

/// One of the two stores, with the tokens of logged-in users.
struct Side {
    channel: Channel,
    tokens: BTreeMap<&'static str, String>,
}

/// A header without ids and terms, which differ between stores.
fn header(header: Option<pb::ResponseHeader>) -> String {
    let header = header.expect("an answer has a header");
    assert!(header.cluster_id != 0 && header.member_id != 0 && header.raft_term != 0);
    format!("at {}", header.revision)
}

impl Side {
    fn new(channel: Channel) -> Self {
        Self { channel, tokens: BTreeMap::new() }
    }

    /// The response or the refusal, as text.
    async fn take(&mut self, user: &str, step: Step) -> String {
        let answer = self.send(user, step).await;
        answer.unwrap_or_else(|status| format!("{:?} {}", status.code(), status.message()))
    }

    /// Sends a request as `user`, with its token if it has one.
    async fn send(&mut self, user: &str, step: Step) -> Result<String, Status> {
        let token = self.tokens.get(user).cloned();
        let as_user = |request: Request<()>| Ok::<_, Status>(with_token(token.as_deref(), request));
        let mut auth = AuthClient::with_interceptor(self.channel.clone(), as_user);
        let mut kv = KvClient::with_interceptor(self.channel.clone(), as_user);
        Ok(match step {
            Step::Enable => {
                header(auth.auth_enable(pb::AuthEnableRequest {}).await?.get_ref().header)
            }
            Step::Disable => {
                header(auth.auth_disable(pb::AuthDisableRequest {}).await?.get_ref().header)
            }
            Step::Status => {
                let status = auth.auth_status(pb::AuthStatusRequest {}).await?.into_inner();
                format!("{} {}", status.enabled, status.auth_revision)
            }
            Step::UserAdd { name, no_password } => {
                let request = pb::AuthUserAddRequest {
                    name: name.into(),
                    password: name.into(),
                    options: Some(authpb::UserAddOptions { no_password }),
                    ..Default::default()
                };
                header(auth.user_add(request).await?.get_ref().header)
            }
            Step::UserGet(name) => {
                let request = pb::AuthUserGetRequest { name: name.into() };
                format!("{:?}", auth.user_get(request).await?.get_ref().roles)
            }
            Step::UserList => {
                format!("{:?}", auth.user_list(pb::AuthUserListRequest {}).await?.get_ref().users)
            }
            Step::UserDelete(name) => {
                let request = pb::AuthUserDeleteRequest { name: name.into() };
                header(auth.user_delete(request).await?.get_ref().header)
            }
            Step::UserPassword(name) => {
                let request = pb::AuthUserChangePasswordRequest {
                    name: name.into(),
                    password: name.into(),
                    ..Default::default()
                };
                header(auth.user_change_password(request).await?.get_ref().header)
            }
            Step::Grant { user, role } => {
                let request = pb::AuthUserGrantRoleRequest { user: user.into(), role: role.into() };
                header(auth.user_grant_role(request).await?.get_ref().header)
            }
            Step::Revoke { user, role } => {
                let request =
                    pb::AuthUserRevokeRoleRequest { name: user.into(), role: role.into() };
                header(auth.user_revoke_role(request).await?.get_ref().header)
            }
            Step::RoleAdd(name) => {
                let request = pb::AuthRoleAddRequest { name: name.into() };
                header(auth.role_add(request).await?.get_ref().header)
            }
            Step::RoleGet(role) => {
                let request = pb::AuthRoleGetRequest { role: role.into() };
                format!("{:?}", auth.role_get(request).await?.get_ref().perm)
            }
            Step::RoleList => {
                format!("{:?}", auth.role_list(pb::AuthRoleListRequest {}).await?.get_ref().roles)
            }
            Step::RoleDelete(role) => {
                let request = pb::AuthRoleDeleteRequest { role: role.into() };
                header(auth.role_delete(request).await?.get_ref().header)
            }
            Step::Permit { role, kind, key, end } => {
                let perm =
                    authpb::Permission { perm_type: kind, key: key.into(), range_end: end.into() };
                let request =
                    pb::AuthRoleGrantPermissionRequest { name: role.into(), perm: Some(perm) };
                header(auth.role_grant_permission(request).await?.get_ref().header)
            }
            Step::Forbid { role, key, end } => {
                let (role, key, range_end) = (role.into(), key.into(), end.into());
                let request = pb::AuthRoleRevokePermissionRequest { role, key, range_end };
                header(auth.role_revoke_permission(request).await?.get_ref().header)
            }
            Step::LogIn { name, password } => {
                let request =
                    pb::AuthenticateRequest { name: name.into(), password: password.into() };
                let answer = AuthClient::new(self.channel.clone()).authenticate(request).await?;
                self.tokens.insert(name, answer.get_ref().token.clone());
                header(answer.get_ref().header)
            }
            Step::Get { key, end } => {
                let request = pb::RangeRequest {
                    key: key.into(),
                    range_end: end.into(),
                    ..Default::default()
                };
                format!("{:?}", kv.range(request).await?.get_ref().kvs)
            }
            Step::Put { key, prev_kv } => {
                let request = pb::PutRequest { key: key.into(), prev_kv, ..Default::default() };
                format!("{:?}", kv.put(request).await?.get_ref().prev_kv)
            }
            Step::Delete { key, end, prev_kv } => {
                let request =
                    pb::DeleteRangeRequest { key: key.into(), range_end: end.into(), prev_kv };
                let answer = kv.delete_range(request).await?.into_inner();
                format!("{} {:?}", answer.deleted, answer.prev_kvs)
            }
        })
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn etcd_answers_alike() {
    let program = tests::require_etcd("etcd");
    let mut denied = 0;
    for seed in SEEDS {
        let mut etcd = Etcd::start(&program);
        let served = Served::with(Config { bcrypt_cost: 4, ..Config::default() }).await;
        let mut theirs = Side::new(etcd.connect().await.channel());
        let mut ours = Side::new(served.connect().await.channel());
        let mut random = StdRng::seed_from_u64(seed);
        let mut steps: Vec<_> = Step::prologue().into_iter().map(|step| ("root", step)).collect();
        for _ in 0..STEPS {
            let step = Step::random(&mut random);
            // Users without permissions change little, so root sends most changes.
            let asks = match step {
                Step::Get { .. } | Step::Put { .. } | Step::Delete { .. } => &CALLERS[..],
                // etcd before 3.7 allows this to root alone.
                Step::Status => &["root"],
                _ => &CALLERS_OF_CHANGES[..],
            };
            steps.push((one_of(&mut random, asks), step));
        }
        for (at, (user, step)) in steps.iter().enumerate() {
            let expected = theirs.take(user, step.clone()).await;
            let actual = ours.take(user, step.clone()).await;
            denied += usize::from(expected.ends_with("permission denied"));
            let before = &steps[..at];
            assert_eq!(actual, expected, "seed {seed}: {user} asks {step:?} after {before:#?}");
        }
        served.stop().await;
    }
    // Otherwise the runs have tested little.
    assert!(denied > SEEDS.len() * STEPS / 40, "{denied} denied");
}
