//! Primary expressions: names, literals, lists, maps, objects, parentheses.

use std::borrow::Cow;

use super::{Parsed, Parser, Stop};
use crate::syntax::literal;
use crate::syntax::token::Kind;
use crate::syntax::tree::{Element, Entry, Expr, Field, Id, Literal};

const RESERVED: [&str; 17] = [
    "as",
    "break",
    "const",
    "continue",
    "else",
    "for",
    "function",
    "if",
    "import",
    "let",
    "loop",
    "package",
    "namespace",
    "return",
    "var",
    "void",
    "while",
];

impl Parser<'_> {
    pub(super) fn primary(&mut self) -> Parsed {
        let token = self.tokens[self.next];
        match token.kind {
            Kind::OpenParen => {
                self.take();
                let id = self.expression()?;
                self.expect(Kind::CloseParen)?;
                Ok(id)
            }
            Kind::OpenBracket => self.list(),
            Kind::OpenBrace => self.map(),
            Kind::Dot | Kind::Identifier => self.word(),
            _ => self.literal(),
        }
    }

    /// Elements up to the closing token, each perhaps after `?`; a comma may end them.
    fn elements<T>(
        &mut self,
        close: Kind,
        mut read: impl FnMut(&mut Self, bool) -> Parsed<T>,
    ) -> Parsed<Vec<T>> {
        let mut elements = Vec::new();
        // A comma alone is allowed too.
        while self.kind() != close && !(self.kind() == Kind::Comma && elements.is_empty()) {
            let optional = self.take_if(Kind::Question).is_some();
            elements.push(read(self, optional)?);
            if self.kind() != Kind::Comma || self.peek(1) == close {
                break;
            }
            self.take();
        }
        self.take_if(Kind::Comma);
        self.expect(close)?;
        Ok(elements)
    }

    fn list(&mut self) -> Parsed {
        let open = self.take();
        let elements = self.elements(Kind::CloseBracket, |parser, optional| {
            Ok(Element { value: parser.expression()?, optional })
        })?;
        let below: Vec<Id> = elements.iter().map(|element| element.value).collect();
        let id = self.tree.add(open.start, Expr::List(elements));
        Ok(self.cover(id, &below))
    }

    fn map(&mut self) -> Parsed {
        let open = self.take();
        let entries = self.elements(Kind::CloseBrace, |parser, optional| {
            let key = parser.expression()?;
            parser.expect(Kind::Colon)?;
            Ok(Entry { key, value: parser.expression()?, optional })
        })?;
        let below: Vec<Id> = entries.iter().flat_map(|entry| [entry.key, entry.value]).collect();
        let id = self.tree.add(open.start, Expr::Map(entries));
        Ok(self.cover(id, &below))
    }

    /// A variable, a call, or an object with the name of its type.
    fn word(&mut self) -> Parsed {
        let start = self.next;
        let dot = self.take_if(Kind::Dot);
        let name = self.expect(Kind::Identifier)?;
        let mut end = self.next;
        while self.tokens[end].kind == Kind::Dot && self.tokens[end + 1].kind == Kind::Identifier {
            end += 2;
        }
        if self.tokens[end].kind == Kind::OpenBrace {
            return self.object(start, end);
        }
        let text = self.text(name);
        let first = dot.unwrap_or(name).start;
        let full = if dot.is_some() { format!(".{text}") } else { text.to_owned() };
        if let Some(open) = self.take_if(Kind::OpenParen) {
            let args = self.arguments()?;
            if RESERVED.contains(&text) {
                return Ok(self.fault(first, format!("reserved identifier: {text}")));
            }
            let below = args.clone();
            let id = self.call_or_macro(open.start, &full, None, args);
            return Ok(self.cover(id, &below));
        }
        if RESERVED.contains(&text) {
            return Ok(self.fault(first, format!("reserved identifier: {text}")));
        }
        Ok(self.tree.add(name.start, Expr::Ident(Cow::Owned(full))))
    }

    /// `Name.of.type{field: value}`; the name is in the tokens from `start` to `end`.
    fn object(&mut self, start: usize, end: usize) -> Parsed {
        let tokens = &self.tokens[start..end];
        let name: String = tokens.iter().map(|token| self.text(*token)).collect();
        self.next = end;
        let open = self.take();
        let fields = self.elements(Kind::CloseBrace, |parser, optional| {
            let name = match parser.kind() {
                Kind::Identifier | Kind::Escaped => parser.take(),
                _ => return Err(Stop::Syntax),
            };
            let name = Cow::Owned(parser.text(name).trim_matches('`').to_owned());
            let colon = parser.expect(Kind::Colon)?;
            Ok(Field { at: colon.start, name, value: parser.expression()?, optional })
        })?;
        let below: Vec<Id> = fields.iter().map(|field| field.value).collect();
        let id = self.tree.add(open.start, Expr::Object { name: Cow::Owned(name), fields });
        Ok(self.cover(id, &below))
    }

    fn literal(&mut self) -> Parsed {
        let first = self.take();
        let negative = first.kind == Kind::Minus;
        let token = if negative { self.take() } else { first };
        let text = self.text(token);
        let value = match token.kind {
            Kind::Int => {
                literal::int(text, negative).map(Literal::Int).ok_or("invalid int literal")
            }
            Kind::Float => literal::double(text)
                .map(|number| Literal::Double(if negative { -number } else { number }))
                .ok_or("invalid double literal"),
            _ if negative => return Err(Stop::Syntax),
            Kind::Uint => literal::uint(text).map(Literal::Uint).ok_or("invalid uint literal"),
            Kind::String => literal::string(text).map(|text| Literal::String(text.into())),
            Kind::Bytes => literal::bytes(text).map(|bytes| Literal::Bytes(bytes.into())),
            Kind::True => Ok(Literal::Bool(true)),
            Kind::False => Ok(Literal::Bool(false)),
            Kind::Null => Ok(Literal::Null),
            _ => return Err(Stop::Syntax),
        };
        Ok(match value {
            Ok(literal) => self.tree.add(first.start, Expr::Literal(literal)),
            Err(message) => self.fault(first.start, message),
        })
    }
}
