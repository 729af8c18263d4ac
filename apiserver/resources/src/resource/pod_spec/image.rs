//! Image references, as far as defaults depend on them.

const TAG_MAX: usize = 128;
const NAME_MAX: usize = 255;
/// Digest algorithms with the number of their hexadecimal digits.
const DIGESTS: [(&str, usize); 3] = [("sha256", 64), ("sha384", 96), ("sha512", 128)];

/// The default of a pull policy: `Always` with the tag `latest`, which is also meant where there is
/// neither tag nor digest. As upstream, what is no reference counts as one without that tag.
pub(super) fn default_pull_policy(image: &str) -> &'static str {
    if is_latest(image) { "Always" } else { "IfNotPresent" }
}

fn is_latest(image: &str) -> bool {
    let (rest, digest) = match image.split_once('@') {
        Some((rest, digest)) => (rest, Some(digest)),
        None => (image, None),
    };
    // A colon before the last slash belongs to a port.
    let last = rest.rfind('/').map_or(0, |slash| slash + 1);
    let (name, tag) = match rest[last..].find(':') {
        Some(colon) => (&rest[..last + colon], Some(&rest[last + colon + 1..])),
        None => (rest, None),
    };
    let is_reference = is_name(name) && tag.is_none_or(is_tag) && digest.is_none_or(is_digest);
    is_reference && tag.map_or(digest.is_none(), |tag| tag == "latest")
}

/// True for a path, perhaps with a registry before it: `registry.example.com:5000/team/web`.
fn is_name(name: &str) -> bool {
    let path = match name.split_once('/') {
        Some((host, path)) if host.contains(['.', ':']) || host == "localhost" => {
            if !is_host(host) {
                return false;
            }
            path
        }
        _ => name,
    };
    let is_identifier = name.len() == 64 && name.bytes().all(|byte| byte.is_ascii_hexdigit());
    name.len() <= NAME_MAX && !is_identifier && path.split('/').all(is_component)
}

fn is_host(host: &str) -> bool {
    let is_number = |port: &str| !port.is_empty() && port.bytes().all(|byte| byte.is_ascii_digit());
    if let Some((address, port)) = host.strip_prefix('[').and_then(|host| host.split_once(']')) {
        let is_address = |byte: u8| byte.is_ascii_hexdigit() || byte == b':';
        return address.bytes().all(is_address)
            && (port.is_empty() || port.strip_prefix(':').is_some_and(is_number));
    }
    let (name, port) = host.split_once(':').map_or((host, None), |(name, port)| (name, Some(port)));
    let is_label = |label: &str| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
        !label.is_empty()
            && !label.starts_with('-')
            && !label.ends_with('-')
            && label.bytes().all(is_allowed)
    };
    name.split('.').all(is_label) && port.is_none_or(is_number)
}

/// Lower-case letters and digits, with separators between them.
fn is_component(component: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    let is_separator =
        |text: &str| matches!(text, "" | "." | "_" | "__") || text.bytes().all(|byte| byte == b'-');
    component.starts_with(is_plain)
        && component.ends_with(is_plain)
        && component.split(is_plain).all(is_separator)
}

fn is_tag(tag: &str) -> bool {
    let is_word = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    (1..=TAG_MAX).contains(&tag.len())
        && !tag.starts_with(['.', '-'])
        && tag.bytes().all(|byte| is_word(byte) || matches!(byte, b'.' | b'-'))
}

fn is_digest(digest: &str) -> bool {
    let is_digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    digest.split_once(':').is_some_and(|(algorithm, hex)| {
        DIGESTS.contains(&(algorithm, hex.len())) && hex.bytes().all(is_digit)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_latest_images_are_always_pulled() {
        let digest = format!("sha256:{}", "a1".repeat(32));
        for (image, wanted) in [
            ("nginx", true),
            ("nginx:latest", true),
            ("nginx:1.27", false),
            ("host:5000/nginx", true),
            ("host:5000/nginx:1", false),
            ("[::1]:5000/team/a__b", true),
            ("localhost/a--b.c", true),
            ("nginx@DIGEST", false),
            ("host:5000/nginx:latest@DIGEST", true),
            ("nginx:1.27@DIGEST", false),
            // These are no references.
            ("", false),
            ("Nginx", false),
            (" nginx", false),
            ("a//b", false),
            ("a_.b", false),
            ("nginx:latest@sha256:abc", false),
            ("host:port/nginx", false),
        ] {
            let policy = if wanted { "Always" } else { "IfNotPresent" };
            let image = image.replace("DIGEST", &digest);
            assert_eq!(default_pull_policy(&image), policy, "{image}");
        }
    }
}
