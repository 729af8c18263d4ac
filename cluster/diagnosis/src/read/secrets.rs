//! Hiding passwords, tokens and keys in the text that pods print.
//!
//! A Secret often also holds a database's name, user and port. Hiding those makes a log illegible, so a value stays
//! if its name or its form is that of a setting. This keeps secrets off a shared screen. It is no access control:
//! `kubectl logs` shows the same user everything.

use std::cmp::Reverse;
use std::collections::HashSet;

use base::order::Order;
use data_encoding::BASE64;
use serde_json::{Value, json};

use super::{Error, JSON, Source, json};
use crate::fields::{elements, namespace, text};
use crate::spec::{containers, needs, pairs};
use crate::{Evidence, Kind};

const HIDDEN: &str = "***";
/// Parts of the names of secrets.
const SECRET_MARKS: [&str; 7] = ["PASS", "PWD", "SECRET", "TOKEN", "KEY", "CREDENTIAL", "SALT"];
/// Endings of the names of settings, as in `KEYCLOAK_HOST` and `TOKEN_FILE`.
const SETTING_ENDINGS: [&str; 14] = [
    "NAME", "USER", "HOST", "PORT", "DATABASE", "_DB", "REGION", "BUCKET", "FILE", "PATH", "MODE",
    "TYPE", "DRIVER", "LEVEL",
];
/// The characters between the parts of a URL, a connection string or a file of settings.
const SEPARATORS: [char; 14] =
    [' ', '\t', ':', '=', '@', '"', '\'', ',', ';', '&', '?', '/', '{', '}'];
/// A shorter value is hidden only under the name of a secret.
const SHORTEST: usize = 4;
/// Length from which any value is unlikely to be a word or a number of ordinary text.
const LONG: usize = 12;
/// The same for a value that mixes letters with other characters.
const LONG_IF_MIXED: usize = 6;

/// The values of a pod's variables whose names suggest a secret.
pub(crate) fn literal_secrets(pod: &Value) -> Vec<String> {
    let variables = containers(pod).flat_map(|container| elements(&container["env"]));
    variables
        .filter(|variable| is_secret_name(text(variable, "/name")))
        .flat_map(|variable| secret_parts(text(variable, "/name"), text(variable, "/value")))
        .collect()
}

/// The secret values in the Secrets that a pod uses, and in its variables.
pub fn secret_values(source: &dyn Source, pod: &Value) -> Result<Vec<String>, Error> {
    // The rules leave out ephemeral containers, but their logs can be shown too.
    let spec = json!({"containers": pod["spec"]["ephemeralContainers"]});
    let ephemeral = json!({"metadata": pod["metadata"], "spec": spec});
    let mut values = read_secrets(source, pod, &mut Evidence::default())?;
    values.extend(read_secrets(source, &ephemeral, &mut Evidence::default())?);
    Ok(values)
}

/// As [`secret_values`], and notes the keys with a trailing newline.
pub(super) fn read_secrets(
    source: &dyn Source,
    pod: &Value,
    evidence: &mut Evidence,
) -> Result<Vec<String>, Error> {
    let mut values = literal_secrets(pod);
    let mut seen = HashSet::new();
    for need in needs(pod, namespace(pod))
        .into_iter()
        .filter(|need| need.object.kind == Kind::Secret && seen.insert(need.object.name.clone()))
    {
        let secret = match json(source, &need.object.path(), JSON) {
            Err(error) if need.is_optional && error.code() == Some(404) => continue,
            secret => secret?,
        };
        for (key, encoded) in pairs(&secret["data"]) {
            let bytes =
                BASE64.decode(encoded.as_bytes()).map_err(|error| Error::Failed(error.into()))?;
            if matches!(bytes.as_slice(), [line @ .., b'\n'] if !line.contains(&b'\n')) {
                evidence
                    .trailing_newlines
                    .entry(need.object.clone())
                    .or_default()
                    .insert(key.to_owned());
            }
            let parts = secret_parts(key, &String::from_utf8_lossy(&bytes));
            if !parts.is_empty() {
                values.push(encoded.to_owned());
            }
            values.extend(parts);
        }
    }
    Ok(values)
}

fn is_setting_name(name: &str) -> bool {
    let name = name.to_uppercase();
    SETTING_ENDINGS.iter().any(|ending| name.ends_with(ending))
}

