//! Macros: calls that stand for a larger tree.
//!
//! The trees are those of cel-go, node for node, because estimated costs and the places of errors
//! follow from them. What a macro adds has the place of its parenthesis.

use std::borrow::Cow;

use super::tree::{Call, Element, Expr, Fold, Id, Literal, Name, Tree};

/// Accumulator of a loop; no expression can name it.
pub const RESULT: &str = "@result";

/// Other name of the accumulator, which expressions may not take either.
const OLD_RESULT: &str = "__result__";

/// Nodes of a tree up to which macros may copy their target. Chains of `optMap` double it each time.
const MAX_NODES: usize = 200_000;

/// The enabled macros beyond the standard ones.
#[derive(Clone, Copy, Debug, Default)]
pub struct Macros {
    /// `cel.bind(name, value, expression)`
    pub bind: bool,
}

/// An error at a node.
pub struct Fault {
    pub at: Id,
    pub message: String,
}

type Expanded = Result<Id, Fault>;

/// The tree of a call that is a macro; `None` for a call of a function.
pub fn expand(
    macros: Macros,
    tree: &mut Tree,
    at: u32,
    function: &str,
    target: Option<Id>,
    args: &[Id],
) -> Option<Expanded> {
    let mut build = Build { tree, at };
    let Some(target) = target else {
        return match (function, args) {
            ("has", [arg]) => Some(build.has(*arg)),
            _ => None,
        };
    };
    Some(match (function, args) {
        ("all", [x, test]) => build.quantifier(Quantifier::All, target, [*x, *x], *test),
        ("all", [k, v, test]) => build.quantifier(Quantifier::All, target, [*k, *v], *test),
        ("exists", [x, test]) => build.quantifier(Quantifier::Exists, target, [*x, *x], *test),
        ("exists", [k, v, test]) => build.quantifier(Quantifier::Exists, target, [*k, *v], *test),
        ("exists_one" | "existsOne", [x, test]) => {
            build.quantifier(Quantifier::One, target, [*x, *x], *test)
        }
        ("exists_one" | "existsOne", [k, v, test]) => {
            build.quantifier(Quantifier::One, target, [*k, *v], *test)
        }
        ("map", [x, value]) => build.map(target, *x, None, *value),
        ("map", [x, test, value]) => build.map(target, *x, Some(*test), *value),
        ("filter", [x, test]) => build.map(target, *x, Some(*test), *x),
        ("transformList", [k, v, rest @ ..]) if matches!(rest.len(), 1 | 2) => {
            build.transform(Transform::List, target, [*k, *v], rest)
        }
        ("transformMap", [k, v, rest @ ..]) if matches!(rest.len(), 1 | 2) => {
            build.transform(Transform::Map, target, [*k, *v], rest)
        }
        ("transformMapEntry", [k, v, rest @ ..]) if matches!(rest.len(), 1 | 2) => {
            build.transform(Transform::Entries, target, [*k, *v], rest)
        }
        ("optMap", [x, value]) => build.optional_map("optMap", target, *x, *value),
        ("optFlatMap", [x, value]) => build.optional_map("optFlatMap", target, *x, *value),
        ("sortBy", [x, key]) => build.sort_by(target, *x, *key),
        ("bind", [x, value, body])
            if macros.bind && build.tree.qualified_name(target).as_deref() == Some("cel") =>
        {
            build.bind_macro(*x, *value, *body)
        }
        _ => return None,
    })
}

#[derive(Clone, Copy)]
enum Quantifier {
    All,
    Exists,
    One,
}

#[derive(Clone, Copy)]
enum Transform {
    List,
    Map,
    Entries,
}

struct Build<'a> {
    tree: &'a mut Tree,
    at: u32,
}

