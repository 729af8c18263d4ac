//! Evaluation of a plan.
//!
//! Errors are values of a kind: `&&` and `||` go on behind one and drop it if the other side decides.
//! Only the limit of costs ends everything.

mod access;
mod loops;

use std::sync::Arc;

use crate::cost;
use crate::failure::Failure;
use crate::library::Native;
use crate::plan::{At, Branch, Plan, Step};
use crate::syntax::tree::Name;
use crate::value::{Entries, Key, Map, Outcome, Text, Value};
use access::{at_index, has, select};

/// Evaluates a plan and takes what it costs off the budget.
pub fn run<'a>(plan: &'a Plan, globals: Vec<Outcome<'a>>, budget: &mut u64) -> Outcome<'a> {
    let places = (0..plan.places).map(|_| Ok(Value::Null)).collect();
    let mut evaluation = Evaluation { plan, globals, places, left: *budget };
    let outcome = evaluation.value(plan.root);
    *budget = evaluation.left;
    outcome
}

struct Evaluation<'a> {
    plan: &'a Plan,
    globals: Vec<Outcome<'a>>,
    /// Variables of macros.
    places: Vec<Outcome<'a>>,
    left: u64,
}

impl<'a> Evaluation<'a> {
    fn charge(&mut self, cost: u64) -> Result<(), Failure> {
        match self.left.checked_sub(cost) {
            Some(left) => {
                self.left = left;
                Ok(())
            }
            None => {
                self.left = 0;
                Err(Failure::OverBudget)
            }
        }
    }

