//! Impersonation: `Impersonate-User` and its companions (`kubectl --as`).
//!
//! A client needs the verb `impersonate` for the user and each of its attributes. Or it is constrained:
//! it has `impersonate:<mode>` for them, and `impersonate-on:<mode>:<verb>` for what it does as that user.

use http::HeaderMap;
use objects::Identity;
use objects::validation::names;
use percent_encoding::percent_decode_str;
use resources::Status;
use resources::resource::authentication;

use crate::permission::{MASTERS, forbidden};
use crate::request::{Attributes, Path, ResourcePath};
use crate::state::State;

const PREFIX: &str = "impersonate-";
const ANONYMOUS: &str = "system:anonymous";
const AUTHENTICATED: &str = "system:authenticated";
const UNAUTHENTICATED: &str = "system:unauthenticated";
/// The mode in which a pod impersonates the node that it runs on.
const OWN_NODE: &str = "associated-node";

/// The identity that a request acts as; `None` without the headers.
pub async fn acting(
    state: &State,
    request: &Attributes<'_>,
    headers: &HeaderMap,
) -> Result<Option<Identity>, Status> {
    let Some(wanted) = wanted(headers)? else { return Ok(None) };
    Box::pin(authorize(state, request, wanted)).await.map(Some)
}

async fn authorize(
    state: &State,
    request: &Attributes<'_>,
    mut wanted: Identity,
) -> Result<Identity, Status> {
    let Err(mut refusal) = require_all(state, request, "impersonate", parts(&wanted, None)).await
    else {
        return Ok(complete(wanted));
    };
    for mode in modes(&wanted, request.identity) {
        let verb = &format!("impersonate-on:{mode}:{}", request.verb);
        if state.require(&Attributes { verb, ..*request }).await.is_err() {
            continue;
        }
        let verb = format!("impersonate:{mode}");
        match require_all(state, request, &verb, parts(&wanted, Some(mode))).await {
            Ok(()) => {
                wanted.groups.extend(node(&wanted.user).map(|_| "system:nodes".to_owned()));
                return Ok(complete(wanted));
            }
            Err(closer) => refusal = closer,
        }
    }
    Err(refusal)
}

async fn require_all(
    state: &State,
    request: &Attributes<'_>,
    verb: &str,
    parts: Vec<ResourcePath>,
) -> Result<(), Status> {
    for part in parts {
        let excluded = excluded(&part).filter(|_| verb != "impersonate");
        let attributes = Attributes { verb, path: &Path::Resource(part), ..*request };
        if let Some(what) = excluded {
            return Err(forbidden(&attributes, &format!("impersonating {what} is not allowed")));
        }
        state.require(&attributes).await?;
    }
    Ok(())
}

/// Description of an attribute that no constrained mode allows.
fn excluded(part: &ResourcePath) -> Option<&'static str> {
    let key = &part.subresource;
    match (part.plural.as_str(), part.name.as_str()) {
        ("groups", MASTERS) => Some("the system:masters group"),
        ("groups", "") => Some("the empty string group"),
        ("userextras", "") => Some("the empty string value in extra"),
        ("userextras", _)
            if !names::domain_prefixed_path(key).is_empty() || *key != key.to_lowercase() =>
        {
            Some("an invalid key in extra")
        }
        _ => None,
    }
}

/// The user in the headers. Unlike upstream an empty name is refused: a request that asks for fewer
/// rights than its client has must not run with more.
fn wanted(headers: &HeaderMap) -> Result<Option<Identity>, Status> {
    let mut wanted: Option<Identity> = None;
    for (name, value) in headers {
        let Some(field) = name.as_str().strip_prefix(PREFIX) else { continue };
        let value = String::from_utf8(value.as_bytes().to_vec())
            .map_err(|_| Status::bad_request(format!("the header {name} is not UTF-8")))?;
        let wanted = wanted.get_or_insert_default();
        match (field, field.strip_prefix("extra-")) {
            ("user", _) if wanted.user.is_empty() => wanted.user = value,
            ("uid", _) if wanted.uid.is_empty() => wanted.uid = value,
            ("group", _) => wanted.groups.push(value),
            (_, Some(key)) => {
                let key = percent_decode_str(key).decode_utf8_lossy().into_owned();
                wanted.extra.entry(key).or_default().push(value);
            }
            _ => {}
        }
    }
    if wanted.as_ref().is_some_and(|wanted| wanted.user.is_empty()) {
        return Err(Status::bad_request("a group, uid or extra is impersonated without a user"));
    }
    Ok(wanted)
}

