//! Expiry of bootstrap tokens.

use client::light::Secret;
use jiff::Timestamp;

/// Time at which to delete the token: its `expiration`, at once if that is invalid, never if
/// absent.
pub fn deletion_time(secret: &Secret) -> Option<Timestamp> {
    let expiration = secret.data.get("expiration")?;
    let parsed = str::from_utf8(&expiration.0).ok().and_then(|text| text.parse().ok());
    Some(parsed.unwrap_or(Timestamp::UNIX_EPOCH))
}

#[cfg(test)]
mod tests {
    use k8s_openapi::ByteString;

    use super::*;

    #[test]
    fn a_token_is_deleted_at_its_expiration() {
        let due_of = |expiration: Option<&str>| {
            let entry = expiration
                .map(|text| ("expiration".to_owned(), ByteString(text.as_bytes().to_vec())));
            deletion_time(&Secret { data: entry.into_iter().collect(), ..Secret::default() })
        };
        assert_eq!(due_of(None), None);
        let end = due_of(Some("2026-01-01T00:00:00Z")).map(Timestamp::as_second);
        assert_eq!(end, Some(1_767_225_600));
        assert_eq!(due_of(Some("tomorrow")), Some(Timestamp::UNIX_EPOCH));
    }
}