impl Build<'_> {
    fn add(&mut self, expr: Expr) -> Id {
        self.tree.add(self.at, expr)
    }

    fn literal(&mut self, literal: Literal) -> Id {
        self.add(Expr::Literal(literal))
    }

    fn ident(&mut self, name: impl Into<Name>) -> Id {
        self.add(Expr::Ident(name.into()))
    }

    fn result(&mut self) -> Id {
        self.ident(RESULT)
    }

    fn call(&mut self, function: &'static str, args: Vec<Id>) -> Id {
        self.add(Expr::Call(Call { function: Cow::Borrowed(function), target: None, args }))
    }

    fn member(&mut self, function: &'static str, target: Id, args: Vec<Id>) -> Id {
        let function = Cow::Borrowed(function);
        self.add(Expr::Call(Call { function, target: Some(target), args }))
    }

    fn list(&mut self, values: &[Id]) -> Id {
        let element = |value: &Id| Element { value: *value, optional: false };
        self.add(Expr::List(values.iter().map(element).collect()))
    }

    fn fault(&self, at: Id, message: impl Into<String>) -> Fault {
        Fault { at, message: message.into() }
    }

    fn has(&mut self, arg: Id) -> Expanded {
        let Expr::Select { operand, field } = self.tree.expr(arg).clone() else {
            return Err(self.fault(arg, "invalid argument to has() macro"));
        };
        Ok(self.add(Expr::Has { operand, field }))
    }

    fn variable(&self, id: Id, otherwise: &str) -> Result<Name, Fault> {
        match self.tree.expr(id) {
            Expr::Ident(name) if name == RESULT || name == OLD_RESULT => {
                Err(self.fault(id, "iteration variable overwrites accumulator variable"))
            }
            Expr::Ident(name) => Ok(name.clone()),
            _ => Err(self.fault(id, otherwise)),
        }
    }

    /// The variables of a loop: one if both are the same node.
    fn variables(&self, [first, second]: [Id; 2]) -> Result<(Name, Option<Name>), Fault> {
        const FAULT: &str = "argument must be a simple name";
        let variable = self.variable(first, FAULT)?;
        if first == second {
            return Ok((variable, None));
        }
        let value = self.variable(second, FAULT)?;
        if variable == value {
            return Err(self.fault(second, format!("duplicate variable name: {variable}")));
        }
        Ok((variable, Some(value)))
    }

    fn quantifier(&mut self, kind: Quantifier, range: Id, names: [Id; 2], test: Id) -> Expanded {
        let (variable, value) = self.variables(names)?;
        let accumulator = self.result();
        let (init, condition, step, result) = match kind {
            Quantifier::All => {
                let init = self.literal(Literal::Bool(true));
                let condition = self.call("@not_strictly_false", vec![accumulator]);
                let left = self.result();
                (init, condition, self.call("_&&_", vec![left, test]), self.result())
            }
            Quantifier::Exists => {
                let init = self.literal(Literal::Bool(false));
                let not = self.call("!_", vec![accumulator]);
                let condition = self.call("@not_strictly_false", vec![not]);
                let left = self.result();
                (init, condition, self.call("_||_", vec![left, test]), self.result())
            }
            Quantifier::One => {
                let init = self.literal(Literal::Int(0));
                let condition = self.literal(Literal::Bool(true));
                let one = self.literal(Literal::Int(1));
                let more = self.call("_+_", vec![accumulator, one]);
                let same = self.result();
                let step = self.call("_?_:_", vec![test, more, same]);
                let (count, one) = (self.result(), self.literal(Literal::Int(1)));
                (init, condition, step, self.call("_==_", vec![count, one]))
            }
        };
        let accumulator = RESULT.into();
        Ok(self.fold(Fold { range, variable, value, accumulator, init, condition, step, result }))
    }

    fn fold(&mut self, fold: Fold) -> Id {
        self.add(Expr::Fold(Box::new(fold)))
    }

    /// A loop that adds something to its result for each element that passes the test.
    fn collect(
        &mut self,
        range: Id,
        (variable, value): (Name, Option<Name>),
        test: Option<Id>,
        init: Id,
        add: impl FnOnce(&mut Self) -> Id,
    ) -> Id {
        let condition = self.literal(Literal::Bool(true));
        let mut step = add(self);
        if let Some(test) = test {
            let same = self.result();
            step = self.call("_?_:_", vec![test, step, same]);
        }
        let (accumulator, result) = (RESULT.into(), self.result());
        self.fold(Fold { range, variable, value, accumulator, init, condition, step, result })
    }

    fn append(&mut self, value: Id) -> Id {
        let (list, added) = (self.result(), self.list(&[value]));
        self.call("_+_", vec![list, added])
    }

    fn map(&mut self, range: Id, x: Id, test: Option<Id>, value: Id) -> Expanded {
        let variable = self.variable(x, "argument is not an identifier")?;
        let init = self.list(&[]);
        Ok(self.collect(range, (variable, None), test, init, |build| build.append(value)))
    }

    fn transform(&mut self, kind: Transform, range: Id, names: [Id; 2], rest: &[Id]) -> Expanded {
        let variables = self.variables(names)?;
        let (test, value) = match rest {
            [test, value] => (Some(*test), *value),
            rest => (None, rest[0]),
        };
        let init = match kind {
            Transform::List => self.list(&[]),
            Transform::Map | Transform::Entries => self.add(Expr::Map(Vec::new())),
        };
        let key = variables.0.clone();
        Ok(self.collect(range, variables, test, init, |build| match kind {
            Transform::List => build.append(value),
            Transform::Map => {
                let (map, key) = (build.result(), build.ident(key));
                build.call("cel.@mapInsert", vec![map, key, value])
            }
            Transform::Entries => {
                let map = build.result();
                build.call("cel.@mapInsert", vec![map, value])
            }
        }))
    }

    /// Names the value of `init` in `body`.
    fn bind(&mut self, name: Name, init: Id, body: Id) -> Id {
        let range = self.list(&[]);
        let condition = self.literal(Literal::Bool(false));
        let step = self.ident(name.clone());
        let (variable, value) = ("#unused".into(), None);
        let (accumulator, result) = (name, body);
        self.fold(Fold { range, variable, value, accumulator, init, condition, step, result })
    }

    fn bind_macro(&mut self, x: Id, value: Id, body: Id) -> Expanded {
        let Expr::Ident(name) = self.tree.expr(x).clone() else {
            return Err(self.fault(x, "cel.bind() variable names must be simple identifiers"));
        };
        Ok(self.bind(name, value, body))
    }

    fn optional_map(&mut self, function: &'static str, target: Id, x: Id, value: Id) -> Expanded {
        let Expr::Ident(name) = self.tree.expr(x).clone() else {
            let message = format!("{function}() variable name must be a simple identifier");
            return Err(self.fault(x, message));
        };
        if self.tree.len() > MAX_NODES {
            return Err(self.fault(target, format!("too many nested calls of {function}()")));
        }
        let present = self.member("hasValue", target, Vec::new());
        let copy = self.tree.copy(target);
        let init = self.member("value", copy, Vec::new());
        let mut mapped = self.bind(name, init, value);
        if function == "optMap" {
            mapped = self.call("optional.of", vec![mapped]);
        }
        let none = self.call("optional.none", Vec::new());
        Ok(self.call("_?_:_", vec![present, mapped, none]))
    }

    fn sort_by(&mut self, target: Id, x: Id, key: Id) -> Expanded {
        const INPUT: &str = "@__sortBy_input__";
        if !matches!(
            self.tree.expr(target),
            Expr::List(_) | Expr::Select { .. } | Expr::Ident(_) | Expr::Fold(_) | Expr::Call(_)
        ) {
            let message = "sortBy can only be applied to a list, identifier, comprehension, call or \
                           select expression";
            return Err(self.fault(target, message));
        }
        let range = self.ident(INPUT);
        let keys = self.map(range, x, None, key)?;
        let input = self.ident(INPUT);
        let sorted = self.member("@sortByAssociatedKeys", input, vec![keys]);
        Ok(self.bind(INPUT.into(), target, sorted))
    }
}
