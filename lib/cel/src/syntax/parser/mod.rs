//! Parser: from tokens to a tree, by recursive descent.
//!
//! It stops at the first thing that the grammar refuses; `recovery` then finds and words all errors.
//! Input that the grammar allows and the language does not (reserved words, numbers out of range, macros
//! with wrong arguments) is collected here.

mod operators;
mod primary;

use std::borrow::Cow;

use super::lexer;
use super::macros::{self, Macros};
use super::recovery;
use super::token::{Kind, Token};
use super::tree::{Call, Expr, Id, Literal, Tree};

/// Greatest length of an expression in characters.
pub const MAX_LENGTH: usize = 100_000;

/// Greatest nesting: of parentheses, brackets and arguments, and of operators in each other.
pub const MAX_DEPTH: u16 = 250;

/// An error with the byte offset that it is about; `None` if it is about the whole text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    pub at: Option<u32>,
    pub message: String,
}

/// The reason to stop parsing.
enum Stop {
    /// The grammar refuses a token.
    Syntax,
    TooDeep,
}

type Parsed<T = Id> = Result<T, Stop>;

pub fn parse(source: &str, macros: Macros) -> Result<Tree, Vec<Fault>> {
    let length = source.chars().count();
    if length > MAX_LENGTH {
        let message =
            format!("expression code point size exceeds limit: size: {length}, limit {MAX_LENGTH}");
        return Err(vec![Fault { at: None, message }]);
    }
    let (tokens, unknown) = lexer::tokens(source);
    let mut parser = Parser {
        source,
        tokens: &tokens,
        next: 0,
        macros,
        tree: Tree::default(),
        heights: Vec::new(),
        nesting: Nesting::default(),
        faults: Vec::new(),
    };
    let root = match parser.start() {
        Ok(root) if unknown.is_empty() => root,
        Err(Stop::TooDeep) => return Err(vec![recovery::too_deep()]),
        Ok(_) | Err(Stop::Syntax) => return Err(recovery::faults(source, &tokens, &unknown)),
    };
    parser.tree.root = root;
    if parser.height(root) > MAX_DEPTH {
        let message = "max recursion depth exceeded".to_owned();
        return Err(vec![Fault { at: None, message }]);
    }
    if parser.faults.is_empty() { Ok(parser.tree) } else { Err(parser.faults) }
}

/// Rules of the grammar that are being read; the limit holds for each.
#[derive(Clone, Copy, Default)]
struct Nesting {
    expressions: u16,
    relations: u16,
    sums: u16,
}

struct Parser<'a> {
    source: &'a str,
    tokens: &'a [Token],
    next: usize,
    macros: Macros,
    tree: Tree,
    /// For each node, the greatest number of operators, fields and calls down from it.
    heights: Vec<u16>,
    nesting: Nesting,
    faults: Vec<Fault>,
}

impl<'a> Parser<'a> {
    fn kind(&self) -> Kind {
        self.peek(0)
    }

    fn peek(&self, ahead: usize) -> Kind {
        self.tokens.get(self.next + ahead).map_or(Kind::End, |token| token.kind)
    }

    fn take(&mut self) -> Token {
        let token = self.tokens[self.next];
        self.next += usize::from(token.kind != Kind::End);
        token
    }

    fn take_if(&mut self, kind: Kind) -> Option<Token> {
        (self.kind() == kind).then(|| self.take())
    }

    fn expect(&mut self, kind: Kind) -> Parsed<Token> {
        self.take_if(kind).ok_or(Stop::Syntax)
    }