    fn value(&mut self, at: At) -> Outcome<'a> {
        match &self.plan.steps[at] {
            Step::Constant(value) => Ok(borrowed(value)),
            Step::Global(index) => {
                self.charge(1)?;
                self.globals[*index].clone()
            }
            Step::Local(place) => {
                self.charge(1)?;
                self.places[*place].clone()
            }
            Step::Select { operand, field, optional, charge } => {
                let operand = self.value(*operand)?;
                self.charge(*charge)?;
                select(&operand, field, *optional)
            }
            Step::Has { operand, field } => {
                let operand = self.value(*operand)?;
                has(&operand, field)
            }
            Step::Index { operand, index, optional, charge } => {
                let (operand, index) = (self.value(*operand)?, self.value(*index)?);
                self.charge(*charge)?;
                at_index(&operand, index, *optional)
            }
            Step::And(terms) => self.logical(terms, false),
            Step::Or(terms) => self.logical(terms, true),
            Step::Condition { test, yes, no } => self.condition(*test, *yes, *no),
            Step::Equals { sides, negated } => self.equals(*sides, *negated),
            Step::NotFalse(operand) => self.not_false(*operand),
            Step::OrElse { sides, value } => self.or_else(*sides, *value),
            Step::Call { function, natives, args, charge } => self.with(args, |this, args| {
                let result = call(function, natives, args)?;
                this.charge(charge.cost(args, &result))?;
                result.bounded()
            }),
            Step::Matching { function, call, regex, args } => self.with(args, |this, args| {
                this.charge(cost::of_regex(args))?;
                call(regex, args).map_err(|failure| explained(failure, function, args))
            }),
            Step::List(elements) => self.list(elements),
            Step::Map(entries) => self.map(entries),
            Step::Object { name, fields } => self.object(name, fields),
            Step::Fold(fold) => self.fold(fold),
            Step::Bind { place, value, body } => {
                let value = self.value(*value);
                self.put(*place, value)?;
                self.value(*body)
            }
            Step::Append { place, item, charge } => self.append(*place, *item, *charge),
            Step::Insert { place, args } => self.insert(*place, args),
        }
    }

    /// Calls a function with arguments, for which few need no allocation.
    fn with(
        &mut self,
        args: &[At],
        call: impl FnOnce(&mut Self, &[Value<'a>]) -> Outcome<'a>,
    ) -> Outcome<'a> {
        match args {
            [only] => {
                let args = [self.value(*only)?];
                call(self, &args)
            }
            [first, second] => {
                let args = [self.value(*first)?, self.value(*second)?];
                call(self, &args)
            }
            more => {
                let args = self.values(more)?;
                call(self, &args)
            }
        }
    }

    fn values(&mut self, all: &[At]) -> Result<Vec<Value<'a>>, Failure> {
        all.iter().map(|at| self.value(*at)).collect()
    }

    /// Errors stay in the place, so that they count only if the variable is used.
    fn put(&mut self, place: usize, value: Outcome<'a>) -> Result<(), Failure> {
        if let Err(Failure::OverBudget) = value {
            return Err(Failure::OverBudget);
        }
        self.places[place] = value;
        Ok(())
    }

    /// `decisive` is the value that one term needs to decide for all.
    fn logical(&mut self, terms: &[At], decisive: bool) -> Outcome<'a> {
        let mut failure = None;
        for term in terms {
            match self.value(*term) {
                Ok(Value::Bool(value)) if value == decisive => return Ok(Value::Bool(decisive)),
                Ok(Value::Bool(_)) => {}
                Ok(_) => failure = failure.or(Some(Failure::Mismatch(None))),
                Err(Failure::OverBudget) => return Err(Failure::OverBudget),
                Err(other) => failure = failure.or(Some(other)),
            }
        }
        failure.map_or(Ok(Value::Bool(!decisive)), Err)
    }

    fn condition(&mut self, test: At, yes: Branch, no: Branch) -> Outcome<'a> {
        let branch = match self.value(test)? {
            Value::Bool(true) => yes,
            Value::Bool(false) => no,
            _ => return Err(Failure::Mismatch(None)),
        };
        // A variable or field that is a result costs one less than elsewhere.
        self.left = self.left.saturating_add(u64::from(branch.attribute));
        self.value(branch.at)
    }

    fn equals(&mut self, [left, right]: [At; 2], negated: bool) -> Outcome<'a> {
        let (left, right) = (self.value(left), self.value(right));
        if let Err(Failure::OverBudget) = right {
            return Err(Failure::OverBudget);
        }
        let (left, right) = (left?, right?);
        self.charge(cost::of_equality(&left, &right))?;
        Ok(Value::Bool(left.equals(&right) != negated))
    }

    fn not_false(&mut self, operand: At) -> Outcome<'a> {
        let operand = self.value(operand);
        self.charge(1)?;
        match operand {
            Ok(Value::Bool(value)) => Ok(Value::Bool(value)),
            Err(Failure::OverBudget) => Err(Failure::OverBudget),
            _ => Ok(Value::Bool(true)),
        }
    }

    fn or_else(&mut self, [left, right]: [At; 2], value: bool) -> Outcome<'a> {
        match self.value(left)? {
            Value::Optional(Some(inner)) if value => Ok(inner.as_ref().clone()),
            present @ Value::Optional(Some(_)) => Ok(present),
            Value::Optional(None) => self.value(right),
            _ => Err(Failure::Mismatch(None)),
        }
    }

    /// A value after `?`: none if it is an empty optional.
    fn unwrapped(&mut self, at: At, optional: bool) -> Result<Option<Value<'a>>, Failure> {
        match self.value(at)? {
            value if !optional => Ok(Some(value)),
            Value::Optional(inner) => Ok(inner.map(|value| value.as_ref().clone())),
            value => Err(Failure::new(format!(
                "cannot initialize optional list element from non-optional value {value}"
            ))),
        }
    }

    fn list(&mut self, elements: &[(At, bool)]) -> Outcome<'a> {
        let mut values = Vec::with_capacity(elements.len());
        for (at, optional) in elements {
            values.extend(self.unwrapped(*at, *optional)?);
        }
        self.charge(cost::LIST)?;
        Value::list(values).bounded()
    }

    fn map(&mut self, entries: &[(At, At, bool)]) -> Outcome<'a> {
        let mut map = Entries::default();
        for (key, value, optional) in entries {
            let key = self.value(*key)?;
            let unusable = || Failure::new(format!("unsupported key type: {}", key.type_name()));
            let key = Key::from_value(key.clone()).ok_or_else(unusable)?;
            if let Some(value) = self.unwrapped(*value, *optional)? {
                map.set(key, value);
            }
        }
        self.charge(cost::MAP)?;
        Value::Map(Map::Built(Arc::new(map))).bounded()
    }

    fn object(&mut self, name: &'a str, fields: &'a [(Box<str>, At, bool)]) -> Outcome<'a> {
        let mut object = Entries::named(name);
        for (field, value, optional) in fields {
            if let Some(value) = self.unwrapped(*value, *optional)? {
                object.set(Key::String(Text::Borrowed(field)), value);
            }
        }
        self.charge(cost::OBJECT)?;
        Value::Map(Map::Built(Arc::new(object))).bounded()
    }
}

/// A constant without a new reference to its text.
fn borrowed<'a>(value: &'a Value<'static>) -> Value<'a> {
    match value {
        Value::String(text) => Value::String(Text::Borrowed(text)),
        other => other.clone(),
    }
}

fn call<'a>(function: &Name, natives: &[Native], args: &[Value<'a>]) -> Outcome<'a> {
    for native in natives {
        match native(args) {
            Err(Failure::NoOverload) => {}
            outcome => return outcome,
        }
    }
    Err(explained(Failure::NoOverload, function, args))
}

/// Names the function and the types for which there is no overload.
fn explained(failure: Failure, function: &str, args: &[Value]) -> Failure {
    if failure != Failure::NoOverload {
        return failure;
    }
    if function.contains('_') || function.starts_with('@') {
        return Failure::Mismatch(None);
    }
    let types: Vec<&str> = args.iter().map(Value::type_name).collect();
    Failure::Mismatch(Some(format!("{function}({})", types.join(", ")).into()))
}
