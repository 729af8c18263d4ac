//! The filters of rules and backends, checked once.

use http::uri::{Authority, PathAndQuery};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use proxy_http::headers::is_of_transport;

use super::backends::{Reach, Resolver};
use super::conditions::flaw;
use super::cors::Cors;
use super::views::{self, Header, HeaderEdits, Location, PathEdit};
use crate::objects::port_number;

pub enum Filter {
    Request(Edits),
    Response(Edits),
    Redirect(Box<Redirect>),
    Rewrite {
        host: Option<HeaderValue>,
        path: Option<NewPath>,
    },
    /// With the share of the requests, from 0 to 1.
    Mirror(std::sync::Arc<Reach>, f64),
    Cors(Box<Cors>),
}

pub struct Edits {
    set: Box<[(HeaderName, HeaderValue)]>,
    add: Box<[(HeaderName, HeaderValue)]>,
    remove: Box<[HeaderName]>,
}

pub struct Redirect {
    pub code: StatusCode,
    pub scheme: Option<&'static str>,
    pub host: Option<Box<str>>,
    pub port: Option<u16>,
    pub path: Option<NewPath>,
}

pub enum NewPath {
    Whole(Box<str>),
    Prefix(Box<str>),
}

/// The error closes the rule. A mirror without a backend is only left out.
pub fn read(
    resolver: &mut Resolver<'_, '_, '_>,
    all: &[views::Filter],
    field: &dyn Fn() -> String,
) -> Result<Box<[Filter]>, String> {
    let mut filters = Vec::new();
    for (at, view) in all.iter().enumerate() {
        let field = || format!("{}.filters[{at}]", field());
        filters
            .extend(one(resolver, view, &field).map_err(|cause| format!("{}: {cause}", field()))?);
    }
    Ok(filters.into())
}

fn one(
    resolver: &mut Resolver<'_, '_, '_>,
    view: &views::Filter,
    field: &dyn Fn() -> String,
) -> Result<Option<Filter>, String> {
    fn given<T>(settings: &Option<Box<T>>) -> Result<&T, &'static str> {
        settings.as_deref().ok_or("the settings for its type are missing")
    }
    Ok(Some(match &*view.type_ {
        "RequestHeaderModifier" => {
            Filter::Request(Edits::read(given(&view.request_header_modifier)?)?)
        }
        "ResponseHeaderModifier" => {
            Filter::Response(Edits::read(given(&view.response_header_modifier)?)?)
        }
        "RequestRedirect" => {
            Filter::Redirect(Box::new(Redirect::read(given(&view.request_redirect)?)?))
        }
        "URLRewrite" => {
            let Location { hostname, path, .. } = given(&view.url_rewrite)?;
            let host = hostname.as_deref().map(|name| host(name).and_then(value)).transpose()?;
            Filter::Rewrite { host, path: path.as_ref().map(NewPath::read).transpose()? }
        }
        "RequestMirror" => {
            let views::Mirror { backend_ref, percent, fraction } = given(&view.request_mirror)?;
            let parts = fraction.as_ref().map(|it| (it.numerator, it.denominator.unwrap_or(100)));
            let (part, whole) = parts.unwrap_or((percent.unwrap_or(100), 100));
            let share = f64::from(part) / f64::from(whole.max(1));
            return Ok(resolver
                .reach(backend_ref, field)
                .ok()
                .map(|to| Filter::Mirror(to.into(), share)));
        }
        "CORS" => Filter::Cors(Box::new(Cors::read(given(&view.cors)?)?)),
        other => {
            let cause = format!(
                "the type {other} is not served, so the rule answers 500; remove the filter"
            );
            if other == "ExtensionRef" {
                resolver.unresolved.get_or_insert_with(|| flaw("InvalidKind", &cause).at(field()));
            }
            return Err(cause);
        }
    }))
}

/// The error does not quote the value, which may be a token.
pub fn value(text: &str) -> Result<HeaderValue, String> {
    HeaderValue::from_bytes(text.as_bytes())
        .map_err(|_| "a header's value has a control character".to_owned())
}

fn host(name: &str) -> Result<&str, String> {
    let is_valid = name.parse::<Authority>().is_ok_and(|it| it.host() == name);
    is_valid.then_some(name).ok_or_else(|| format!("{name:?} is no hostname"))
}