fn is_secret_name(name: &str) -> bool {
    let upper_case = name.to_uppercase();
    SECRET_MARKS.iter().any(|mark| upper_case.contains(mark)) && !is_setting_name(name)
}

/// True if ordinary text is unlikely to contain the value by chance.
fn is_distinctive(value: &str) -> bool {
    let is_mixed = value.contains(char::is_alphabetic) && !value.chars().all(char::is_alphabetic);
    value.len() >= if is_mixed { LONG_IF_MIXED } else { LONG }
}

/// True for a generated token, and false for the name of a host or a setting.
fn is_token(word: &str) -> bool {
    word.split(['.', '-', '_']).any(|piece| {
        let has_mixed_case =
            piece.contains(char::is_uppercase) && piece.contains(char::is_lowercase);
        piece.len() >= LONG && (has_mixed_case || piece.contains(char::is_numeric))
    })
}

/// The texts to hide for one named value. Programs print single lines of a file, and the password of a URL alone.
fn secret_parts(name: &str, value: &str) -> Vec<String> {
    let mut parts = Vec::new();
    for line in value.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let is_only_line = line == value.trim();
        let is_secret = if is_secret_name(name) {
            is_only_line || is_distinctive(line)
        } else {
            let is_plain = line.len() < SHORTEST
                || line.parse::<u64>().is_ok()
                || base::text::parse_bool(line).is_some();
            let is_bare = !line.trim_end_matches('=').contains([' ', '=']);
            let is_value = if is_only_line { !is_plain } else { is_bare && is_distinctive(line) };
            is_value && !line.contains("://") && !is_setting_name(name)
        };
        if is_secret {
            parts.push(line);
        }
        parts.extend(line.split_whitespace().filter_map(url_password));
        let mut previous = "";
        for word in line.split(SEPARATORS).filter(|word| !word.is_empty()) {
            if is_secret_name(previous) || is_token(word) && !is_setting_name(name) {
                parts.push(word);
            }
            previous = word;
        }
    }
    parts.into_iter().map(str::to_owned).collect()
}

/// The password in `scheme://user:password@host`. Go's drivers for MySQL take it without the scheme.
fn url_password(word: &str) -> Option<&str> {
    let rest = match word.split_once("://") {
        Some((_, rest)) => rest,
        None if word.contains("@tcp(") => word,
        None => return None,
    };
    let (login, _) = rest.split_once('@')?;
    let (_, password) = login.split_once(':')?;
    (!login.contains('/') && !password.is_empty()).then_some(password)
}

/// Hides the given values, and what is a secret by its form: a JSON Web Token, and the password in a URL.
///
/// A value that could be part of an ordinary word or number is hidden only where it is a whole word.
pub fn without_secrets(mut log: String, values: &[String]) -> String {
    let mut found: Vec<&String> =
        values.iter().filter(|value| !value.is_empty() && log.contains(*value)).collect();
    found.order_by_key(|value| Reverse(value.len()));
    for value in found {
        log = without_value(&log, value);
    }
    let pieces = log.split_inclusive([' ', '\n', '"']).map(|piece| match url_password(piece) {
        Some(password) => piece.replace(&format!(":{password}@"), &format!(":{HIDDEN}@")),
        None => piece.to_owned(),
    });
    without_web_tokens(&pieces.collect::<String>())
}

fn without_value(log: &str, value: &str) -> String {
    if is_distinctive(value) {
        return log.replace(value, HIDDEN);
    }
    let mut shown = String::new();
    let mut copied = 0;
    for (start, _) in log.match_indices(value) {
        let end = start + value.len();
        if !ends_in_word(&log[..start]) && !log[end..].starts_with(char::is_alphanumeric) {
            shown += &log[copied..start];
            shown += HIDDEN;
            copied = end;
        }
    }
    shown + &log[copied..]
}

/// The last letter of an escape, as in `\n` or in a terminal's colour, belongs to no word.
fn ends_in_word(text: &str) -> bool {
    let Some(before) = text.strip_suffix(char::is_alphanumeric) else { return false };
    let without_numbers = before.trim_end_matches(|last: char| last.is_numeric() || last == ';');
    !before.ends_with('\\') && !without_numbers.ends_with("\x1b[")
}

