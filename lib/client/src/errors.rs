//! The API's refusals in messages for users.

use std::error::Error;

/// An error with its causes, and of a refusal only the message. kube would print its whole Status, three times.
pub fn readable(error: &(dyn Error + 'static)) -> String {
    let mut parts = Vec::new();
    for cause in std::iter::successors(Some(error), |&it| it.source()) {
        let boxed = cause.downcast_ref::<Box<kube::Error>>().map(Box::as_ref);
        if let Some(kube::Error::Api(status)) = boxed.or_else(|| cause.downcast_ref()) {
            // A proxy's refusal may have no body.
            let message = Some(status.message.clone()).filter(|it| !it.is_empty());
            parts.push(message.unwrap_or_else(|| format!("HTTP status {}", status.code)));
            break;
        }
        parts.push(cause.to_string());
    }
    base::error::join(parts)
}

#[cfg(test)]
mod tests {
    use kube::core::Status;

    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("cannot create it")]
    struct Failure<E>(#[source] E);

    #[test]
    fn a_refusal_has_its_context_and_its_message_alone() {
        let refusal = || kube::Error::Api(Status::failure("wrong scope", "Invalid").boxed());
        assert_eq!(readable(&Failure(refusal())), "cannot create it: wrong scope");
        assert_eq!(readable(&Failure(Box::new(refusal()))), "cannot create it: wrong scope");
        let other = std::io::Error::other("no file");
        assert_eq!(readable(&Failure(other)), "cannot create it: no file");
    }

    #[test]
    fn a_cause_that_kube_quotes_is_named_once() {
        let error = kube::Error::Service(Box::new(Failure(std::io::Error::other("refused"))));
        assert_eq!(readable(&error), "ServiceError: cannot create it: refused");
    }
}
