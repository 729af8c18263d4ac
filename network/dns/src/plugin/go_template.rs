//! The part of Go's templates that records of `template` need: values, without control structures.

use regex::Captures;

use super::Query;
use crate::wire::Name;

const FORMS: &str = ".Name, .Question.Name, .Zone, .Class, .Type, .Remote, .Group.NAME, \
                     index .Match N and parseInt VALUE BASE BITS";

pub struct GoTemplate(Vec<Value>);

pub struct Input<'a> {
    pub query: &'a Query,
    pub zone: &'a Name,
    pub captures: Captures<'a>,
}

enum Value {
    Text(String),
    Field(fn(&Input<'_>) -> String),
    Group(String),
    Match(usize),
    Integer { digits: Box<Value>, base: u32, bits: u32 },
}

impl GoTemplate {
    pub fn parse(mut text: &str) -> Result<Self, String> {
        let mut values = Vec::new();
        while let Some((before, rest)) = text.split_once("{{") {
            let (action, behind) = rest.split_once("}}").ok_or("a {{ is not closed")?;
            let words: Vec<_> =
                action.split([' ', '(', ')']).filter(|word| !word.is_empty()).collect();
            let value = Value::parse(&words);
            let value =
                value.ok_or_else(|| format!("{action:?} is not supported; there are {FORMS}"))?;
            values.extend([Value::Text(before.to_owned()), value]);
            text = behind;
        }
        values.push(Value::Text(text.to_owned()));
        Ok(Self(values))
    }

    pub fn render(&self, input: &Input<'_>) -> Result<String, String> {
        self.0.iter().map(|value| value.render(input)).collect()
    }
}

impl Value {
    fn parse(words: &[&str]) -> Option<Self> {
        Some(match words {
            [".Name"] => Self::Field(|input| input.query.name.to_string()),
            [".Question.Name"] => Self::Field(|input| input.query.question.name.to_string()),
            [".Zone"] => Self::Field(|input| input.zone.to_string()),
            [".Class"] => Self::Field(|input| input.query.question.class.to_string()),
            [".Type"] => Self::Field(|input| input.query.kind().to_string()),
            [".Remote"] => Self::Field(|input| input.query.client.ip().to_string()),
            [group] => Self::Group(group.strip_prefix(".Group.")?.to_owned()),
            ["index", ".Match", number] => Self::Match(number.parse().ok()?),
            ["parseInt", digits @ .., base, bits] if digits.len() <= 3 => Self::Integer {
                digits: Box::new(Self::parse(digits)?),
                base: base.parse().ok().filter(|base| (2..=36).contains(base))?,
                bits: bits.parse().ok()?,
            },
            _ => return None,
        })
    }

    fn render(&self, input: &Input<'_>) -> Result<String, String> {
        let text =
            |found: Option<regex::Match<'_>>| found.map_or("", |found| found.as_str()).to_owned();
        Ok(match self {
            Self::Text(text) => text.clone(),
            Self::Field(field) => field(input),
            Self::Group(name) => text(input.captures.name(name)),
            Self::Match(number) => text(input.captures.get(*number)),
            Self::Integer { digits, base, bits } => {
                let number = u64::from_str_radix(&digits.render(input)?, *base).ok();
                let fits = |number: &u64| *bits == 0 || u64::BITS - number.leading_zeros() <= *bits;
                number.filter(fits).ok_or("parseInt: not a number of that size")?.to_string()
            }
        })
    }
}
