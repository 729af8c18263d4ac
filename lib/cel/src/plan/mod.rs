//! Plan of an evaluation: a checked tree with variables at fixed places, functions found, patterns
//! read and constant parts computed.
//!
//! Costs follow upstream's interpreter: a field is one, and so is a variable, but not
//! where it is the result of a condition.

mod calls;

use std::sync::Arc;

use regex::Regex;

use crate::check::{Checked, Reference};
use crate::cost::Charge;
use crate::escape::Member;
use crate::failure::Failure;
use crate::library::{Native, WithRegex};
use crate::syntax::tree::{Expr, Fold, Id, Literal, Name};
use crate::value::{Entries, Key, Map, Value};

pub type At = usize;

#[derive(Debug)]
pub enum Step {
    Constant(Value<'static>),
    /// A variable of the environment.
    Global(usize),
    /// A variable of a macro.
    Local(usize),
    Select {
        operand: At,
        field: Member,
        optional: bool,
        charge: u64,
    },
    Has {
        operand: At,
        field: Member,
    },
    Index {
        operand: At,
        index: At,
        optional: bool,
        charge: u64,
    },
    And(Vec<At>),
    Or(Vec<At>),
    Condition {
        test: At,
        yes: Branch,
        no: Branch,
    },
    Equals {
        sides: [At; 2],
        negated: bool,
    },
    /// False only if the operand is; an error is not.
    NotFalse(At),
    /// The optional itself, or what it holds if `value`, else the other side.
    OrElse {
        sides: [At; 2],
        value: bool,
    },
    Call {
        function: Name,
        natives: Vec<Native>,
        args: Vec<At>,
        charge: Charge,
    },
    Matching {
        function: Name,
        call: WithRegex,
        regex: Regex,
        args: Vec<At>,
    },
    List(Vec<(At, bool)>),
    Map(Vec<(At, At, bool)>),
    Object {
        name: Arc<str>,
        fields: Vec<(Box<str>, At, bool)>,
    },
    Fold(Box<Loop>),
    /// A name for a value.
    Bind {
        place: usize,
        value: At,
        body: At,
    },
    /// Adds an item to the list in a place.
    Append {
        place: usize,
        item: At,
        charge: u64,
    },
    /// Adds entries to the map in a place.
    Insert {
        place: usize,
        args: Vec<At>,
    },
}

/// A result of a condition; a variable or field costs one less there.
#[derive(Clone, Copy, Debug)]
pub struct Branch {
    pub at: At,
    pub attribute: bool,
}

#[derive(Debug)]
pub struct Loop {
    pub range: At,
    pub init: At,
    pub condition: At,
    pub step: At,
    pub result: At,
    /// Places of the accumulator and the variables.
    pub accumulator: usize,
    pub variable: usize,
    pub value: Option<usize>,
}

#[derive(Debug)]
pub struct Plan {
    pub steps: Vec<Step>,
    pub root: At,
    /// Number of places for variables of macros.
    pub places: usize,
}

impl Plan {
    pub fn new(checked: &Checked) -> Result<Self, Failure> {
        let mut planner = Planner { checked, steps: Vec::new(), scope: Vec::new(), places: 0 };
        let root = planner.plan(checked.tree.root)?;
        Ok(Self { steps: planner.steps, root, places: planner.places })
    }
}

struct Planner<'a> {
    checked: &'a Checked,
    steps: Vec<Step>,
    /// Names of macros' variables; their position is their place.
    scope: Vec<Name>,
    places: usize,
}

type Planned<T = At> = Result<T, Failure>;

