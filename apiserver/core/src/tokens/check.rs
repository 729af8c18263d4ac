//! Validation of a token's claims against the cluster's state.

use jiff::{SignedDuration, Timestamp};
use objects::fields::text;
use serde_json::Value;

use super::{Claims, Reference};
use crate::clock::parse_time;

/// Tolerance for clocks that differ, and for objects that are just being deleted, as upstream.
const LEEWAY: SignedDuration = SignedDuration::from_mins(1);

const INVALIDATED: &str = "service account token has been invalidated";

/// Kind of an object that a token depends on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bound {
    Account,
    Secret,
    Pod,
    Node,
}

impl Bound {
    pub fn plural(self) -> &'static str {
        match self {
            Self::Account => "serviceaccounts",
            Self::Secret => "secrets",
            Self::Pod => "pods",
            Self::Node => "nodes",
        }
    }

    /// The refusal of an object with the same name and another uid.
    fn replaced(self, found: &str, claimed: &str) -> String {
        let (object, claim) = match self {
            Self::Account => ("service account", "claim"),
            Self::Secret => ("secret", "service account secret ref claim"),
            Self::Pod => ("pod", "service account pod ref claim"),
            Self::Node => ("node", "service account node ref claim"),
        };
        format!("{object} UID ({found}) does not match {claim} ({claimed})")
    }
}

/// Checks the time, the account and the object that the token is bound to. `find` looks an object up
/// by kind, namespace and name. The refusals are upstream's.
pub fn check(
    claims: &Claims,
    now: Timestamp,
    find: impl Fn(Bound, &str, &str) -> Option<Value>,
) -> Result<(), String> {
    let leeway = LEEWAY.as_secs();
    if now.as_second() > claims.expires.saturating_add(leeway) {
        return Err("service account token has expired".to_owned());
    }
    if now.as_second() < claims.not_before.saturating_sub(leeway) {
        return Err("service account token is not valid yet".to_owned());
    }
    let holder = &claims.holder;
    let (namespace, account) = (&holder.namespace, &holder.account.name);
    let exists = |kind: Bound, reference: &Reference| {
        let namespace = if kind == Bound::Node { "" } else { namespace.as_str() };
        let object = find(kind, namespace, &reference.name).filter(|object| !is_gone(object, now));
        let Some(object) = object else {
            return Err(match kind {
                Bound::Account => format!("serviceaccounts \"{account}\" not found"),
                Bound::Secret | Bound::Pod | Bound::Node => INVALIDATED.to_owned(),
            });
        };
        let uid = text(&object, "metadata.uid");
        if uid == reference.uid { Ok(()) } else { Err(kind.replaced(uid, &reference.uid)) }
    };
    exists(Bound::Account, &holder.account)?;
    // A pod's token outlives its node.
    let node = holder.node.as_ref().filter(|_| holder.pod.is_none());
    for (kind, reference) in [
        (Bound::Secret, holder.secret.as_ref()),
        (Bound::Pod, holder.pod.as_ref()),
        (Bound::Node, node),
    ] {
        reference.map_or(Ok(()), |reference| exists(kind, reference))?;
    }
    Ok(())
}

/// True for an object whose grace period has ended, even if finalizers hold it.
fn is_gone(object: &Value, now: Timestamp) -> bool {
    let deletion = parse_time(text(object, "metadata.deletionTimestamp"));
    deletion.is_some_and(|deletion| now.duration_since(deletion) > LEEWAY)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::tokens::Holder;

    fn verdict(holder: Holder, objects: &[(Bound, &str)], seconds: i64) -> String {
        let now: Timestamp = "2026-01-01T00:00:00Z".parse().unwrap();
        let issued = now.as_second();
        let claims = Claims {
            expires: issued + 600,
            not_before: issued,
            holder: Holder {
                namespace: "a".to_owned(),
                account: Reference { name: "default".to_owned(), uid: "1".to_owned() },
                ..holder
            },
            ..Claims::default()
        };
        let find = |kind: Bound, _: &str, _: &str| {
            let (_, uid) = objects.iter().find(|(known, _)| *known == kind)?;
            let mut object = json!({"metadata": {"uid": uid.trim_start_matches('-')}});
            if uid.starts_with('-') {
                object["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
            }
            Some(object)
        };
        match check(&claims, now + SignedDuration::from_secs(seconds), find) {
            Ok(()) => "good".to_owned(),
            Err(refusal) => refusal,
        }
    }

    #[test]
    fn a_token_ends_with_what_it_is_bound_to() {
        let bound = |kind: Bound| {
            let reference = Some(Reference { name: "x".to_owned(), uid: "2".to_owned() });
            match kind {
                Bound::Secret => Holder { secret: reference, ..Holder::default() },
                Bound::Pod => Holder { pod: reference, ..Holder::default() },
                Bound::Node => Holder { node: reference, ..Holder::default() },
                Bound::Account => Holder::default(),
            }
        };
        let account = (Bound::Account, "1");
        for (holder, objects, seconds, wanted) in [
            (Holder::default(), vec![account], 0, "good"),
            (Holder::default(), vec![account], 659, "good"),
            (Holder::default(), vec![account], 661, "service account token has expired"),
            (Holder::default(), vec![account], -61, "service account token is not valid yet"),
            (Holder::default(), vec![], 0, "serviceaccounts \"default\" not found"),
            (
                Holder::default(),
                vec![(Bound::Account, "3")],
                0,
                "service account UID (3) does not match claim (1)",
            ),
            (bound(Bound::Pod), vec![account, (Bound::Pod, "2")], 0, "good"),
            (bound(Bound::Pod), vec![account, (Bound::Pod, "-2")], 30, "good"),
            (bound(Bound::Pod), vec![account, (Bound::Pod, "-2")], 90, INVALIDATED),
            (bound(Bound::Pod), vec![account], 0, INVALIDATED),
            (
                bound(Bound::Pod),
                vec![account, (Bound::Pod, "3")],
                0,
                "pod UID (3) does not match service account pod ref claim (2)",
            ),
            (bound(Bound::Secret), vec![account], 0, INVALIDATED),
            (bound(Bound::Node), vec![account], 0, INVALIDATED),
        ] {
            assert_eq!(verdict(holder, &objects, seconds), wanted);
        }
        let mut of_pod = bound(Bound::Pod);
        of_pod.node = bound(Bound::Node).node;
        assert_eq!(verdict(of_pod, &[account, (Bound::Pod, "2")], 0), "good");
    }
}
