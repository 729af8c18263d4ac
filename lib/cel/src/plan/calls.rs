//! Steps for operators and functions.

use super::{At, Branch, Planned, Planner, Step};
use crate::check::Reference;
use crate::cost::Charge;
use crate::escape::Member;
use crate::failure::Failure;
use crate::library::{Native, convert, pattern, regex_function};
use crate::syntax::tree::{Call, Expr, Id, Name};
use crate::value::Value;

impl Planner<'_> {
    pub(super) fn call(&mut self, id: Id, call: &Call) -> Planned {
        let ids: Vec<Id> = call.target.iter().chain(&call.args).copied().collect();
        if let Some(step) = self.accumulation(call)? {
            return Ok(self.add(step));
        }
        let args = self.all(&ids)?;
        let step = match (call.function.as_ref(), args.as_slice()) {
            ("_&&_", _) => Step::And(args),
            ("_||_", _) => Step::Or(args),
            ("_?_:_", [test, yes, no]) => {
                let branch = |at: &At| Branch { at: *at, attribute: self.is_attribute(*at) };
                Step::Condition { test: *test, yes: branch(yes), no: branch(no) }
            }
            ("_==_", [left, right]) => Step::Equals { sides: [*left, *right], negated: false },
            ("_!=_", [left, right]) => Step::Equals { sides: [*left, *right], negated: true },
            ("@not_strictly_false", [operand]) => Step::NotFalse(*operand),
            ("or", [left, right]) => Step::OrElse { sides: [*left, *right], value: false },
            ("orValue", [left, right]) => Step::OrElse { sides: [*left, *right], value: true },
            (function @ ("_[_]" | "_[?_]"), [operand, index]) => {
                let charge =
                    u64::from(!self.is_attribute(*index)) + u64::from(!self.is_attribute(*operand));
                let optional = function == "_[?_]";
                Step::Index { operand: *operand, index: *index, optional, charge }
            }
            ("_?._", [operand, field]) => {
                let field = self.constant(*field).and_then(Value::as_str).unwrap_or_default();
                let field = Member::new(field);
                let charge = if self.is_attribute(*operand) { 1 } else { 2 };
                Step::Select { operand: *operand, field, optional: true, charge }
            }
            (function, _) => self.function(id, function, args.clone())?,
        };
        Ok(self.add(step))
    }

    fn function(&mut self, id: Id, function: &str, args: Vec<At>) -> Planned<Step> {
        let Reference::Call(overloads) = self.checked.reference(id) else {
            return Err(Failure::NoOverload);
        };
        if let [only] = args.as_slice()
            && let Some(value) = self.constant(*only)
            && let Some(converted) = convert(function, value)
        {
            return converted.map(Step::Constant);
        }
        let name: Name = function.to_owned().into();
        let text = args.get(1).and_then(|at| self.constant(*at)).and_then(Value::as_str);
        if let (Some(call), Some(text)) = (regex_function(function), text) {
            let regex = pattern::compile(text).map_err(Failure::new)?;
            return Ok(Step::Matching { function: name, call, regex, args });
        }
        let mut natives: Vec<Native> = Vec::new();
        for overload in overloads {
            if !natives.iter().any(|native| std::ptr::fn_addr_eq(*native, overload.call)) {
                natives.push(overload.call);
            }
        }
        let in_constant = function == "@in" && self.constant(args[1]).is_some();
        let charge = if in_constant { Charge::Free } else { Charge::of(function) };
        Ok(Step::Call { function: name, natives, args, charge })
    }

    /// `@result + [item]` and the like, which change the result of a loop in place.
    fn accumulation(&mut self, call: &Call) -> Planned<Option<Step>> {
        let tree = &self.checked.tree;
        let Some(Expr::Ident(name)) = call.args.first().map(|id| tree.expr(*id)) else {
            return Ok(None);
        };
        if name != crate::syntax::macros::RESULT {
            return Ok(None);
        }
        let place = self.place(name)?;
        match (call.function.as_ref(), call.args.as_slice()) {
            ("_+_", [_, added]) => match tree.expr(*added) {
                Expr::List(elements) => {
                    let item = self.plan(elements[0].value)?;
                    let list = if self.constant(item).is_some() { 0 } else { crate::cost::LIST };
                    Ok(Some(Step::Append { place, item, charge: list + 2 }))
                }
                _ => Ok(None),
            },
            ("cel.@mapInsert", [_, rest @ ..]) => {
                Ok(Some(Step::Insert { place, args: self.all(rest)? }))
            }
            _ => Ok(None),
        }
    }
}