fn account(user: &str) -> Option<(&str, &str)> {
    let (namespace, name) = user.strip_prefix("system:serviceaccount:")?.split_once(':')?;
    (names::dns1123_label(namespace).is_empty() && names::dns1123_subdomain(name).is_empty())
        .then_some((namespace, name))
}

fn node(user: &str) -> Option<&str> {
    user.strip_prefix("system:node:").filter(|name| names::dns1123_subdomain(name).is_empty())
}

/// The constrained modes that can apply.
fn modes(wanted: &Identity, client: &Identity) -> &'static [&'static str] {
    let runs_on = client.extra.get("authentication.kubernetes.io/node-name");
    let runs_on = runs_on.filter(|_| account(&client.user).is_some());
    match (node(&wanted.user), account(&wanted.user)) {
        (None, None) => &["user-info"],
        _ if *wanted != Identity::new(&wanted.user, &[]) => &[],
        (Some(node), _) if runs_on.is_some_and(|own| *own == [node]) => {
            &[OWN_NODE, "arbitrary-node"]
        }
        (Some(_), _) => &["arbitrary-node"],
        (None, Some(_)) => &["serviceaccount"],
    }
}

/// The user and its attributes, as the resources on which a permission is needed.
fn parts(wanted: &Identity, mode: Option<&str>) -> Vec<ResourcePath> {
    let part = |plural: &str, name: &str| {
        let is_core = mode.is_none() && !matches!(plural, "uids" | "userextras");
        ResourcePath::new(if is_core { "" } else { authentication::GROUP }, "v1", plural, "", name)
    };
    let mut parts = vec![match (account(&wanted.user), node(&wanted.user), mode) {
        (Some((namespace, name)), ..) => {
            ResourcePath { namespace: namespace.to_owned(), ..part("serviceaccounts", name) }
        }
        (_, Some(_), Some(OWN_NODE)) => part("nodes", "*"),
        (_, Some(node), Some(_)) => part("nodes", node),
        _ => part("users", &wanted.user),
    }];
    parts.extend((!wanted.uid.is_empty()).then(|| part("uids", &wanted.uid)));
    parts.extend(wanted.groups.iter().map(|group| part("groups", group)));
    for (key, values) in &wanted.extra {
        let extra =
            |value: &String| ResourcePath { subresource: key.clone(), ..part("userextras", value) };
        parts.extend(values.iter().map(extra));
    }
    parts
}

/// Adds the groups that such a user has when it is authenticated.
fn complete(mut wanted: Identity) -> Identity {
    if let Some((namespace, name)) = account(&wanted.user).filter(|_| wanted.groups.is_empty()) {
        wanted.groups = Identity::service_account(namespace, name).groups;
    }
    let everyone = if wanted.user == ANONYMOUS { UNAUTHENTICATED } else { AUTHENTICATED };
    if !wanted.is_in(everyone) && !wanted.is_in(UNAUTHENTICATED) {
        wanted.groups.push(everyone.to_owned());
    }
    wanted
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(headers: &[(&str, &str)]) -> Result<Option<Identity>, u16> {
        let headers = headers.iter().map(|(name, value)| {
            (format!("{PREFIX}{name}").parse().unwrap(), value.as_bytes().try_into().unwrap())
        });
        wanted(&headers.collect()).map(|wanted| wanted.map(complete)).map_err(|status| status.code)
    }

    #[test]
    fn headers_name_a_user() {
        let jane = Identity::new("jané", &["a", AUTHENTICATED]).with("example.com/team", "red");
        let all =
            [("user", "jané"), ("group", "a"), ("uid", "7"), ("extra-example.com%2fteam", "red")];
        assert_eq!(read(&all), Ok(Some(Identity { uid: "7".to_owned(), ..jane })));
        assert_eq!(read(&[]), Ok(None));
        for user in [
            Identity::new(ANONYMOUS, &[UNAUTHENTICATED]),
            Identity::service_account("a", "b"),
            Identity::new("system:serviceaccount:A_:b", &[AUTHENTICATED]),
        ] {
            assert_eq!(read(&[("user", &user.user)]), Ok(Some(user)));
        }
        for header in [("group", "a"), ("extra-x", "a"), ("user", "")] {
            assert_eq!(read(&[header]), Err(400));
        }
    }
}
