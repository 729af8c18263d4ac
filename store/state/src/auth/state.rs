//! The replicated state of users, roles and permissions.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::OnceLock;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use store_proto::authpb;
use store_proto::authpb::permission::Type;

use super::ranges::MergedPermissions;
use crate::types::KeyRange;

/// The user that must exist before authentication is enabled, and the role with every permission.
pub const ROOT: &str = "root";

/// The initial auth revision, as in etcd.
const FIRST_REVISION: u64 = 1;

/// Users, roles and whether authentication is enabled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Auth {
    pub enabled: bool,
    /// The auth revision: incremented by every change of a user or role, and when authentication is
    /// disabled. A proposal that was permitted at another revision is refused, so that nobody uses
    /// a permission that was revoked meanwhile.
    pub revision: u64,
    pub users: BTreeMap<String, User>,
    pub roles: BTreeMap<String, Role>,
}

impl Default for Auth {
    fn default() -> Self {
        Self {
            enabled: false,
            revision: FIRST_REVISION,
            users: BTreeMap::new(),
            roles: BTreeMap::new(),
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    /// A bcrypt hash in text form; empty for a user without a password.
    #[serde(with = "super::base64")]
    pub password: Bytes,
    /// True for a user that can log in by certificate alone.
    #[serde(default)]
    pub no_password: bool,
    #[serde(default)]
    pub roles: BTreeSet<String>,
    #[serde(skip)]
    merged: Derived<MergedPermissions>,
}

impl User {
    pub fn new(password: Bytes, no_password: bool, roles: BTreeSet<String>) -> Self {
        Self { password, no_password, roles, merged: Derived::default() }
    }

    pub fn is_root(&self) -> bool {
        self.roles.contains(ROOT)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Role {
    /// Sorted by key.
    #[serde(default)]
    pub permissions: Vec<Permission>,
}

/// Permission of a role on a range of keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Permission {
    pub kind: PermissionKind,
    #[serde(with = "super::base64")]
    pub key: Bytes,
    /// As in requests: empty for a single key, a zero byte for every key from `key` on.
    #[serde(with = "super::base64")]
    pub end: Bytes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PermissionKind {
    Read,
    Write,
    ReadWrite,
}

impl PermissionKind {
    pub fn reads(self) -> bool {
        matches!(self, Self::Read | Self::ReadWrite)
    }

    pub fn writes(self) -> bool {
        matches!(self, Self::Write | Self::ReadWrite)
    }
}

impl Permission {
    pub fn to_wire(&self) -> authpb::Permission {
        let kind = match self.kind {
            PermissionKind::Read => Type::Read,
            PermissionKind::Write => Type::Write,
            PermissionKind::ReadWrite => Type::Readwrite,
        };
        let (key, range_end) = (self.key.clone(), self.end.clone());
        authpb::Permission { perm_type: kind.into(), key, range_end }
    }

    /// An unknown type counts as `Read`, protobuf's default.
    pub fn from_wire(permission: authpb::Permission) -> Self {
        let kind = match permission.perm_type() {
            Type::Read => PermissionKind::Read,
            Type::Write => PermissionKind::Write,
            Type::Readwrite => PermissionKind::ReadWrite,
        };
        Self { kind, key: permission.key, end: permission.range_end }
    }

    pub fn range(&self) -> KeyRange {
        KeyRange { key: self.key.clone(), end: self.end.clone() }
    }

    /// True if the range is not empty.
    pub fn is_valid(&self) -> bool {
        let open = self.end.as_ref() == b"\0";
        !self.key.is_empty() && (self.end.is_empty() || open || self.key < self.end)
    }
}

impl Auth {
    /// The merged permissions of the roles of `user`, computed on first use and cached until the
    /// next change. `user` must belong to this state.
    pub(super) fn merged_permissions<'a>(&'a self, user: &'a User) -> &'a MergedPermissions {
        user.merged.get_or(|| {
            let roles = user.roles.iter().filter_map(|role| self.roles.get(role));
            MergedPermissions::of(roles.flat_map(|role| &role.permissions))
        })
    }
}

/// A value derived from the state, computed on first use. It is not part of the state: two are
/// always equal, and a clone, which is made in order to be changed, starts empty.
struct Derived<T>(OnceLock<T>);

impl<T> Derived<T> {
    fn get_or(&self, derive: impl FnOnce() -> T) -> &T {
        self.0.get_or_init(derive)
    }
}

impl<T> Default for Derived<T> {
    fn default() -> Self {
        Self(OnceLock::new())
    }
}

impl<T> Clone for Derived<T> {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl<T> PartialEq for Derived<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Eq for Derived<T> {}

impl<T> fmt::Debug for Derived<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Derived")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn auth_state_round_trips_through_json() {
        let permission = Permission {
            kind: PermissionKind::Write,
            key: Bytes::from_static(b"\xff\x00"),
            end: Bytes::from_static(b"\0"),
        };
        let roles = BTreeSet::from(["r".to_owned()]);
        let auth = Auth {
            enabled: true,
            revision: 9,
            users: BTreeMap::from([("u".into(), User::new("$2a$".into(), false, roles))]),
            roles: BTreeMap::from([("r".into(), Role { permissions: vec![permission] })]),
        };
        let json = serde_json::to_vec(&auth).expect("facts are plain data");
        let read: Auth = serde_json::from_slice(&json).expect("what was written is read");
        assert_eq!(read, auth);
    }

    #[test]
    fn auth_state_starts_at_etcds_first_revision() {
        let read: Auth = serde_json::from_str("{}").expect("every field has a default");
        assert_eq!(read, Auth::default());
        assert_eq!(read.revision, 1);
    }

    #[test]
    fn a_permission_names_at_least_one_key() {
        let cases: [(&[u8], &[u8], bool); 7] = [
            (b"a", b"", true),
            (b"a", b"b", true),
            (b"a", b"\0", true),
            (b"\0", b"\0", true),
            (b"a", b"a", false),
            (b"b", b"a", false),
            (b"", b"b", false),
        ];
        for (key, end, valid) in cases {
            let (key, end) = (Bytes::from_static(key), Bytes::from_static(end));
            let permission = Permission { kind: PermissionKind::Read, key, end };
            assert_eq!(permission.is_valid(), valid, "{permission:?}");
        }
    }
}
