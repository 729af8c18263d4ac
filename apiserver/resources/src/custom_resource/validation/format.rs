//! Formats of strings and numbers, as upstream's validator checks them. It is lenient in places:
//! `1 day` is a duration, and an IPv4 address may have leading zeros.

use std::net::{Ipv4Addr, Ipv6Addr};

use jiff::civil::Date;

use crate::custom_resource::schema::Type;
use objects::validation::names::dns1123_subdomain;

type Check = fn(&str) -> bool;

/// Formats of strings. Both spellings of names with a hyphen are known.
const STRINGS: [(&str, Check); 29] = [
    ("bsonobjectid", |text| text.len() == 24 && is_hex(text)),
    ("byte", is_base64),
    ("cidr", is_cidr),
    ("creditcard", is_credit_card),
    ("date", is_date),
    ("date-time", is_date_time),
    ("datetime", is_date_time),
    ("duration", is_duration),
    ("email", is_email),
    ("hexcolor", |text| {
        let digits = text.strip_prefix('#').unwrap_or(text);
        matches!(digits.len(), 3 | 6) && is_hex(digits)
    }),
    ("hostname", is_hostname),
    ("ipv4", is_ipv4),
    ("ipv6", |text| text.parse::<Ipv6Addr>().is_ok()),
    ("isbn", |text| is_isbn10(text) || is_isbn13(text)),
    ("isbn10", is_isbn10),
    ("isbn13", is_isbn13),
    ("k8s-long-name", |text| dns1123_subdomain(text).is_empty()),
    ("k8s-short-name", is_short_name),
    ("k8slongname", |text| dns1123_subdomain(text).is_empty()),
    ("k8sshortname", is_short_name),
    ("mac", is_mac),
    ("password", |_| true),
    ("rgbcolor", is_rgb_color),
    ("ssn", is_ssn),
    ("uri", is_request_uri),
    ("uuid", |text| is_uuid(text, None)),
    ("uuid3", |text| is_uuid(text, Some(b'3'))),
    ("uuid4", |text| is_uuid(text, Some(b'4'))),
    ("uuid5", |text| is_uuid(text, Some(b'5'))),
];

/// The format if it is checked for values of this type; others are ignored.
pub fn known(kind: Type, name: &str) -> Option<&'static str> {
    let names: &[&'static str] = match kind {
        Type::Integer => &["int32", "int64"],
        Type::Number => &["float", "double"],
        Type::Any | Type::String | Type::IntOrString => {
            return STRINGS.iter().map(|(known, _)| *known).find(|known| *known == name);
        }
        Type::Object | Type::Array | Type::Boolean => &[],
    };
    names.iter().copied().find(|known| *known == name)
}

/// True if the text has the format. Formats of numbers say nothing about texts.
pub(super) fn fits(format: &str, text: &str) -> bool {
    STRINGS.iter().find(|(known, _)| *known == format).is_none_or(|(_, check)| check(text))
}

