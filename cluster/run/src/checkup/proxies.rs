//! The variables that name an HTTP proxy. Their values may hold passwords, and are never shown.

use axum::http::Uri;

use super::finding::Finding;

const CHECK: &str = "proxy";

/// `variable` looks one up.
pub fn check(variable: &dyn Fn(&str) -> Option<String>) -> Finding {
    let set = |name: &str| variable(name).filter(|value| !value.is_empty());
    let spellings =
        |name: &str| [name.to_owned(), name.to_lowercase()].map(|name| Some((set(&name)?, name)));
    let either = |name| spellings(name).into_iter().flatten().next();
    for name in ["HTTPS_PROXY", "NO_PROXY"] {
        if let [Some((upper, _)), Some((lower, other))] = spellings(name)
            && upper != lower
        {
            let cause =
                format!("{name} and {other} differ, and programs disagree on which one counts");
            return Finding::warning(CHECK, cause, format!("export {other}=\"${name}\""));
        }
    }
    let Some((value, name)) = either("HTTPS_PROXY").or_else(|| either("ALL_PROXY")) else {
        return match either("HTTP_PROXY") {
            Some((_, name)) => Finding::warning(
                CHECK,
                format!("only {name} is set, so images are pulled without a proxy"),
                format!("export HTTPS_PROXY=\"${name}\""),
            ),
            None => Finding::ok(CHECK, "no variable names one: images are pulled directly"),
        };
    };
    let url = value.parse::<Uri>().ok().filter(|url| url.host().is_some());
    match url.filter(|url| {
        matches!(url.scheme_str(), None | Some("http" | "https" | "socks5" | "socks5h"))
    }) {
        None => Finding::problem(
            CHECK,
            format!(
                "{name} is not the URL of an HTTP or SOCKS5 proxy, so no image is pulled through it"
            ),
            format!("export {name}=http://HOST:PORT"),
        ),
        Some(_) if either("NO_PROXY").is_none() => Finding::warning(
            CHECK,
            format!(
                "{name} is set without NO_PROXY, so kubectl sends requests for other hosts' clusters there too"
            ),
            "export NO_PROXY=localhost,127.0.0.1,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,.svc,.cluster.local",
        ),
        Some(_) => {
            Finding::ok(CHECK, format!("images are pulled through {name}; `sudo -E` keeps it"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkup::finding::Status;

    #[test]
    fn variables_are_judged_and_not_shown() {
        let good = "http://ann:secret@proxy:3128";
        for (variables, expected) in [
            (&[][..], Status::Ok),
            (&[("https_proxy", good), ("NO_PROXY", "localhost")], Status::Ok),
            (&[("HTTPS_PROXY", "proxy:3128"), ("no_proxy", "*")], Status::Ok),
            (&[("HTTPS_PROXY", "")], Status::Ok),
            (&[("HTTPS_PROXY", good)], Status::Warning),
            (&[("http_proxy", good)], Status::Warning),
            (&[("HTTPS_PROXY", good), ("https_proxy", "http://other")], Status::Warning),
            (&[("ALL_PROXY", "socks5://ann:secret@proxy"), ("NO_PROXY", "a")], Status::Ok),
            (&[("ALL_PROXY", "socks4://ann:secret@proxy")], Status::Problem),
            (&[("HTTPS_PROXY", "http://a secret")], Status::Problem),
        ] {
            let found = |name: &str| variables.iter().find(|(other, _)| *other == name);
            let finding = check(&|name| found(name).map(|(_, value)| (*value).to_owned()));
            assert_eq!(finding.status, expected, "{variables:?}: {finding}");
            assert!(!finding.to_string().contains("secret"), "{finding}");
        }
    }
}
