//! Checks of literals: durations, times and patterns that cannot be read, and lists and maps of mixed
//! types.

use super::{Checked, format};
use crate::library::{convert, pattern};
use crate::syntax::parser::Fault;
use crate::syntax::tree::{Element, Entry, Expr, Id, Literal};
use crate::types::Type;
use crate::value::Value;

pub fn faults(checked: &Checked) -> Vec<Fault> {
    let mut check = Check { checked, faults: Vec::new() };
    check.visit(checked.tree.root, false);
    check.faults
}

pub struct Check<'a> {
    pub checked: &'a Checked,
    pub faults: Vec<Fault>,
}

impl Check<'_> {
    pub fn fault(&mut self, id: Id, message: String) {
        self.faults.push(Fault { at: Some(self.checked.tree.node(id).at), message });
    }

    /// `formatted`: within the arguments of `format`, which may be of any types.
    fn visit(&mut self, id: Id, formatted: bool) {
        let expr = self.checked.tree.expr(id);
        let mut inner = formatted;
        match expr {
            Expr::Call(call) => {
                if let Some(first) = call.args.first() {
                    self.argument(&call.function, *first);
                }
                inner |= call.function == "format";
                if let (Some(target), [args], "format") =
                    (call.target, call.args.as_slice(), call.function.as_ref())
                {
                    format::check(self, id, target, *args);
                }
            }
            Expr::List(elements) if !formatted => self.list(elements),
            Expr::Map(entries) if !formatted => self.map(entries),
            _ => {}
        }
        for child in expr.children() {
            self.visit(child, inner);
        }
    }

    fn argument(&mut self, function: &str, id: Id) {
        let Expr::Literal(literal) = self.checked.tree.expr(id) else { return };
        let readable = match (function, literal) {
            ("duration" | "timestamp", Literal::String(text)) => {
                convert(function, &Value::string(&**text)).is_some_and(|value| value.is_ok())
            }
            ("timestamp", Literal::Int(seconds)) => {
                convert(function, &Value::Int(*seconds)).is_some_and(|value| value.is_ok())
            }
            ("matches", Literal::String(text)) => pattern::compile(text).is_ok(),
            _ => return,
        };
        if !readable {
            self.fault(id, format!("invalid {function} argument"));
        }
    }

    /// The type of a value, inside of an optional after `?`.
    fn kind(&self, id: Id, optional: bool) -> Type {
        match self.checked.kind(id) {
            Type::Optional(inner) if optional => inner.as_ref().clone(),
            kind => kind.clone(),
        }
    }

    fn same(&mut self, id: Id, first: &Type, kind: &Type) -> bool {
        if first != kind {
            let (first, kind) = (first.checked(), kind.checked());
            self.fault(id, format!("expected type '{first}' but found '{kind}'"));
        }
        first == kind
    }

    fn list(&mut self, elements: &[Element]) {
        let Some((first, rest)) = elements.split_first() else { return };
        let first = self.kind(first.value, first.optional);
        for element in rest {
            let kind = self.kind(element.value, element.optional);
            if !self.same(element.value, &first, &kind) {
                return;
            }
        }
    }

    fn map(&mut self, entries: &[Entry]) {
        let Some((first, rest)) = entries.split_first() else { return };
        let (key, value) = (self.kind(first.key, false), self.kind(first.value, first.optional));
        for entry in rest {
            let kind = self.kind(entry.key, false);
            self.same(entry.key, &key, &kind);
            let kind = self.kind(entry.value, entry.optional);
            self.same(entry.value, &value, &kind);
        }
    }
}