fn is_hex(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn is_base64(text: &str) -> bool {
    let letters = text.trim_end_matches('=');
    !text.is_empty()
        && text.len().is_multiple_of(4)
        && text.len() - letters.len() <= 2
        && letters.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/'))
}

/// Leading zeros are decimal.
fn is_ipv4(text: &str) -> bool {
    let plain: Vec<&str> = text
        .split('.')
        .map(|part| match part.trim_start_matches('0') {
            "" if !part.is_empty() => "0",
            digits => digits,
        })
        .collect();
    let is_mapped = text.contains('.') && text.parse::<Ipv6Addr>().is_ok();
    is_mapped || plain.join(".").parse::<Ipv4Addr>().is_ok()
}

fn is_cidr(text: &str) -> bool {
    let Some((address, length)) = text.split_once('/') else { return false };
    let most = match (is_ipv4(address) && !address.contains(':'), address.parse::<Ipv6Addr>()) {
        (true, _) => 32,
        (false, Ok(_)) => 128,
        (false, Err(_)) => return false,
    };
    is_number(length) && length.parse::<u8>().is_ok_and(|length| length <= most)
}

fn is_date(text: &str) -> bool {
    let bytes = text.as_bytes();
    bytes.len() == 10 && bytes[4] == b'-' && bytes[7] == b'-' && text.parse::<Date>().is_ok()
}

/// A date, a `T`, and a time with an offset.
fn is_date_time(text: &str) -> bool {
    let Some((date, time)) = text.split_once(['T', 't']) else { return false };
    let (Some(clock), Some(rest)) = (time.get(..8), time.get(8..)) else { return false };
    let parts: Vec<&str> = clock.split(':').collect();
    let limits = ["23", "59", "59"];
    let is_clock = parts.len() == 3
        && parts
            .iter()
            .zip(limits)
            .all(|(part, most)| part.len() == 2 && is_number(part) && *part <= most);
    let offset = match rest.strip_prefix('.') {
        Some(fraction) => fraction.trim_start_matches(|digit: char| digit.is_ascii_digit()),
        None => rest,
    };
    let is_offset = match offset.strip_prefix(['+', '-']) {
        Some(offset) => {
            let (hours, minutes) = offset.split_once(':').unwrap_or_default();
            [hours, minutes].iter().all(|part| part.len() == 2 && is_number(part))
        }
        None => offset.eq_ignore_ascii_case("z"),
    };
    is_date(date) && is_clock && is_offset
}

/// Go's durations (`1h30m`), and any text with a number before the name of a unit (`1 day`).
fn is_duration(text: &str) -> bool {
    const UNITS: [&str; 11] = ["ns", "us", "µs", "ms", "s", "m", "h", "hr", "d", "w", "wk"];
    const LONG: [&str; 8] = ["nano", "micro", "milli", "sec", "min", "hour", "day", "week"];
    if base::duration::parse_nanos(text).is_ok() {
        return true;
    }
    let mut rest = text;
    while let Some(at) = rest.find(|letter: char| letter.is_ascii_digit()) {
        let after = rest[at..].trim_start_matches(|letter: char| letter.is_ascii_digit());
        let words = after.trim_start();
        let end = words.find(|letter: char| !letter.is_ascii_alphabetic() && letter != 'µ');
        let unit = words[..end.unwrap_or(words.len())].to_lowercase();
        if UNITS.contains(&unit.as_str()) || LONG.iter().any(|name| unit.starts_with(name)) {
            return true;
        }
        rest = after;
    }
    false
}

/// `a@example.com` or `Name <a@example.com>`.
fn is_email(text: &str) -> bool {
    let address = match text.strip_suffix('>') {
        Some(named) => named.rsplit_once('<').map_or("", |(_, address)| address),
        None => text.trim(),
    };
    let is_word = |word: &str| {
        !word.is_empty()
            && word.split('.').all(|part| {
                !part.is_empty()
                    && !part.contains(|letter: char| {
                        letter.is_whitespace()
                            || letter.is_control()
                            || "()<>[]:;@\\,\"".contains(letter)
                    })
            })
    };
    address.rsplit_once('@').is_some_and(|(local, domain)| is_word(local) && is_word(domain))
}

/// Upstream's expression for one label allows a hyphen as the second letter only.
fn is_hostname(text: &str) -> bool {
    let is_letter = |letter: char| letter.is_alphabetic() || letter.is_ascii_digit();
    if text.len() > 255 || text.split('.').any(|label| label.len() > 63) {
        return false;
    }
    let Some((labels, last)) = text.rsplit_once('.') else {
        let mut letters = text.chars();
        let first = letters.next().is_some_and(is_letter);
        let rest = letters.as_str();
        return first && rest.strip_prefix('-').unwrap_or(rest).chars().all(is_letter);
    };
    let is_label = |label: &str| {
        label.starts_with(is_letter)
            && label.ends_with(is_letter)
            && label.chars().all(|letter| is_letter(letter) || letter == '-')
    };
    labels.split('.').all(is_label) && last.len() > 1 && last.chars().all(char::is_alphabetic)
}

fn is_short_name(text: &str) -> bool {
    text.len() <= 63 && !text.contains('.') && dns1123_subdomain(text).is_empty()
}

/// 6, 8 or 20 bytes, separated by colons or hyphens, or in groups of two by dots.
fn is_mac(text: &str) -> bool {
    [(':', 2), ('-', 2), ('.', 4)].into_iter().any(|(separator, digits)| {
        let groups: Vec<&str> = text.split(separator).collect();
        matches!(groups.len() * digits, 12 | 16 | 40)
            && groups.iter().all(|group| group.len() == digits && is_hex(group))
    })
}

/// An absolute URI or path, as the first line of an HTTP request has it.
fn is_request_uri(text: &str) -> bool {
    if text.contains(|letter: char| letter.is_ascii_control()) {
        return false;
    }
    let after_percent = text.split('%').skip(1);
    if !after_percent.map(|rest| rest.get(..2)).all(|code| code.is_some_and(is_hex)) {
        return false;
    }
    if text.starts_with('/') {
        return true;
    }
    let Some((scheme, rest)) = text.split_once(':') else { return false };
    let is_scheme = scheme.starts_with(|letter: char| letter.is_ascii_alphabetic())
        && scheme.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte));
    let host = rest.strip_prefix("//").and_then(|rest| rest.split(['/', '?', '#']).next());
    is_scheme && !host.unwrap_or_default().contains([' ', '<', '>', '"'])
}

/// Hyphens are optional. Versions 4 and 5 also fix the variant.
fn is_uuid(text: &str, version: Option<u8>) -> bool {
    let digits: Vec<u8> = text.bytes().filter(|byte| *byte != b'-').collect();
    let are_between_groups = text
        .match_indices('-')
        .enumerate()
        .all(|(count, (at, _))| [8, 12, 16, 20].contains(&(at - count)));
    digits.len() == 32
        && are_between_groups
        && !text.contains("--")
        && digits.iter().all(u8::is_ascii_hexdigit)
        && version.is_none_or(|version| {
            let has_variant = version == b'3' || b"89abAB".contains(&digits[16]);
            digits[12] == version && has_variant
        })
}

