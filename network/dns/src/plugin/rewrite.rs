//! `rewrite`: changes of a question on its way in, and of its response on the way out.

use std::ops::RangeInclusive;

use regex::Regex;

use super::{Failure, Next, Outcome, Plugin, Query, Serving, Setup};
use crate::corefile::{Directive, Fault};
use crate::wire::{Class, Message, Name, Question, Rcode, Type};

const FORMS: &str = "rewrite [continue|stop] and one of: name [MATCH] FROM TO [answer auto] \
                     [answer name|value REGEX TO]…; type|class FROM TO; ttl [MATCH] NAME SECONDS|MIN-MAX; \
                     rcode [MATCH] NAME FROM TO. MATCH is exact, prefix, suffix, substring or regex";

/// All `rewrite` lines of a block, because `stop` skips the later ones.
struct Rewrite(Vec<Rule>);

struct Rule {
    change: Change,
    continues: bool,
}

enum Change {
    Name(Replacement, Vec<Answer>),
    Type(Type, Type),
    Class(Class, Class),
    Ttl(Pattern, RangeInclusive<u32>),
    Rcode(Pattern, Rcode, Rcode),
}

enum Pattern {
    Exact(String),
    Prefix(String),
    Suffix(String),
    Substring(String),
    Regex(Regex),
}

struct Replacement(Pattern, String);

/// A change of the names in a response.
enum Answer {
    /// The rewritten name becomes the original again.
    Auto,
    Owner(Replacement),
    Target(Replacement),
}

pub fn setup(directive: &Directive, setup: &mut Setup<'_>) -> Result<(), Fault> {
    if setup.directives("rewrite").next().is_some_and(|first| std::ptr::eq(first, directive)) {
        let rules = setup.directives("rewrite").map(Rule::parse).collect::<Result<_, _>>()?;
        setup.add(Rewrite(rules));
    }
    Ok(())
}

impl Rule {
    fn parse(line: &Directive) -> Result<Self, Fault> {
        let mut words = line.arguments();
        words.extend(line.block.iter().flat_map(Directive::words));
        let (continues, words) = match &words[..] {
            ["continue", rest @ ..] => (true, rest),
            ["stop", rest @ ..] | rest => (false, rest),
        };
        let change = match words {
            ["type", from, to] => Change::Type(line.value(from)?, line.value(to)?),
            ["class", from, to] => Change::Class(line.value(from)?, line.value(to)?),
            [field, rest @ ..] => match (*field, Pattern::parse(line, rest)?) {
                ("name", (pattern, [to, answers @ ..])) => name_change(line, pattern, to, answers)?,
                ("ttl", (pattern, [range])) => Change::Ttl(pattern, ttl_range(line, range)?),
                ("rcode", (pattern, [from, to])) => {
                    Change::Rcode(pattern, line.value(from)?, line.value(to)?)
                }
                _ => return Err(line.expected(FORMS)),
            },
            [] => return Err(line.expected(FORMS)),
        };
        Ok(Self { change, continues })
    }
}

fn name_change(
    line: &Directive,
    pattern: Pattern,
    to: &str,
    mut words: &[&str],
) -> Result<Change, Fault> {
    let mut answers = Vec::new();
    if matches!(pattern, Pattern::Exact(_)) {
        line.value::<Name>(to)?;
        answers.push(Answer::Auto);
    }
    while !words.is_empty() {
        let replacement =
            |from, to: &str| Ok(Replacement(Pattern::Regex(line.regex(from)?), to.to_owned()));
        let (answer, rest) = match words.strip_prefix(&["answer"]).unwrap_or(words) {
            ["auto", rest @ ..] => (Answer::Auto, rest),
            ["name", from, to, rest @ ..] => (Answer::Owner(replacement(from, to)?), rest),
            ["value", from, to, rest @ ..] => (Answer::Target(replacement(from, to)?), rest),
            _ => return Err(line.expected(FORMS)),
        };
        answers.push(answer);
        words = rest;
    }
    Ok(Change::Name(Replacement(pattern, to.to_owned()), answers))
}

fn ttl_range(line: &Directive, word: &str) -> Result<RangeInclusive<u32>, Fault> {
    let (least, most) = word.split_once('-').unwrap_or((word, word));
    let bound = |word: &str, open| if word.is_empty() { Ok(open) } else { line.value(word) };
    let range = bound(least, 0)?..=bound(most, u32::MAX)?;
    if range.is_empty() { Err(line.expected("the least TTL first")) } else { Ok(range) }
}

