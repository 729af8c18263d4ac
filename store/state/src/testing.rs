//! Requests and changes of users that many tests make.

use bytes::Bytes;

use crate::auth::{Change, Permission, PermissionKind};
use crate::types::{DeleteRangeRequest, KeyRange, PutRequest};

pub(crate) fn put(key: &str, value: &str) -> PutRequest {
    let (key, value) = (key.to_owned().into(), value.to_owned().into());
    PutRequest { key, value, ..PutRequest::default() }
}

pub(crate) fn delete(key: &str) -> DeleteRangeRequest {
    DeleteRangeRequest { range: KeyRange::single(key.to_owned()), prev_kv: false }
}

/// Adds a user with the hash of a password, or without a password.
pub(crate) fn user(name: &str, hash: Option<Bytes>) -> Change {
    let no_password = hash.is_none();
    Change::UserAdd { name: name.into(), password: hash.unwrap_or_default(), no_password }
}

pub(crate) fn grant(name: &str, role: &str) -> Change {
    Change::UserGrantRole { name: name.into(), role: role.into() }
}

pub(crate) fn permit(role: &str, kind: PermissionKind, key: &str, end: &str) -> Change {
    let permission = Permission { kind, key: key.to_owned().into(), end: end.to_owned().into() };
    Change::RoleGrantPermission { name: role.into(), permission }
}

/// Sends requests a hundred at a time. With thousands at once, the last would time out on a slow machine.
pub(crate) async fn in_batches(mut requests: Vec<impl Future>) {
    while !requests.is_empty() {
        let rest = requests.split_off(requests.len().min(100));
        futures::future::join_all(std::mem::replace(&mut requests, rest)).await;
    }
}