fn isbn_digits(text: &str) -> Vec<u8> {
    text.bytes().filter(|byte| !byte.is_ascii_whitespace() && *byte != b'-').collect()
}

fn is_isbn10(text: &str) -> bool {
    let digits = isbn_digits(text);
    let value = |(index, digit): (usize, &u8)| match digit {
        b'0'..=b'9' => Some(usize::from(digit - b'0')),
        b'X' if index == 9 => Some(10),
        _ => None,
    };
    let sum =
        digits.iter().enumerate().map(|(index, digit)| Some((index + 1) * value((index, digit))?));
    digits.len() == 10 && sum.sum::<Option<usize>>().is_some_and(|sum| sum.is_multiple_of(11))
}

fn is_isbn13(text: &str) -> bool {
    let digits = isbn_digits(text);
    let weighted = digits.iter().enumerate().map(|(index, digit)| {
        let factor = if index.is_multiple_of(2) { 1 } else { 3 };
        digit.is_ascii_digit().then(|| factor * usize::from(digit - b'0'))
    });
    digits.len() == 13 && weighted.sum::<Option<usize>>().is_some_and(|sum| sum.is_multiple_of(10))
}

/// 13 to 16 digits with a valid check digit (Luhn).
fn is_credit_card(text: &str) -> bool {
    let digits: Vec<u32> = text.chars().filter_map(|letter| letter.to_digit(10)).collect();
    let doubled = digits.iter().rev().enumerate().map(|(index, digit)| match index % 2 {
        0 => *digit,
        _ if *digit > 4 => digit * 2 - 9,
        _ => digit * 2,
    });
    (13..=16).contains(&digits.len()) && doubled.sum::<u32>().is_multiple_of(10)
}

/// `123-45-6789`, also with blanks or nothing between the groups.
fn is_ssn(text: &str) -> bool {
    let digits: String = text.chars().filter(|letter| !matches!(letter, '-' | ' ')).collect();
    let groups: Vec<&str> = text.split(['-', ' ']).collect();
    let is_grouped = match groups.as_slice() {
        [_] => true,
        [a, b] => (a.len(), b.len()) == (3, 6) || (a.len(), b.len()) == (5, 4),
        [a, b, c] => (a.len(), b.len(), c.len()) == (3, 2, 4),
        _ => false,
    };
    digits.len() == 9 && is_number(&digits) && is_grouped
}

fn is_rgb_color(text: &str) -> bool {
    let inner = text.strip_prefix("rgb(").and_then(|rest| rest.strip_suffix(')'));
    let parts: Vec<&str> = inner.unwrap_or_default().split(',').map(str::trim).collect();
    parts.len() == 3
        && parts.iter().all(|part| {
            is_number(part) && part.parse::<u8>().is_ok_and(|value| value.to_string() == **part)
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats() {
        for (format, right, wrong) in [
            ("date-time", "2026-01-01T00:00:00Z 2026-01-01T00:00:00.5+02:00", "2026-01-01 x"),
            ("date", "2026-01-01", "2026-13-01 2026-1-1"),
            ("duration", "1h30m PT5M 0 1.5s 90min", "5 x"),
            ("email", "a@example.com", "a @b a@ a@b@c"),
            ("ipv4", "10.0.0.1 10.0.0.01", "::1 1.2.3 1.2.3.256"),
            ("ipv6", "::1", "10.0.0.1"),
            ("cidr", "10.0.0.0/8 10.0.0.1/8 ::/0", "10.0.0.0 10.0.0.0/33"),
            ("uri", "https://example.com/a /a urn:x", "a a/b http://a%zz"),
            ("hostname", "a.example.com a-b localhost", "a_b -a a.1 a-b-c"),
            ("mac", "00:11:22:33:44:55 0011.2233.4455", "1 00:11"),
            ("uuid", "11111111-1111-4111-8111-111111111111", "1"),
            (
                "uuid4",
                "11111111-1111-4111-8111-111111111111",
                "11111111-1111-1111-8111-111111111111",
            ),
            ("byte", "YQ==", "a! YQ="),
            ("bsonobjectid", "507f1f77bcf86cd799439011", "1"),
            ("hexcolor", "#ffffff fff", "white"),
            ("rgbcolor", "rgb(1,2,3)", "1,2,3 rgb(1,2,256) rgb(01,2,3)"),
            ("isbn", "9780131103627 0321751043", "1 9780131103628"),
            ("creditcard", "4111111111111111", "1 4111111111111112"),
            ("ssn", "123-45-6789 123456789", "1 12-345-6789"),
            ("k8s-short-name", "a-b", "A a.b"),
            ("k8s-long-name", "a.b", "A"),
        ] {
            assert_eq!(known(Type::String, format), Some(format));
            for text in right.split(' ') {
                assert!(fits(format, text), "{format} {text}");
            }
            for text in wrong.split(' ') {
                assert!(!fits(format, text), "{format} {text}");
            }
        }
        assert!(fits("duration", "1 day") && !fits("uri", "a b"));
        assert_eq!(known(Type::String, "made-up"), None);
        assert_eq!(known(Type::Integer, "date"), None);
    }
}
