//! `template`: responses made from the question.

use regex::Regex;

use super::go_template::{GoTemplate, Input};
use super::{Failure, Next, Plugin, Query, Serving, Setup};
use crate::corefile::{Directive, Fault, Zones};
use crate::wire::{Class, Message, Name, Rcode, Record, Type, zone_file};

const FORMS: &str =
    "match REGEX…, answer|authority|additional RECORD…, rcode CODE or fallthrough [ZONES…]";

struct Template {
    class: Class,
    kind: Type,
    zones: Zones,
    patterns: Vec<Regex>,
    rcode: Rcode,
    answers: Vec<GoTemplate>,
    authorities: Vec<GoTemplate>,
    additionals: Vec<GoTemplate>,
    fallthrough: Zones,
}

pub fn setup(directive: &Directive, setup: &mut Setup<'_>) -> Result<(), Fault> {
    let [class, kind, zones @ ..] = &directive.arguments()[..] else {
        return Err(directive.expected("template CLASS TYPE [ZONES…]"));
    };
    let mut template = Template {
        class: directive.value(class)?,
        kind: directive.value(kind)?,
        zones: directive.zones(zones, setup.zones)?,
        patterns: Vec::new(),
        rcode: Rcode::NOERROR,
        answers: Vec::new(),
        authorities: Vec::new(),
        additionals: Vec::new(),
        fallthrough: Zones::default(),
    };
    directive.block.iter().try_for_each(|option| template.read(option))?;
    if template.patterns.is_empty() {
        template.patterns.push(directive.regex(".*")?);
    }
    setup.add(template);
    Ok(())
}

impl Template {
    fn read(&mut self, option: &Directive) -> Result<(), Fault> {
        let records = || {
            let parsed: Result<Vec<_>, _> =
                option.arguments().into_iter().map(GoTemplate::parse).collect();
            parsed.map_err(|reason| option.fault(reason))
        };
        match &option.words()[..] {
            ["match", _, ..] => {
                for pattern in option.arguments() {
                    self.patterns.push(option.regex(pattern)?);
                }
            }
            ["answer", _, ..] => self.answers.extend(records()?),
            ["authority", _, ..] => self.authorities.extend(records()?),
            ["additional", _, ..] => self.additionals.extend(records()?),
            ["rcode", code] => self.rcode = option.value(code)?,
            ["fallthrough", zones @ ..] => self.fallthrough = option.zones(zones, &Zones::all())?,
            _ => return Err(option.expected(FORMS)),
        }
        Ok(())
    }

    /// `None` leaves the query to the next plug-in.
    fn answer(&self, query: &Query) -> Option<Result<Message, String>> {
        let (class, kind) = (query.question.class, query.kind());
        let is_class = class == self.class || [class, self.class].contains(&Class::ANY);
        let is_kind = kind == self.kind || [kind, self.kind].contains(&Type::ANY);
        let zone = self.zones.of(&query.name).filter(|_| is_class && is_kind)?;
        match self.patterns.iter().find_map(|pattern| pattern.captures(query.name.as_str())) {
            Some(captures) => Some(self.render(&Input { query, zone, captures })),
            None if self.fallthrough.contain(&query.name) => None,
            None => Some(Ok(query.refusal(Rcode::SERVFAIL))),
        }
    }

    fn render(&self, input: &Input<'_>) -> Result<Message, String> {
        Ok(Message {
            answers: records(&self.answers, input)?,
            authorities: records(&self.authorities, input)?,
            additionals: records(&self.additionals, input)?,
            ..input.query.response(self.rcode)
        })
    }
}

fn records(templates: &[GoTemplate], input: &Input<'_>) -> Result<Vec<Record>, String> {
    let mut records = Vec::new();
    for template in templates {
        records.extend(zone_file::parse(template.render(input)?.trim(), &Name::root())?);
    }
    Ok(records)
}

impl Plugin for Template {
    fn serve<'a>(&'a self, query: &'a Query, next: Next<'a>) -> Serving<'a> {
        match self.answer(query) {
            Some(Ok(response)) => Box::pin(next.follow_alias(query, response)),
            Some(Err(reason)) => Box::pin(async { Err(Failure::Template(reason)) }),
            None => next.serve(query),
        }
    }
}
