//! Compiled expressions.

use serde_json::Value as Json;

use crate::check::{Checked, Reference};
use crate::cost::{self, Range};
use crate::environment::{Environment, Variable};
use crate::error::Error;
use crate::evaluate;
use crate::failure::Failure;
use crate::plan::Plan;
use crate::types::Type;
use crate::value::{Value, read};

#[derive(Debug)]
pub struct Program {
    checked: Checked,
    plan: Plan,
    /// Of the syntax tree, and so a measure of the stack that an evaluation takes.
    pub(crate) height: u64,
    variables: Vec<Variable>,
}

/// Values of variables for one or more evaluations.
#[derive(Clone, Debug, Default)]
pub struct Variables<'a> {
    values: Vec<(&'a str, Binding<'a>)>,
}

#[derive(Clone, Debug)]
enum Binding<'a> {
    Json(&'a Json),
    Value(Value<'a>),
}

impl<'a> Variables<'a> {
    pub fn new() -> Self {
        Self::default()
    }

    /// JSON, which is read by the variable's schema.
    pub fn json(mut self, name: &'a str, json: &'a Json) -> Self {
        self.values.push((name, Binding::Json(json)));
        self
    }

    /// The same for a variable that may have no value.
    pub fn optional_json(self, name: &'a str, json: Option<&'a Json>) -> Self {
        match json {
            Some(json) => self.json(name, json),
            None => self.value(name, Value::Optional(None)),
        }
    }

    pub fn value(mut self, name: &'a str, value: Value<'a>) -> Self {
        self.values.push((name, Binding::Value(value)));
        self
    }
}

impl Program {
    pub(crate) fn new(environment: &Environment, checked: Checked) -> Result<Self, Error> {
        let plan = Plan::new(&checked).map_err(|failure| Error::Constant(failure.to_string()))?;
        let height = checked.tree.height();
        Ok(Self { checked, plan, height, variables: environment.variables().to_vec() })
    }

    pub fn output_type(&self) -> &Type {
        self.checked.kind(self.checked.tree.root)
    }

    /// Whether the expression refers to a variable.
    pub fn uses(&self, variable: &str) -> bool {
        self.checked.references.iter().any(|reference| {
            matches!(reference, Reference::Global(index) if &*self.variables[*index].name == variable)
        })
    }

    /// The least and greatest cost of an evaluation, from the greatest sizes in the schemas of the
    /// variables.
    pub fn estimate_cost(&self) -> Range {
        cost::estimate(&self.checked, &self.variables)
    }

    /// Evaluates the expression and takes the cost off the budget.
    pub fn evaluate<'a>(
        &'a self,
        variables: &Variables<'a>,
        budget: &mut u64,
    ) -> Result<Value<'a>, Error> {
        let globals = self.variables.iter().map(|variable| variable.bind(variables)).collect();
        evaluate::run(&self.plan, globals, budget).map_err(Error::from)
    }
}

impl Variable {
    fn bind<'a>(&'a self, variables: &Variables<'a>) -> Result<Value<'a>, Failure> {
        match variables.values.iter().find(|(name, _)| **name == *self.name) {
            Some((_, Binding::Value(value))) => Ok(value.clone()),
            Some((_, Binding::Json(json))) => {
                let value = read(json, Some(&self.schema))?;
                Ok(if self.optional { Value::present(value) } else { value })
            }
            None => Err(Failure::new(format!("no such attribute(s): {}", self.name))),
        }
    }
}