impl Edits {
    fn read(HeaderEdits { set, add, remove }: &HeaderEdits) -> Result<Self, String> {
        let name = |text: &str| match text.parse::<HeaderName>() {
            // Connections to endpoints are shared, and a wrong length would reach into another's request.
            Ok(name) if is_of_transport(&name) => {
                Err(format!("the proxy sets the header {name} itself"))
            }
            parsed => parsed.map_err(|_| format!("{text:?} is no header")),
        };
        let pairs = |all: &[Header]| {
            // Of names that differ only in case, the first counts.
            let is_first = |(at, it): &(usize, &Header)| {
                all[..*at].iter().all(|other| !other.name.eq_ignore_ascii_case(&it.name))
            };
            all.iter()
                .enumerate()
                .filter(is_first)
                .map(|(_, it)| Ok((name(&it.name)?, value(&it.value)?)))
                .collect::<Result<_, String>>()
        };
        let remove = remove.iter().map(|text| name(text)).collect::<Result<_, _>>()?;
        Ok(Self { set: pairs(set)?, add: pairs(add)?, remove })
    }

    pub fn apply(&self, headers: &mut HeaderMap) {
        self.remove.iter().for_each(|name| _ = headers.remove(name));
        self.set.iter().for_each(|(name, value)| _ = headers.insert(name, value.clone()));
        self.add.iter().for_each(|(name, value)| _ = headers.append(name, value.clone()));
    }
}

impl Redirect {
    fn read(view: &Location) -> Result<Self, String> {
        let code = view.status_code.unwrap_or(302);
        let known =
            u16::try_from(code).ok().filter(|code| [301, 302, 303, 307, 308].contains(code));
        let scheme = view.scheme.as_deref().map(|text| {
            ["http", "https"]
                .into_iter()
                .find(|it| *it == text)
                .ok_or_else(|| format!("{text:?} is no scheme"))
        });
        let port = view
            .port
            .map(|number| port_number(number).ok_or_else(|| format!("{number} is no port")));
        Ok(Self {
            code: known
                .and_then(|it| it.try_into().ok())
                .ok_or_else(|| format!("{code} is no redirection"))?,
            scheme: scheme.transpose()?,
            host: view.hostname.as_deref().map(host).transpose()?.map(Box::from),
            port: port.transpose()?,
            path: view.path.as_ref().map(NewPath::read).transpose()?,
        })
    }
}

impl NewPath {
    fn read(view: &PathEdit) -> Result<Self, String> {
        let checked = |text: &str| {
            let path = format!("/{}", text.trim_start_matches('/'));
            let is_valid = path.parse::<PathAndQuery>().is_ok_and(|it| it == *path);
            is_valid
                .then(|| path.into())
                .ok_or_else(|| format!("{text:?} is no path; escape it as in a URL"))
        };
        match &*view.type_ {
            "ReplaceFullPath" => checked(&view.replace_full_path).map(Self::Whole),
            "ReplacePrefixMatch" if view.replace_prefix_match.contains('?') => {
                Err("replacePrefixMatch cannot have a query".to_owned())
            }
            "ReplacePrefixMatch" => checked(&view.replace_prefix_match).map(Self::Prefix),
            other => Err(format!("the type {other:?} of the path is unknown")),
        }
    }

    /// `segments` of the path are the prefix that has matched.
    pub fn apply(&self, path: &str, segments: usize) -> String {
        let new = match self {
            Self::Whole(new) => return new.to_string(),
            Self::Prefix(new) => new,
        };
        let rest = (0..segments).fold(path, |rest, _| {
            let rest = rest.trim_start_matches('/');
            &rest[rest.find('/').unwrap_or(rest.len())..]
        });
        match (rest, new.trim_end_matches('/')) {
            ("", _) => new.to_string(),
            // With two slashes, a client would take the next segment for a host.
            (rest, "") => format!("/{}", rest.trim_start_matches('/')),
            (rest, new) => format!("{new}{rest}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_is_replaced_by_whole_segments() {
        for (path, segments, new, expected) in [
            ("/a/b", 1, "/x", "/x/b"),
            ("/a/b", 1, "/x/", "/x/b"),
            ("/a", 1, "/x", "/x"),
            ("/a/", 1, "/x", "/x/"),
            ("/a", 1, "/", "/"),
            ("/a//b.test", 1, "/", "/b.test"),
            ("/a//b/c%2Fd", 2, "/x", "/x/c%2Fd"),
            ("/a", 0, "/x", "/x/a"),
        ] {
            assert_eq!(NewPath::Prefix(new.into()).apply(path, segments), expected, "{path} {new}");
        }
    }
}
