//! Time limit of a request: `?timeout=` in Go's notation, capped by the server's own.

use std::time::Duration;

use resources::Status;

use super::intercepted;
use super::stages::Authorized;
use super::step::Next;
use crate::metrics::{End, note_end};
use crate::request::Path;
use crate::response::{Reply, status_response, warnings};

/// Answers 504 if the rest takes too long, and adds the handler's warnings to either answer.
pub async fn limit_time(request: Authorized, next: Next<Authorized>) -> Reply {
    let info = request.0.received.info.clone();
    let limit = deadline(request.0.received.query.get("timeout"), info.state.request_timeout)?;
    let may_be_held = matches!(info.path, Path::Resource(_)) && !info.is_connect();
    if may_be_held && info.state.interception.get().is_some() {
        Box::pin(intercepted::admit(&info.state)).await;
    }
    let mut response = if request.0.received.is_long_running {
        next.run(request).await
    } else {
        tokio::time::timeout(limit, next.run(request)).await.unwrap_or_else(|_| {
            note_end(End::Terminated);
            status_response(&Status::request_timeout())
        })
    };
    if let Some(texts) = info.warnings.get() {
        warnings::add(response.headers_mut(), texts);
    }
    Ok(response)
}

/// The request's time limit. Absent, empty and zero mean the server's.
fn deadline(asked: Option<&str>, limit: Duration) -> Result<Duration, Status> {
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
