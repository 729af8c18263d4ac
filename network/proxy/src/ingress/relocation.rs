//! Replaces a backend's idea of its own address in redirects and cookies.

use http::header::{Entry, LOCATION, REFRESH, SET_COOKIE};
use http::{HeaderMap, HeaderName, HeaderValue};

use super::settings::Reader;
use super::variables::{Scope, Text};

pub struct Relocation {
    redirect: Option<Replacement>,
    cookie_domain: Option<Replacement>,
    cookie_path: Option<Replacement>,
}

struct Replacement {
    from: Text,
    to: Text,
}

/// Takes a header's value, the text to find and its replacement. `None` leaves the header as it is.
type Replace = fn(&str, &str, &str) -> Option<String>;

impl Relocation {
    pub fn read(reader: &mut Reader<'_>) -> Self {
        reader.report_unused("proxy-redirect-to", "proxy-redirect-from");
        let from = reader.get("proxy-redirect-from", side).flatten();
        let to = reader.get("proxy-redirect-to", side).flatten();
        if from.is_some() {
            reader.report_unused("proxy-redirect-from", "proxy-redirect-to");
        }
        Self {
            redirect: from.zip(to).map(|(from, to)| Replacement { from, to }),
            cookie_domain: reader.get("proxy-cookie-domain", pair).flatten(),
            cookie_path: reader.get("proxy-cookie-path", pair).flatten(),
        }
    }

    pub fn apply(&self, scope: Scope<'_>, headers: &mut HeaderMap) {
        let mut apply = |replacement: &Option<Replacement>, name: HeaderName, replace: Replace| {
            let Some(Replacement { from, to }) = replacement else { return };
            let Entry::Occupied(mut entry) = headers.entry(name) else { return };
            let Some((from, to)) = from.expand(scope).zip(to.expand(scope)) else { return };
            for value in entry.iter_mut() {
                let text =
                    str::from_utf8(value.as_bytes()).ok().and_then(|it| replace(it, &from, &to));
                if let Some(changed) =
                    text.and_then(|changed| HeaderValue::from_bytes(changed.as_bytes()).ok())
                {
                    *value = changed;
                }
            }
        };
        apply(&self.redirect, LOCATION, replace_start);
        apply(&self.redirect, REFRESH, |line, from, to| {
            replace_attribute(line, "url", &|url| replace_start(url, from, to))
        });
        apply(&self.cookie_path, SET_COOKIE, |line, from, to| {
            replace_attribute(line, "path", &|path| replace_start(path, from, to))
        });
        apply(&self.cookie_domain, SET_COOKIE, |line, from, to| {
            replace_attribute(line, "domain", &|domain| {
                let is_same = domain
                    .trim_start_matches('.')
                    .eq_ignore_ascii_case(from.trim_start_matches('.'));
                is_same.then(|| to.to_owned())
            })
        });
    }
}

fn replace_start(text: &str, from: &str, to: &str) -> Option<String> {
    Some(format!("{to}{}", text.strip_prefix(from)?))
}

/// Changes an attribute in a line such as `a=b; Path=/`. The first part is never an attribute.
fn replace_attribute(
    line: &str,
    wanted: &str,
    change: &dyn Fn(&str) -> Option<String>,
) -> Option<String> {
    let (first, attributes) = line.split_once(';')?;
    let changed = |attribute: &str| {
        let (name, value) = attribute
            .split_once('=')
            .filter(|(name, _)| name.trim().eq_ignore_ascii_case(wanted))?;
        Some(format!("{name}={}", change(value.trim())?))
    };
    let all: Vec<_> =
        attributes.split(';').map(|it| changed(it).unwrap_or_else(|| it.to_owned())).collect();
    Some(format!("{first};{}", all.join(";")))
}

/// With `default`, ingress-nginx replaces only the name of its own upstream, which no backend sends.
fn side(text: &str) -> Result<Option<Text>, &'static str> {
    match text {
        "off" | "default" => Ok(None),
        _ if text.starts_with('~') => Err("plain text instead of a regular expression"),
        _ => Text::parse(text.trim_matches(['"', '\''])).map(Some),
    }
}

fn pair(text: &str) -> Result<Option<Replacement>, &'static str> {
    if text == "off" {
        return Ok(None);
    }
    let (from, to) = text
        .split_once(char::is_whitespace)
        .ok_or("the old and the new value, with a space between")?;
    Ok(side(from)?.zip(side(to.trim())?).map(|(from, to)| Replacement { from, to }))
}