impl Pattern {
    /// The pattern at the start of `words`, and the rest.
    fn parse<'a>(line: &Directive, words: &'a [&'a str]) -> Result<(Self, &'a [&'a str]), Fault> {
        let absolute = |text: &str| format!("{}.", text.trim_end_matches('.').to_ascii_lowercase());
        Ok(match words {
            ["prefix", text, rest @ ..] => (Self::Prefix(text.to_ascii_lowercase()), rest),
            ["suffix", text, rest @ ..] => (Self::Suffix(absolute(text)), rest),
            ["substring", text, rest @ ..] => (Self::Substring(text.to_ascii_lowercase()), rest),
            ["regex", text, rest @ ..] => (Self::Regex(line.regex(text)?), rest),
            ["exact", text, rest @ ..] | [text, rest @ ..] => (Self::Exact(absolute(text)), rest),
            [] => return Err(line.expected(FORMS)),
        })
    }

    /// `None` if the name does not match. A regular expression replaces the whole name.
    fn replace(&self, name: &Name, to: &str) -> Option<String> {
        let name = name.as_str();
        match self {
            Self::Exact(text) => (name == text).then(|| to.to_owned()),
            Self::Prefix(text) => name.strip_prefix(text).map(|rest| format!("{to}{rest}")),
            Self::Suffix(text) => name.strip_suffix(text).map(|rest| format!("{rest}{to}")),
            Self::Substring(text) => name.contains(text).then(|| name.replace(text, to)),
            Self::Regex(regex) => regex.captures(name).map(|groups| {
                groups.iter().enumerate().fold(to.to_owned(), |to, (number, group)| {
                    to.replace(&format!("{{{number}}}"), group.map_or("", |group| group.as_str()))
                })
            }),
        }
    }
}

impl Replacement {
    fn of(&self, name: &Name) -> Result<Option<Name>, Failure> {
        let replaced = self.0.replace(&name.to_lowercase(), &self.1);
        replaced.map(|text| text.parse().map_err(Failure::Rewrite)).transpose()
    }

    fn apply(&self, name: Option<&mut Name>) {
        if let Some(name) = name
            && let Ok(Some(replaced)) = self.of(name)
        {
            *name = replaced;
        }
    }
}

impl Change {
    /// True if the rule matches.
    fn request(&self, query: &mut Query) -> Result<bool, Failure> {
        match self {
            Self::Name(replacement, _) => match replacement.of(&query.name)? {
                Some(name) => query.rename(name),
                None => return Ok(false),
            },
            Self::Type(from, to) if query.kind() == *from => query.question.kind = *to,
            Self::Class(from, to) if query.question.class == *from => query.question.class = *to,
            Self::Type(..) | Self::Class(..) => return Ok(false),
            Self::Ttl(pattern, _) | Self::Rcode(pattern, ..) => {
                return Ok(pattern.replace(&query.name, "").is_some());
            }
        }
        Ok(true)
    }

    fn response(&self, response: &mut Message, original: &Question, rewritten: &Name) {
        match self {
            Self::Name(_, answers) => {
                answers.iter().for_each(|answer| answer.apply(response, &original.name, rewritten));
            }
            Self::Ttl(_, range) => response.records_mut().for_each(|record| {
                record.ttl = record.ttl.clamp(*range.start(), *range.end());
            }),
            Self::Rcode(_, from, to) if response.rcode == *from => response.rcode = *to,
            Self::Rcode(..) | Self::Type(..) | Self::Class(..) => {}
        }
    }
}

impl Answer {
    fn apply(&self, response: &mut Message, original: &Name, rewritten: &Name) {
        let restore = |name: &mut Name| {
            if name.to_lowercase() == *rewritten {
                *name = original.clone();
            }
        };
        for record in response.records_mut() {
            match self {
                Self::Auto => {
                    restore(&mut record.name);
                    record.target_mut().into_iter().for_each(restore);
                }
                Self::Owner(replacement) => replacement.apply(Some(&mut record.name)),
                Self::Target(replacement) => replacement.apply(record.target_mut()),
            }
        }
    }
}

impl Rewrite {
    async fn answer(&self, mut query: Query, next: Next<'_>) -> Outcome {
        let mut matched = Vec::new();
        for rule in &self.0 {
            let original = query.question.clone();
            if rule.change.request(&mut query)? {
                matched.push((&rule.change, original, query.name.clone()));
                if !rule.continues {
                    break;
                }
            }
        }
        let mut response = next.serve(&query).await?;
        for (change, original, rewritten) in matched.iter().rev() {
            change.response(&mut response, original, rewritten);
        }
        Ok(response)
    }
}

impl Plugin for Rewrite {
    fn serve<'a>(&'a self, query: &'a Query, next: Next<'a>) -> Serving<'a> {
        Box::pin(self.answer(query.clone(), next))
    }
}
