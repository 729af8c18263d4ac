//! Authentication by service-account token.

use super::{Authenticator, Holder, token_secret};
use crate::tokens::{self, Bound, Claims, TokenError};

/// The holder of a token for one of the `wanted` audiences; `None` if it is a token of another kind.
pub async fn authenticate(
    with: Authenticator<'_>,
    token: &str,
    wanted: &[String],
) -> Result<Option<Holder>, String> {
    let claims = match tokens::read(&with.token_keys.current(), &with.settings.issuer, token) {
        Ok(claims) => claims,
        Err(TokenError::Foreign) => return Ok(None),
        Err(error @ TokenError::Signature) => return Err(error.to_string()),
    };
    let audiences = common(&claims, wanted)?;
    let registry = with.registry;
    // An account whose creation was acknowledged is in the caches, one whose deletion was is not.
    registry.catch_up().await.map_err(|status| status.message)?;
    let damaged = std::sync::OnceLock::new();
    let find = |kind: Bound, namespace: &str, name: &str| {
        registry.cached("", kind.plural(), namespace, name).map_err(|it| damaged.set(it)).ok()?
    };
    tokens::check(&claims, jiff::Timestamp::now(), find)
        .map_err(|refusal| damaged.get().map_or(refusal, ToString::to_string))?;
    token_secret::check_current(registry, &claims, token).await?;
    Ok(Some(Holder { identity: claims.identity(), audiences }))
}

fn common(claims: &Claims, wanted: &[String]) -> Result<Vec<String>, String> {
    let audiences: Vec<String> =
        wanted.iter().filter(|name| claims.audiences.contains(name)).cloned().collect();
    if audiences.is_empty() {
        let list = |names: &[String]| {
            let names: Vec<String> = names.iter().map(|name| format!("{name:?}")).collect();
            names.join(" ")
        };
        return Err(format!(
            "token audiences [{}] is invalid for the target audiences [{}]",
            list(&claims.audiences),
            list(wanted)
        ));
    }
    Ok(audiences)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_for_an_audience() {
        let texts =
            |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        let claims = Claims { audiences: texts(&["a", "b"]), ..Claims::default() };
        assert_eq!(common(&claims, &texts(&["b", "c"])), Ok(texts(&["b"])));
        assert_eq!(
            common(&claims, &texts(&["c"])).unwrap_err(),
            "token audiences [\"a\" \"b\"] is invalid for the target audiences [\"c\"]"
        );
    }
}
