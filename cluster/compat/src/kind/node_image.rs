//! kind's node image, by which callers ask for a version of Kubernetes.

use anyhow::ensure;

/// Refuses an image of another minor version than `own`: a test would claim a version that it has not met.
/// Returns a warning for an image that tells none.
pub(super) fn check(image: &str, own: &str) -> anyhow::Result<Option<String>> {
    let tagged = image.split_once('@').map_or(image, |(tagged, _)| tagged);
    let Some(wanted) = tagged.rsplit_once(':').and_then(|(_, tag)| minor_version(tag)) else {
        return Ok(Some(format!(
            "--image {image} is not used: the cluster is Coracle's Kubernetes {own}"
        )));
    };
    ensure!(
        Some(wanted) == minor_version(own),
        "--image asks for Kubernetes 1.{wanted}, and Coracle is {own} alone; leave --image out, or run \
         this version with kind itself"
    );
    Ok(None)
}

fn minor_version(tag: &str) -> Option<u32> {
    tag.trim_start_matches('v').strip_prefix("1.")?.split(['.', '-']).next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    #[test]
    fn another_version_is_refused_and_an_unknown_one_is_told() {
        for (image, expected) in [
            ("kindest/node:v1.37.2", "accepted"),
            ("localhost:5000/node:1.37@sha256:00", "accepted"),
            ("kindest/node:v1.31.0@sha256:00", "refused"),
            ("kindest/node:v1.3", "refused"),
            ("kindest/node@sha256:00", "warned"),
            ("localhost:5000/node", "warned"),
            ("kindest/node:latest", "warned"),
        ] {
            let outcome = match super::check(image, "v1.37.0+coracle") {
                Ok(None) => "accepted",
                Ok(Some(_)) => "warned",
                Err(_) => "refused",
            };
            assert_eq!(outcome, expected, "{image}");
        }
    }
}