fn without_web_tokens(log: &str) -> String {
    let is_gap = |character: char| character.is_whitespace() || "\"'=:,@".contains(character);
    let words = log.split_inclusive(is_gap).flat_map(|piece| {
        let word = piece.trim_end_matches(is_gap);
        [if word.starts_with("eyJ") { HIDDEN } else { word }, &piece[word.len()..]]
    });
    words.collect()
}

/// Hides what is written into an object: variables and headers whose names suggest a secret, and passwords in URLs.
pub fn hide_literal_secrets(value: &mut Value) {
    if value["value"].is_string() && is_secret_name(text(value, "/name")) {
        value["value"] = json!(HIDDEN);
    }
    match value {
        Value::String(text) => *text = without_secrets(std::mem::take(text), &[]),
        Value::Array(items) => items.iter_mut().for_each(hide_literal_secrets),
        Value::Object(fields) => fields.values_mut().for_each(hide_literal_secrets),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct OneSecret;

    impl Source for OneSecret {
        fn fetch(&self, _: &str, _: &str) -> Result<String, Error> {
            Ok(r#"{"data": {"word": "aHVudGVyMg=="}}"#.to_owned())
        }
    }

    #[test]
    fn the_secrets_of_all_kinds_of_containers_count() {
        for list in ["containers", "initContainers", "ephemeralContainers"] {
            let pod = json!({"spec": {list: [{"envFrom": [{"secretRef": {"name": "s"}}]}]}});
            assert!(
                secret_values(&OneSecret, &pod).unwrap().contains(&"hunter2".to_owned()),
                "{list}"
            );
        }
    }

    #[test]
    fn no_secret_stays_in_a_log() {
        for (name, value, log, expected) in [
            ("word", "hunter2\n", "mysql -phunter2!", "mysql -p***!"),
            ("url", "pg://app:swordfish@db", "app with swordfish at db", "app with *** at db"),
            ("dsn", "app:swordfish@tcp(db)/shop", "with swordfish", "with ***"),
            ("dsn", "host=db password=fish", "db refuses fish", "db refuses ***"),
            ("app.json", "{\n\"apiKey\": \"fish\"\n}", "{key fish}", "{key ***}"),
            ("hook", "https://chat.example/T0aB1cD2eF3gH4", "to /T0aB1cD2eF3gH4", "to /***"),
            ("tls.key", "MIIEvQIBADAN\nBgkqhkiG9w0B", "line BgkqhkiG9w0B", "line ***"),
            ("DB_PW", "opensesame", "with opensesame", "with ***"),
            ("SMTP_AUTH", "bob s3same-x", "as bob s3same-x", "as ***"),
            ("PASSWORD", "ab", "cab pin=ab", "cab pin=***"),
            ("PASSWORD", "open the door", "with open the door", "with ***"),
            ("PASSWORD", "fish", "\x1b[1;31mfish a\\nfish", "\x1b[1;31m*** a\\n***"),
            ("", "", "no pg://app:a%21b@db:5432/x here", "no pg://app:***@db:5432/x here"),
            ("", "", "Bearer eyJa.b.c sent", "Bearer *** sent"),
        ] {
            assert_eq!(without_secrets(log.to_owned(), &secret_parts(name, value)), expected);
        }
    }

    #[test]
    fn ordinary_words_stay_in_a_log() {
        let log =
            "GET http://web:80/@me /workshop/154321 postgres://db-1.shop.svc:5432/shop ssl=true";
        for (name, value) in [
            ("DB_NAME", "shop"),
            ("DB_PORT", "5432"),
            ("KEYCLOAK_HOST", "db-1.shop.svc"),
            ("SSL", "true"),
            ("URL", "postgres://app:hunter2@db-1.shop.svc:5432/shop?ssl=true"),
            ("PASSWORD", "work"),
            ("PASSWORD", "1543"),
        ] {
            assert_eq!(without_secrets(log.to_owned(), &secret_parts(name, value)), log, "{name}");
        }
    }

    #[test]
    fn an_object_loses_only_its_secrets() {
        let object = |password: &str| {
            let url = format!("pg://postgres:{password}@db");
            let env =
                json!([{"name": "PASSWORD", "value": password}, {"name": "URL", "value": url}]);
            json!({"containers": [{"image": "postgres", "env": env}]})
        };
        let mut shown = object("postgres");
        hide_literal_secrets(&mut shown);
        assert_eq!(shown, object(HIDDEN));
    }
}
