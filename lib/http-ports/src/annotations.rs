//! The annotations of ingress-nginx, which the built-in proxy honours and Traefik ignores.

const NGINX: &str = "nginx.ingress.kubernetes.io/";
/// Parts of the names of those that keep clients out.
const GUARDS: [&str; 5] = ["auth-", "limit-", "modsecurity", "snippet", "source-range"];
const IDLE_VALUES: [&str; 5] = ["", "false", "off", "none", "0"];

/// True for an annotation of ingress-nginx that asks for something.
pub fn is_wish(key: &str, value: &str) -> bool {
    let Some(name) = key.strip_prefix(NGINX) else { return false };
    let admits_all = matches!(name, "allowlist-source-range" | "whitelist-source-range")
        && value.split(',').any(|range| range.trim() == "0.0.0.0/0");
    !admits_all && !IDLE_VALUES.iter().any(|idle| value.trim().eq_ignore_ascii_case(idle))
}

/// True for one that keeps some clients out.
pub fn is_guard(key: &str, value: &str) -> bool {
    is_wish(key, value) && GUARDS.iter().any(|guard| key.contains(guard))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_value_decides_if_an_annotation_asks_for_something() {
        for (name, value, wishes, guards) in [
            ("ssl-redirect", "false", false, false),
            ("ssl-redirect", "true", true, false),
            ("auth-url", "http://login", true, true),
            ("enable-modsecurity", "False", false, false),
            ("whitelist-source-range", "::/0, 0.0.0.0/0", false, false),
            ("denylist-source-range", "0.0.0.0/0", true, true),
        ] {
            let key = format!("{NGINX}{name}");
            assert_eq!((is_wish(&key, value), is_guard(&key, value)), (wishes, guards), "{name}");
            assert!(!is_wish(name, value));
        }
    }
}