impl Planner<'_> {
    fn add(&mut self, step: Step) -> At {
        self.steps.push(step);
        self.steps.len() - 1
    }

    fn all(&mut self, ids: &[Id]) -> Planned<Vec<At>> {
        ids.iter().map(|id| self.plan(*id)).collect()
    }

    fn constant(&self, at: At) -> Option<&Value<'static>> {
        match &self.steps[at] {
            Step::Constant(value) => Some(value),
            _ => None,
        }
    }

    fn is_attribute(&self, at: At) -> bool {
        matches!(
            self.steps[at],
            Step::Global(_) | Step::Local(_) | Step::Select { .. } | Step::Index { .. }
        )
    }

    fn plan(&mut self, id: Id) -> Planned {
        let step = match self.checked.tree.expr(id) {
            Expr::Invalid => return Err(Failure::new("invalid expression")),
            Expr::Literal(literal) => Step::Constant(of_literal(literal)),
            Expr::Ident(name) => match self.checked.reference(id) {
                Reference::Global(index) => Step::Global(*index),
                Reference::Type(name) => Step::Constant(Value::Type(name.to_string().into())),
                _ => Step::Local(self.place(name)?),
            },
            Expr::Select { operand, field } => {
                let operand = self.plan(*operand)?;
                // A value that is no variable or field becomes one here, which counts.
                let charge = if self.is_attribute(operand) { 1 } else { 2 };
                Step::Select { operand, field: Member::new(field), optional: false, charge }
            }
            Expr::Has { operand, field } => {
                Step::Has { operand: self.plan(*operand)?, field: Member::new(field) }
            }
            Expr::Call(call) => return self.call(id, call),
            Expr::List(elements) => {
                let elements = elements
                    .iter()
                    .map(|element| Ok((self.plan(element.value)?, element.optional)))
                    .collect::<Planned<Vec<_>>>()?;
                self.list(elements)
            }
            Expr::Map(entries) => {
                let entries = entries
                    .iter()
                    .map(|entry| {
                        Ok((self.plan(entry.key)?, self.plan(entry.value)?, entry.optional))
                    })
                    .collect::<Planned<Vec<_>>>()?;
                self.map(entries)
            }
            Expr::Object { name, fields } => {
                let fields = fields
                    .iter()
                    .map(|field| {
                        Ok((field.name.as_ref().into(), self.plan(field.value)?, field.optional))
                    })
                    .collect::<Planned<Vec<_>>>()?;
                Step::Object { name: name.trim_start_matches('.').into(), fields }
            }
            Expr::Fold(fold) => return self.fold(fold),
        };
        Ok(self.add(step))
    }

    fn place(&self, name: &str) -> Planned<usize> {
        let place = self.scope.iter().rposition(|known| known == name);
        place.ok_or_else(|| Failure::new(format!("no such attribute(s): {name}")))
    }

    /// A list of constants is one itself.
    fn list(&self, elements: Vec<(At, bool)>) -> Step {
        let values: Option<Vec<_>> = elements
            .iter()
            .map(|(at, optional)| self.constant(*at).filter(|_| !optional).cloned())
            .collect();
        match values {
            Some(values) => Step::Constant(Value::list(values)),
            None => Step::List(elements),
        }
    }

    fn map(&self, entries: Vec<(At, At, bool)>) -> Step {
        let constant = |at: At| self.constant(at).cloned();
        let values: Option<Entries> = entries
            .iter()
            .map(|(key, value, optional)| {
                let key = constant(*key).filter(|_| !optional)?;
                Some((Key::from_value(key)?, constant(*value)?))
            })
            .collect();
        match values {
            Some(values) => Step::Constant(Value::Map(Map::Built(Arc::new(values)))),
            None => Step::Map(entries),
        }
    }

    fn enter(&mut self, name: &Name) -> usize {
        self.scope.push(name.clone());
        self.places = self.places.max(self.scope.len());
        self.scope.len() - 1
    }

    fn fold(&mut self, fold: &Fold) -> Planned {
        let init = self.plan(fold.init)?;
        if fold.is_binding(&self.checked.tree) {
            let place = self.enter(&fold.accumulator);
            let body = self.plan(fold.result)?;
            self.scope.pop();
            return Ok(self.add(Step::Bind { place, value: init, body }));
        }
        let range = self.plan(fold.range)?;
        let accumulator = self.enter(&fold.accumulator);
        let variable = self.enter(&fold.variable);
        let value = fold.value.as_ref().map(|name| self.enter(name));
        let condition = self.plan(fold.condition)?;
        let step = self.plan(fold.step)?;
        self.scope.truncate(variable);
        let result = self.plan(fold.result)?;
        self.scope.pop();
        let fold = Loop { range, init, condition, step, result, accumulator, variable, value };
        Ok(self.add(Step::Fold(Box::new(fold))))
    }
}

fn of_literal(literal: &Literal) -> Value<'static> {
    match literal {
        Literal::Null => Value::Null,
        Literal::Bool(value) => Value::Bool(*value),
        Literal::Int(value) => Value::Int(*value),
        Literal::Uint(value) => Value::Uint(*value),
        Literal::Double(value) => Value::Double(*value),
        Literal::String(text) => Value::string(text.to_string()),
        Literal::Bytes(bytes) => Value::Bytes(bytes.as_ref().into()),
    }
}
