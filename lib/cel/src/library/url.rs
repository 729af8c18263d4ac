//! URLs, read as Go reads them: `url('https://example.com:80/a').getPort()`.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use super::{Function, function, only_text};
use crate::failure::Failure;
use crate::value::{Outcome, Text, Value};

pub(crate) const FUNCTIONS: &[Function] = &[
    function("url", &["string_to_url (string) URL"], url),
    function("isURL", &["is_url_string (string) bool"], |args| {
        Ok(Value::Bool(Url::parse(only_text(args)?).is_ok()))
    }),
    function("getScheme", &["url_get_scheme URL.() string"], |args| {
        part(args, |url| url.scheme.clone())
    }),
    function("getHost", &["url_get_host URL.() string"], |args| part(args, |url| url.host.clone())),
    function("getHostname", &["url_get_hostname URL.() string"], |args| {
        part(args, |url| url.hostname().to_owned())
    }),
    function("getPort", &["url_get_port URL.() string"], |args| {
        part(args, |url| url.port().to_owned())
    }),
    function("getEscapedPath", &["url_get_escaped_path URL.() string"], |args| {
        part(args, Url::escaped_path)
    }),
    function("getQuery", &["url_get_query URL.() map(string, list(string))"], get_query),
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Url {
    text: String,
    scheme: String,
    /// With the port.
    host: String,
    path: String,
    query: String,
}

impl Url {
    /// An absolute URL, or a path from the root.
    pub fn parse(text: &str) -> Result<Self, String> {
        let refuse = |what: &str| format!("parse {text:?}: {what}");
        if text.bytes().any(|byte| byte < b' ' || byte == 0x7f) {
            return Err(refuse("net/url: invalid control character in URL"));
        }
        if text.is_empty() {
            return Err(refuse("empty url"));
        }
        let (scheme, rest) = split_scheme(text).map_err(refuse)?;
        // The check is that of a request, which has no fragment; the parts are read without it.
        let whole = rest;
        let (rest, _) = rest.split_once('#').unwrap_or((rest, ""));
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        if !whole.starts_with('/') {
            if scheme.is_empty() && text != "*" {
                return Err(refuse("invalid URI for request"));
            }
            let (host, path) = (String::new(), String::new());
            return Ok(Self { text: text.to_owned(), scheme, host, path, query: query.to_owned() });
        }
        let (host, path) = match rest.strip_prefix("//").filter(|_| !scheme.is_empty()) {
            Some(rest) => {
                let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
                (read_authority(authority).map_err(|what| refuse(&what))?, path)
            }
            None => (String::new(), rest),
        };
        unescape(path).map_err(|what| refuse(&what))?;
        let (text, path, query) = (text.to_owned(), path.to_owned(), query.to_owned());
        Ok(Self { text, scheme, host, path, query })
    }

    fn hostname(&self) -> &str {
        match self.host.strip_prefix('[') {
            Some(rest) => rest.split(']').next().unwrap_or_default(),
            None => self.host.split(':').next().unwrap_or_default(),
        }
    }

    fn port(&self) -> &str {
        let behind = self.host.rsplit(']').next().unwrap_or_default();
        behind.rsplit_once(':').map_or("", |(_, port)| port)
    }

    fn escaped_path(&self) -> String {
        // These stay if the path has them, but are escaped with anything else.
        let valid = |byte: u8| b"!'()*[]%".contains(&byte) || is_path_byte(byte);
        if self.path.bytes().all(valid) {
            return self.path.clone();
        }
        let path = unescape(&self.path).unwrap_or_default();
        let mut escaped = String::with_capacity(path.len() + 16);
        for byte in path {
            match is_path_byte(byte) {
                true => escaped.push(char::from(byte)),
                false => escaped.push_str(&format!("%{byte:02X}")),
            }
        }
        escaped
    }

    fn query_values(&self) -> BTreeMap<String, Vec<String>> {
        let mut values: BTreeMap<String, Vec<String>> = BTreeMap::new();
        let plain = |text: &str| unescape(&text.replace('+', " ")).ok().map(lossy);
        for pair in self.query.split('&').filter(|pair| !pair.is_empty() && !pair.contains(';')) {
            let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
            if let (Some(key), Some(value)) = (plain(key), plain(value)) {
                values.entry(key).or_default().push(value);
            }
        }
        values
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

fn lossy(bytes: Vec<u8>) -> String {
    String::from_utf8_lossy(&bytes).into_owned()
}

fn is_path_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-_.~$&+,/:;=@".contains(&byte)
}

fn split_scheme(text: &str) -> Result<(String, &str), &'static str> {
    for (index, character) in text.char_indices() {
        match character {
            'a'..='z' | 'A'..='Z' => {}
            '0'..='9' | '+' | '-' | '.' if index > 0 => {}
            ':' if index == 0 => return Err("missing protocol scheme"),
            ':' => return Ok((text[..index].to_ascii_lowercase(), &text[index + 1..])),
            _ => break,
        }
    }
    Ok((String::new(), text))
}

fn read_authority(authority: &str) -> Result<String, String> {
    let host = match authority.rsplit_once('@') {
        None => authority,
        Some((user, host)) => {
            let allowed =
                |byte: u8| byte.is_ascii_alphanumeric() || b"-._:~!$&'()*+,;=%@".contains(&byte);
            if !user.bytes().all(allowed) {
                return Err("net/url: invalid userinfo".to_owned());
            }
            host
        }
    };
    let port = match host.strip_prefix('[') {
        Some(_) => host.rsplit_once(']').ok_or("missing ']' in host")?.1,
        None => host.find(':').map_or("", |colon| &host[colon..]),
    };
    let digits = port.strip_prefix(':').unwrap_or(port);
    if !digits.bytes().all(|byte| byte.is_ascii_digit()) || (port == digits && !port.is_empty()) {
        return Err(format!("invalid port {port:?} after host"));
    }
    let allowed = |character: &char| {
        character.is_ascii_alphanumeric()
            || !character.is_ascii()
            || "-_.~!$&'()*+,;=:[]<>\"%".contains(*character)
    };
    match host.chars().find(|character| !allowed(character)) {
        Some(character) => {
            Err(format!("invalid character {:?} in host name", character.to_string()))
        }
        None => unescape(host).map(lossy),
    }
}

fn unescape(text: &str) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let Some((first, after)) = rest.split_first() {
        rest = after;
        if *first != b'%' {
            bytes.push(*first);
            continue;
        }
        let digits = after.get(..2).and_then(|digits| std::str::from_utf8(digits).ok());
        let byte = digits
            .filter(|digits| digits.bytes().all(|byte| byte.is_ascii_hexdigit()))
            .and_then(|digits| u8::from_str_radix(digits, 16).ok());
        let Some(byte) = byte else {
            let shown = lossy(after.iter().take(2).copied().collect());
            return Err(format!("invalid URL escape {:?}", format!("%{shown}")));
        };
        bytes.push(byte);
        rest = &after[2..];
    }
    Ok(bytes)
}

fn url<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    Url::parse(only_text(args)?).map(|url| Value::Url(Arc::new(url))).map_err(|what| {
        Failure::new(format!("URL parse error during conversion from string: {what}"))
    })
}

fn part<'a>(args: &[Value<'a>], part: impl Fn(&Url) -> String) -> Outcome<'a> {
    match args {
        [Value::Url(url)] => Ok(Value::string(part(url))),
        _ => Err(Failure::NoOverload),
    }
}

fn get_query<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let [Value::Url(url)] = args else { return Err(Failure::NoOverload) };
    let values = url.query_values().into_iter();
    Ok(Value::map(values.map(|(key, values)| {
        (Text::from(key), Value::list(values.into_iter().map(Value::string).collect()))
    })))
}