    fn text(&self, token: Token) -> &'a str {
        token.text(self.source)
    }

    fn fault(&mut self, at: u32, message: impl Into<String>) -> Id {
        self.faults.push(Fault { at: Some(at), message: message.into() });
        self.tree.add(at, Expr::Invalid)
    }

    fn height(&self, id: Id) -> u16 {
        self.heights.get(id as usize).copied().unwrap_or(0)
    }

    /// Notes that a node counts as one more level than the highest of these below it.
    fn raise(&mut self, id: Id, below: &[Id]) -> Parsed {
        let height = below.iter().map(|id| self.height(*id)).max().unwrap_or(0) + 1;
        self.set_height(id, height.min(MAX_DEPTH + 1));
        Ok(id)
    }

    fn set_height(&mut self, id: Id, height: u16) {
        self.heights.resize(self.tree.len().max(id as usize + 1), 0);
        self.heights[id as usize] = height;
    }

    /// A node that is as high as the highest below it.
    fn cover(&mut self, id: Id, below: &[Id]) -> Id {
        let height = below.iter().map(|id| self.height(*id)).max().unwrap_or(0);
        self.set_height(id, height);
        id
    }

    fn start(&mut self) -> Parsed {
        let root = self.expression()?;
        self.expect(Kind::End)?;
        Ok(root)
    }

    fn expression(&mut self) -> Parsed {
        let outside = self.nesting;
        self.nesting.expressions += 1;
        if self.nesting.expressions > MAX_DEPTH {
            return Err(Stop::TooDeep);
        }
        let id = self.ternary();
        self.nesting = outside;
        id
    }

    fn member(&mut self) -> Parsed {
        let mut target = self.primary()?;
        loop {
            target = match self.kind() {
                Kind::Dot => self.dot(target)?,
                Kind::OpenBracket => self.index(target)?,
                _ => return Ok(target),
            };
        }
    }

    fn dot(&mut self, target: Id) -> Parsed {
        let dot = self.take();
        let optional = self.take_if(Kind::Question).is_some();
        let name = match self.kind() {
            Kind::Identifier => self.text(self.tokens[self.next]),
            Kind::Escaped => self.text(self.tokens[self.next]).trim_matches('`'),
            _ => return Err(Stop::Syntax),
        };
        let plain = self.take().kind == Kind::Identifier;
        if plain && !optional && self.kind() == Kind::OpenParen {
            let open = self.take();
            let args = self.arguments()?;
            let below: Vec<Id> = args.iter().copied().chain([target]).collect();
            let id = self.call_or_macro(open.start, name, Some(target), args);
            return self.raise(id, &below);
        }
        let id = if optional {
            let literal = Expr::Literal(Literal::String(name.into()));
            let field = self.tree.add(dot.start + 2, literal);
            self.operator(dot, "_?._", &[target, field])
        } else {
            let field = Cow::Owned(name.to_owned());
            self.tree.add(dot.start, Expr::Select { operand: target, field })
        };
        self.raise(id, &[target])
    }

    fn index(&mut self, target: Id) -> Parsed {
        let open = self.take();
        let function = if self.take_if(Kind::Question).is_some() { "_[?_]" } else { "_[_]" };
        let index = self.expression()?;
        self.expect(Kind::CloseBracket)?;
        self.binary(open, function, target, index)
    }

    /// Arguments up to the closing parenthesis.
    fn arguments(&mut self) -> Parsed<Vec<Id>> {
        let mut args = Vec::new();
        if self.take_if(Kind::CloseParen).is_some() {
            return Ok(args);
        }
        loop {
            args.push(self.expression()?);
            if self.take_if(Kind::Comma).is_none() {
                self.expect(Kind::CloseParen)?;
                return Ok(args);
            }
        }
    }

    fn call_or_macro(&mut self, at: u32, name: &str, target: Option<Id>, args: Vec<Id>) -> Id {
        match macros::expand(self.macros, &mut self.tree, at, name, target, &args) {
            Some(Ok(id)) => id,
            Some(Err(fault)) => {
                let at = self.tree.node(fault.at).at;
                self.fault(at, fault.message)
            }
            None => {
                let function = Cow::Owned(name.to_owned());
                self.tree.add(at, Expr::Call(Call { function, target, args }))
            }
        }
    }
}
