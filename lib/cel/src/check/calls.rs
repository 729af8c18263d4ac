//! Calls: which overloads of a function take the arguments, and what they give.

use std::borrow::Cow;

use super::unify::shifted;
use super::{Checker, Reference};
use crate::library::{self, Overload};
use crate::syntax::tree::{Call, Expr, Id, Literal};
use crate::types::Type;

impl Checker<'_> {
    pub(super) fn call(&mut self, id: Id, call: Call) {
        if call.function == "_?._" {
            return self.optional_select(id, &call);
        }
        for arg in &call.args {
            self.check(*arg);
        }
        let function = call.function.strip_prefix('.').unwrap_or(&call.function).to_owned();
        let Some(target) = call.target else {
            return self.call_or_fault(id, &function, None, &call.args);
        };
        // `sets.contains(a, b)` is a function with a dot in its name.
        if let Some(prefix) = self.tree.qualified_name(target) {
            let name = format!("{prefix}.{function}");
            if let Some((name, _)) = self.overloads(&name) {
                let args = call.args.clone();
                let plain = Call { function: Cow::Borrowed(name), target: None, args };
                self.tree.replace(id, Expr::Call(plain));
                return self.call_or_fault(id, name, None, &call.args);
            }
        }
        self.check(target);
        self.call_or_fault(id, &function, Some(target), &call.args);
    }

    fn optional_select(&mut self, id: Id, call: &Call) {
        let [operand, field] = call.args[..] else { unreachable!("the parser gives it two") };
        let Expr::Literal(Literal::String(name)) = self.tree.expr(field).clone() else {
            unreachable!("the parser gives it a name")
        };
        self.types[field as usize] = Type::String;
        let kind = match self.field(id, operand, &name) {
            kind @ Type::Optional(_) => kind,
            kind => Type::optional(kind),
        };
        let overloads = self.overloads("_?._").map(|(_, overloads)| overloads);
        let kind = self.bindings.resolve(&kind);
        self.set(id, kind, Reference::Call(overloads.unwrap_or_default()));
    }

    fn overloads(&self, name: &str) -> Option<(&'static str, Vec<&'static Overload>)> {
        let (name, overloads) = library::overloads(name)?;
        let known: Vec<_> =
            overloads.iter().filter(|overload| self.environment.knows(overload.known_to)).collect();
        (!known.is_empty()).then_some((name, known))
    }

    fn call_or_fault(&mut self, id: Id, function: &str, target: Option<Id>, args: &[Id]) {
        let (kind, reference) = match self.overloads(function) {
            None => (self.undeclared(id, function), Reference::None),
            Some((name, overloads)) => match self.matching(id, name, overloads, target, args) {
                Some((kind, overloads)) => (kind, Reference::Call(overloads)),
                None => (Type::Error, Reference::None),
            },
        };
        self.set(id, kind, reference);
    }

    fn matching(
        &mut self,
        id: Id,
        function: &'static str,
        overloads: Vec<&'static Overload>,
        target: Option<Id>,
        args: &[Id],
    ) -> Option<(Type, Vec<&'static Overload>)> {
        if matches!(function, "_&&_" | "_||_") {
            return self.all_bool(args).then_some((Type::Bool, overloads));
        }
        let types: Vec<Type> = target.iter().chain(args).map(|arg| self.kind(*arg)).collect();
        let mut matching = Vec::new();
        let mut result: Option<Type> = None;
        for overload in overloads {
            if overload.member != target.is_some() || overload.args.len() != types.len() {
                continue;
            }
            let first = self.bindings.fresh(overload.parameters);
            let wanted: Vec<Type> = overload.args.iter().map(|arg| shifted(arg, first)).collect();
            if !self.bindings.fit(&types.iter().zip(&wanted).collect::<Vec<_>>()) {
                continue;
            }
            matching.push(overload);
            let kind = self.bindings.resolve(&shifted(&overload.result, first));
            result = Some(match result {
                Some(before) if before != Type::Dyn && before != kind => Type::Dyn,
                Some(before) => before,
                None => kind,
            });
        }
        if result.is_none() {
            self.no_overload(id, function, target.is_some(), &types);
        }
        Some((result?, matching))
    }

    fn all_bool(&mut self, args: &[Id]) -> bool {
        let mut all = true;
        for arg in args {
            let kind = self.kind(*arg);
            if !self.fits(&kind, &Type::Bool) {
                self.mismatch(*arg, &Type::Bool, &kind);
                all = false;
            }
        }
        all
    }

    fn no_overload(&mut self, id: Id, function: &str, member: bool, types: &[Type]) {
        let shown: Vec<String> =
            types.iter().map(|kind| self.bindings.settle(kind).checked().to_string()).collect();
        let (target, args) = shown.split_at(usize::from(member));
        let dot = if member { "." } else { "" };
        let signature = format!("{}{dot}({})", target.concat(), args.join(", "));
        self.fault_at(
            id,
            format!("found no matching overload for '{function}' applied to '{signature}'"),
        );
    }
}
