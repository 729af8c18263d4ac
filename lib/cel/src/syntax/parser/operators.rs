//! Operators, from those that bind least: `?:`, `||`, `&&`, comparisons, sums, products, signs.

use std::borrow::Cow;

use super::{MAX_DEPTH, Parsed, Parser, Stop};
use crate::syntax::token::{Kind, Token};
use crate::syntax::tree::{Call, Expr, Id};

impl Parser<'_> {
    pub(super) fn ternary(&mut self) -> Parsed {
        let condition = self.logical(Kind::Or)?;
        let Some(question) = self.take_if(Kind::Question) else { return Ok(condition) };
        let yes = self.logical(Kind::Or)?;
        self.expect(Kind::Colon)?;
        let no = self.expression()?;
        let args = vec![condition, yes, no];
        let id = self.operator(question, "_?_:_", &args);
        self.raise(id, &args)
    }

    pub(super) fn operator(&mut self, token: Token, function: &'static str, args: &[Id]) -> Id {
        let function = Cow::Borrowed(function);
        self.tree.add(token.start, Expr::Call(Call { function, target: None, args: args.to_vec() }))
    }

    /// Terms with `||` or `&&` between them, in one call.
    fn logical(&mut self, operator: Kind) -> Parsed {
        let (function, below) = match operator {
            Kind::Or => ("_||_", Some(Kind::And)),
            _ => ("_&&_", None),
        };
        let term = |parser: &mut Self| match below {
            Some(below) => parser.logical(below),
            None => parser.relation(),
        };
        let mut terms = vec![term(self)?];
        let mut first = None;
        while let Some(token) = self.take_if(operator) {
            first = first.or(Some(token));
            terms.push(term(self)?);
        }
        let Some(token) = first else { return Ok(terms[0]) };
        let id = self.operator(token, function, &terms);
        Ok(self.cover(id, &terms))
    }

    /// Comparisons, from left to right.
    fn relation(&mut self) -> Parsed {
        self.nesting.relations += 1;
        let mut left = self.sum()?;
        while let Some(function) = relation(self.kind()) {
            let token = self.take();
            // The right side is a relation of its own in the grammar.
            self.nesting.relations += 1;
            let right = self.sum()?;
            self.nesting.relations -= 1;
            left = self.binary(token, function, left, right)?;
        }
        self.nesting.relations -= 1;
        Ok(left)
    }

    pub(super) fn binary(
        &mut self,
        token: Token,
        function: &'static str,
        left: Id,
        right: Id,
    ) -> Parsed {
        let args = [left, right];
        let id = self.operator(token, function, &args);
        self.raise(id, &args)
    }

    fn sum(&mut self) -> Parsed {
        self.nesting.sums += 1;
        if self.nesting.sums > MAX_DEPTH || self.nesting.relations > MAX_DEPTH {
            return Err(Stop::TooDeep);
        }
        let mut left = self.product()?;
        while let Some(function) = sum(self.kind()) {
            let token = self.take();
            self.nesting.sums += 1;
            let right = self.product()?;
            self.nesting.sums -= 1;
            left = self.binary(token, function, left, right)?;
        }
        self.nesting.sums -= 1;
        Ok(left)
    }

    fn product(&mut self) -> Parsed {
        let mut left = self.unary()?;
        while let Some(function) = product(self.kind()) {
            let token = self.take();
            self.nesting.sums += 1;
            let right = self.unary()?;
            self.nesting.sums -= 1;
            left = self.binary(token, function, left, right)?;
        }
        Ok(left)
    }

    fn unary(&mut self) -> Parsed {
        let first = self.tokens[self.next];
        let (operator, function) = match first.kind {
            Kind::Not => (Kind::Not, "!_"),
            // The sign of a number belongs to it.
            Kind::Minus if !matches!(self.peek(1), Kind::Int | Kind::Float) => (Kind::Minus, "-_"),
            _ => return self.member(),
        };
        let start = self.next;
        while self.take_if(operator).is_some() {}
        let count = self.next - start;
        let operand = self.member()?;
        if count.is_multiple_of(2) {
            return Ok(operand);
        }
        let id = self.operator(first, function, &[operand]);
        Ok(self.cover(id, &[operand]))
    }
}

fn relation(kind: Kind) -> Option<&'static str> {
    Some(match kind {
        Kind::Equals => "_==_",
        Kind::NotEquals => "_!=_",
        Kind::In => "@in",
        Kind::Less => "_<_",
        Kind::LessEquals => "_<=_",
        Kind::Greater => "_>_",
        Kind::GreaterEquals => "_>=_",
        _ => return None,
    })
}

fn sum(kind: Kind) -> Option<&'static str> {
    match kind {
        Kind::Plus => Some("_+_"),
        Kind::Minus => Some("_-_"),
        _ => None,
    }
}

fn product(kind: Kind) -> Option<&'static str> {
    match kind {
        Kind::Star => Some("_*_"),
        Kind::Slash => Some("_/_"),
        Kind::Percent => Some("_%_"),
        _ => None,
    }
}
