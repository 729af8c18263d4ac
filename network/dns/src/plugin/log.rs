//! `log`: a line for each query.

use super::{Plugin, Query, Setup};
use crate::corefile::{Directive, Fault, Zones};
use crate::wire::{Message, Rcode, flag};

const COMMON: &str = "{remote}:{port} - {>id} \"{type} {class} {name} {proto} {size} {>do} \
                      {>bufsize}\" {rcode} {>rflags} {rsize} {duration}";
const CLASSES: [&str; 4] = ["success", "denial", "error", "all"];

type Field = fn(&Query, &Message, usize) -> String;

const FIELDS: [(&str, Field); 15] = [
    ("remote", |query, _, _| match query.client.ip() {
        address if address.is_ipv6() => format!("[{address}]"),
        address => address.to_string(),
    }),
    ("port", |query, _, _| query.client.port().to_string()),
    ("type", |query, _, _| query.kind().to_string()),
    ("class", |query, _, _| query.question.class.to_string()),
    ("name", |query, _, _| query.name.to_string()),
    ("proto", |query, _, _| query.transport.name().to_owned()),
    ("size", |query, _, _| query.size.to_string()),
    ("duration", |query, _, _| format!("{}s", query.received.elapsed().as_secs_f64())),
    ("rcode", |_, response, _| response.rcode.to_string()),
    ("rsize", |_, _, size| size.to_string()),
    (">id", |query, _, _| query.id.to_string()),
    (">opcode", |query, _, _| ((query.flags & flag::OPCODE) >> 11).to_string()),
    (">do", |query, _, _| query.dnssec_ok().to_string()),
    (">bufsize", |query, _, _| query.response_size().most.to_string()),
    (">rflags", |_, response, _| flags(response)),
];

struct Log {
    zones: Zones,
    /// Empty for all.
    classes: Vec<String>,
    format: Format,
}

/// Pieces of text, each with the field behind it.
struct Format(Vec<(String, Option<Field>)>);

pub fn setup(directive: &Directive, setup: &mut Setup<'_>) -> Result<(), Fault> {
    let mut words = directive.arguments();
    let format = words.pop_if(|last| last.contains('{')).unwrap_or(COMMON);
    let format = Format::parse(format).map_err(|reason| directive.fault(reason))?;
    let mut classes = Vec::new();
    for option in &directive.block {
        match &option.words()[..] {
            ["class", given @ ..] if given.iter().all(|class| CLASSES.contains(class)) => {
                classes.extend(given.iter().map(|class| (*class).to_owned()));
            }
            _ => return Err(option.expected("class success|denial|error|all…")),
        }
    }
    setup.add(Log { zones: directive.zones(&words, &Zones::all())?, classes, format });
    Ok(())
}

impl Plugin for Log {
    fn observe(&self, query: &Query, response: &Message, size: usize) {
        let class = match response.rcode {
            Rcode::NOERROR if !response.answers.is_empty() => "success",
            Rcode::NOERROR | Rcode::NXDOMAIN => "denial",
            _ => "error",
        };
        let is_wanted = self.classes.iter().any(|wanted| wanted == class || wanted == "all");
        if (is_wanted || self.classes.is_empty()) && self.zones.contain(&query.name) {
            tracing::info!("{}", self.format.line(query, response, size));
        }
    }
}

impl Format {
    fn parse(text: &str) -> Result<Self, String> {
        let text = text.replace("{combined}", "{common} \"{>opcode}\"").replace("{common}", COMMON);
        let piece =
            |piece: &str| match piece.strip_suffix('}').and_then(|open| open.rsplit_once('{')) {
                None => Ok((piece.to_owned(), None)),
                Some((text, name)) => match FIELDS.iter().find(|(known, _)| *known == name) {
                    Some((_, field)) => Ok((text.to_owned(), Some(*field))),
                    None => Err(format!(
                        "no field {name:?}; there are {}",
                        FIELDS.map(|(name, _)| name).join(", ")
                    )),
                },
            };
        text.split_inclusive('}').map(piece).collect::<Result<_, _>>().map(Self)
    }

    fn line(&self, query: &Query, response: &Message, size: usize) -> String {
        let mut line = String::new();
        for (text, field) in &self.0 {
            line.push_str(text);
            line.extend(field.map(|field| field(query, response, size)));
        }
        line
    }
}

fn flags(response: &Message) -> String {
    let names = [
        (flag::RESPONSE, "qr"),
        (flag::AUTHORITATIVE, "aa"),
        (flag::TRUNCATED, "tc"),
        (flag::RECURSION_DESIRED, "rd"),
        (flag::RECURSION_AVAILABLE, "ra"),
        (flag::AUTHENTIC_DATA, "ad"),
        (flag::CHECKING_DISABLED, "cd"),
    ];
    let set = names.into_iter().filter_map(|(flag, name)| response.has(flag).then_some(name));
    set.collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_common_line_is_corednss_and_names_stay_text() {
        let query = crate::testing::query("a\n\".test A");
        let mut response = query.response(Rcode::NXDOMAIN);
        query.address(&mut response);
        let line = Format::parse("{common}").expect("a format").line(&query, &response, 9);
        let expected =
            r#"127.0.0.1:1 - 0 "A IN a\010\034.test. udp 0 false 512" NXDOMAIN qr,aa,rd 9 "#;
        assert!(line.starts_with(expected), "{line}");
    }
}
