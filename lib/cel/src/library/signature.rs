//! Reader of signatures: `string_char_at_int string.(int) string`.
//!
//! Types are CEL's, with `timestamp` and `duration` for those of protobuf; capital letters are type
//! parameters.

use super::{Known, Overload, special};
use crate::types::{Library, Type};

const MALFORMED: &str = "every signature is parsed by a test";

pub fn parse(text: &'static str) -> Overload {
    let (id, rest) = text.split_once(' ').expect(MALFORMED);
    let (receiver, rest) = match rest.split_once(".(") {
        Some((receiver, rest)) => (Some(receiver), rest),
        None => (None, rest.strip_prefix('(').expect(MALFORMED)),
    };
    let (args, result) = rest.rsplit_once(") ").expect(MALFORMED);
    let mut parser = Parser { parameters: Vec::new() };
    let mut types: Vec<Type> = receiver.iter().map(|text| parser.whole(text)).collect();
    types.extend(parser.list(args));
    let result = parser.whole(result);
    Overload {
        id,
        member: receiver.is_some(),
        args: types,
        result,
        parameters: parser.parameters.len() as u32,
        call: special,
        known_to: Known::All,
    }
}

struct Parser {
    /// Letters in the order in which they come.
    parameters: Vec<char>,
}

impl Parser {
    fn list(&mut self, text: &str) -> Vec<Type> {
        let mut types = Vec::new();
        let mut rest = text;
        while !rest.is_empty() {
            let (kind, after) = self.next(rest);
            types.push(kind);
            rest = after.strip_prefix(", ").unwrap_or(after);
        }
        types
    }

    fn whole(&mut self, text: &str) -> Type {
        let (kind, rest) = self.next(text);
        assert!(rest.is_empty(), "{MALFORMED}: {text}");
        kind
    }

    fn next<'a>(&mut self, text: &'a str) -> (Type, &'a str) {
        let end = text.find(|c: char| !c.is_ascii_alphanumeric()).unwrap_or(text.len());
        let (word, rest) = text.split_at(end);
        let Some(inner) = rest.strip_prefix('(') else { return (self.word(word), rest) };
        let (first, rest) = self.next(inner);
        if word == "map" {
            let (value, rest) = self.next(rest.strip_prefix(", ").expect(MALFORMED));
            return (Type::map(first, value), rest.strip_prefix(')').expect(MALFORMED));
        }
        let kind = match word {
            "list" => Type::list(first),
            "optional" => Type::optional(first),
            "type" => first.of_type(),
            _ => panic!("{MALFORMED}: {text}"),
        };
        (kind, rest.strip_prefix(')').expect(MALFORMED))
    }

    fn word(&mut self, word: &str) -> Type {
        match word {
            "dyn" => Type::Dyn,
            "bool" => Type::Bool,
            "int" => Type::Int,
            "uint" => Type::Uint,
            "double" => Type::Double,
            "string" => Type::String,
            "bytes" => Type::Bytes,
            "timestamp" => Type::Timestamp,
            "duration" => Type::Duration,
            word if word.len() == 1 => self.parameter(word.chars().next().expect(MALFORMED)),
            word => {
                let named = |library: &&Library| library.name().rsplit('.').next() == Some(word);
                Type::Library(*Library::ALL.iter().find(named).expect(MALFORMED))
            }
        }
    }

    fn parameter(&mut self, letter: char) -> Type {
        let known = self.parameters.iter().position(|known| *known == letter);
        let number = known.unwrap_or_else(|| {
            self.parameters.push(letter);
            self.parameters.len() - 1
        });
        Type::Parameter(number as u32)
    }
}
