//! The API's refusals in messages for users.

use kubelet_lite::rest;

/// As `{error:#}`, with only the message of a refusal. kube would print its whole Status, three times.
pub fn readable(error: &anyhow::Error) -> String {
    let mut parts = Vec::new();
    for cause in error.chain() {
        if let Some(refusal @ kube::Error::Api(_)) = cause.downcast_ref() {
            parts.push(rest::message(refusal));
            break;
        }
        parts.push(cause.to_string());
    }
    parts.join(": ")
}

#[cfg(test)]
mod tests {
    use kube::core::Status;

    use super::*;

    #[test]
    fn a_refusal_has_its_context_and_its_message_alone() {
        let refusal = kube::Error::Api(Status::failure("spec.scope is wrong", "Invalid").boxed());
        let error = anyhow::Error::new(refusal).context("cannot create it");
        assert_eq!(readable(&error), "cannot create it: spec.scope is wrong");
        assert_eq!(readable(&anyhow::anyhow!("no file").context("cannot")), "cannot: no file");
    }
}
