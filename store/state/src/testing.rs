//! Requests and changes of users that many tests make.

use bytes::Bytes;

use crate::auth::{Change, Permission, PermissionKind};
use crate::types::{DeleteRangeRequest, KeyRange, PutRequest};

pub fn put(key: &str, value: &str) -> PutRequest {
    let (key, value) = (key.to_owned().into(), value.to_owned().into());
    PutRequest { key, value, ..PutRequest::default() }
}

pub fn delete(key: &str) -> DeleteRangeRequest {
    DeleteRangeRequest { range: KeyRange::single(key.to_owned()), prev_kv: false }
}

/// Adds a user with the hash of a password, or without a password.
pub fn user(name: &str, hash: Option<Bytes>) -> Change {
    let no_password = hash.is_none();
    Change::UserAdd { name: name.into(), password: hash.unwrap_or_default(), no_password }
}

pub fn grant(name: &str, role: &str) -> Change {
    Change::UserGrantRole { name: name.into(), role: role.into() }
}

pub fn permit(role: &str, kind: PermissionKind, key: &str, end: &str) -> Change {
    let permission = Permission { kind, key: key.to_owned().into(), end: end.to_owned().into() };
    Change::RoleGrantPermission { name: role.into(), permission }
}
