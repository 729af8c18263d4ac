//! Time limit of a request: `?timeout=` in Go's notation, capped by the server's own.

use std::time::Duration;

use resources::Status;

/// The request's time limit. Absent, empty and zero mean the server's.
pub fn deadline(asked: Option<&str>, limit: Duration) -> Result<Duration, Status> {
    let Some(asked) = asked else { return Ok(limit) };
    let asked = base::duration::parse(asked)
        .map_err(|_| Status::bad_request("invalid timeout specified in the request URL"))?;
    Ok(if asked.is_zero() { limit } else { asked.min(limit) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_may_shorten_but_not_lengthen() {
        let rows = [
            (None, Some(60_000)),
            (Some("0"), Some(60_000)),
            (Some("0s"), Some(60_000)),
            (Some("34s"), Some(34_000)),
            (Some("1m0s"), Some(60_000)),
            (Some("1h"), Some(60_000)),
            (Some("1.5s"), Some(1_500)),
            (Some("300ms"), Some(300)),
            (Some("10"), None),
            (Some("soon"), None),
            (Some("-1s"), None),
        ];
        for (asked, expected) in rows {
            let found =
                deadline(asked, Duration::from_secs(60)).ok().map(|deadline| deadline.as_millis());
            assert_eq!(found, expected, "{asked:?}");
        }
    }
}
