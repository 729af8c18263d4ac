//! Users in JSON.

use base::order::CollectOrdered;
use objects::Identity;
use objects::fields::{map, text};
use serde_json::{Value, json};

use crate::permission::rule::texts;

pub fn user_info(identity: &Identity) -> Value {
    let mut user = json!({"username": identity.user});
    if !identity.uid.is_empty() {
        user["uid"] = json!(identity.uid);
    }
    if !identity.groups.is_empty() {
        user["groups"] = json!(identity.groups);
    }
    if !identity.extra.is_empty() {
        user["extra"] = json!(identity.extra);
    }
    user
}

/// The user whose name is in the field `name`: `username` in a UserInfo, `user` in an access review.
pub fn read_user(user: &Value, name: &str) -> Identity {
    let extra = map(user, "extra").into_iter().flatten();
    Identity {
        user: text(user, name).to_owned(),
        uid: text(user, "uid").to_owned(),
        groups: texts(user, "groups"),
        extra: extra.map(|(key, values)| (key.clone(), texts(values, ""))).collect_map(),
    }
}

/// Adds the group of all who have logged in.
pub fn authenticated(mut identity: Identity) -> Identity {
    let is_anonymous =
        identity.user == "system:anonymous" || identity.is_in("system:unauthenticated");
    if !is_anonymous && !identity.is_in("system:authenticated") {
        identity.groups.push("system:authenticated".to_owned());
    }
    identity
}
