//! kind's node image, by which callers ask for a version of Kubernetes.

use kubernetes::GIT_VERSION;
use local::exit::Usage;

/// With the value 1, an image of another version is only a warning.
const VARIABLE: &str = "CORACLE_ANY_NODE_IMAGE";

pub(super) fn is_any_accepted() -> bool {
    std::env::var_os(VARIABLE).is_some_and(|value| value == "1" || value == "true")
}

/// Refuses an image of another minor version: a test would claim a version that it has not met.
pub(super) fn check(images: &[String], accepts_any: bool) -> Result<(), Usage> {
    let mut versions = images.iter().filter_map(|image| version_of(image));
    match versions.find(|wanted| Some(*wanted) != minor_version(GIT_VERSION)) {
        Some(wanted) if !accepts_any => Err(Usage(format!(
            "the node image asks for Kubernetes 1.{wanted}, and Coracle is {GIT_VERSION} alone; set \
             {VARIABLE}=1 to get this version in its place"
        ))),
        Some(_) | None => Ok(()),
    }
}

/// The warning for an image that is not known to have this minor version.
pub(super) fn remark(image: &str) -> Option<String> {
    let tagged = image.split('@').next().unwrap_or(image);
    (version_of(image) != minor_version(GIT_VERSION))
        .then(|| format!("the node image {tagged} is not used: this is Kubernetes {GIT_VERSION}"))
}

fn version_of(image: &str) -> Option<u32> {
    minor_version(image.split('@').next()?.rsplit_once(':')?.1)
}

fn minor_version(tag: &str) -> Option<u32> {
    tag.trim_start_matches('v').strip_prefix("1.")?.split(['.', '-']).next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_version_is_refused_and_an_unknown_one_is_told() {
        for (image, expected) in [
            ("kindest/node:v1.OWN.2", "accepted"),
            ("localhost:5000/node:1.OWN@sha256:00", "accepted"),
            ("kindest/node:v1.31.0@sha256:00", "refused"),
            ("kindest/node:v1.3", "refused"),
            ("kindest/node@sha256:00", "warned"),
            ("localhost:5000/node", "warned"),
            ("kindest/node:latest", "warned"),
        ] {
            let images = [image.replace("OWN", kubernetes::MINOR)];
            let outcome = match (check(&images, false), remark(&images[0])) {
                (Ok(()), None) => "accepted",
                (Ok(()), Some(_)) => "warned",
                (Err(Usage(refusal)), _) if refusal.contains(VARIABLE) => "refused",
                (Err(_), _) => "refused without a way out",
            };
            assert_eq!(outcome, expected, "{image}");
            assert!(check(&images, true).is_ok());
        }
    }
}
