//! Compilation of all expressions of one policy or webhook.

use objects::fields::{has, items, text};
use serde_json::Value as Json;

use super::declarations::{schema_of, with_authorizer, with_request};
use crate::{Environment, Error, Field, Program, Schema, Type};

/// Variables of one policy. Each takes a frame of the stack during an evaluation.
const MAX_VARIABLES: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    Compilation(Error),
    Output { wanted: &'static str, found: String },
    TooManyVariables,
}

impl std::fmt::Display for Fault {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Compilation(Error::Constant(error)) => {
                write!(f, "program instantiation failed: {error}")
            }
            Self::Compilation(error) => write!(f, "compilation failed: {error}"),
            Self::Output { wanted, found } => {
                write!(f, "must evaluate to {wanted} but got {found}")
            }
            Self::TooManyVariables => {
                write!(f, "a policy may have at most {MAX_VARIABLES} variables")
            }
        }
    }
}

/// An expression that does not compile is kept: it fails when evaluated, under the failure policy.
#[derive(Debug)]
pub struct Expression {
    /// Its field: `validations[0].expression`.
    pub path: String,
    pub text: String,
    pub program: Result<Program, Fault>,
}

#[derive(Debug)]
pub struct Validation {
    pub expression: Expression,
    pub message_expression: Option<Expression>,
    pub message: String,
    pub reason: String,
}

#[derive(Debug)]
pub enum Mutation {
    ApplyConfiguration(Expression),
    JsonPatch(Expression),
}

impl Mutation {
    pub fn expression(&self) -> &Expression {
        let (Self::ApplyConfiguration(expression) | Self::JsonPatch(expression)) = self;
        expression
    }
}

#[derive(Debug, Default)]
pub struct Expressions {
    pub conditions: Vec<Expression>,
    pub variables: Vec<(String, Expression)>,
    pub validations: Vec<Validation>,
    /// Audit annotations, by key.
    pub annotations: Vec<(String, Expression)>,
    pub mutations: Vec<Mutation>,
}

/// The types that an expression may have: their name in messages, and their test.
type Output = (&'static str, fn(&Type) -> bool);

const ANY: Output = ("any", |_| true);
const BOOL: Output = ("bool", |kind| *kind == Type::Bool);
const STRING: Output = ("string", |kind| *kind == Type::String);
const STRING_OR_NULL: Output =
    ("one of [string null_type]", |kind| matches!(kind, Type::String | Type::Null));
const OBJECT: Output = ("Object", |kind| kind.to_string() == "Object");
const PATCH: Output = ("list(JSONPatch)", |kind| kind.to_string() == "list(JSONPatch)");

/// An item of one of the lists of a spec.
struct Item<'a> {
    path: String,
    fields: &'a Json,
}

fn each<'a>(spec: &'a Json, list: &'a str) -> impl Iterator<Item = Item<'a>> {
    let items = items(spec, list).iter().enumerate();
    items.map(move |(index, fields)| Item { path: format!("{list}[{index}]"), fields })
}

impl Item<'_> {
    fn text(&self, field: &str) -> String {
        text(self.fields, field).trim().to_owned()
    }

    fn compile(
        &self,
        field: &str,
        environment: &Environment,
        (wanted, fits): Output,
    ) -> Expression {
        let text = text(self.fields, field).to_owned();
        let program =
            environment.compile(&text).map_err(Fault::Compilation).and_then(
                |program| match program.output_type() {
                    kind if fits(kind) => Ok(program),
                    kind => Err(Fault::Output { wanted, found: kind.to_string() }),
                },
            );
        Expression { path: format!("{}.{field}", self.path), text, program }
    }
}

impl Expressions {
    /// Compiles a policy's spec, or a webhook, for objects of any kind.
    pub fn compile(spec: &Json, base: Environment) -> Self {
        Self::compile_for(spec, base, &Schema::any(), &Schema::any())
    }

    /// The same for objects and parameters with known schemas.
    pub fn compile_for(spec: &Json, base: Environment, object: &Schema, params: &Schema) -> Self {
        let mut base = with_request(base, object);
        if has(spec, "paramKind") {
            base = base.variable("params", params.clone());
        }
        let mut all = Self::default();
        let for_conditions = with_authorizer(base.clone());
        for item in each(spec, "matchConditions") {
            all.conditions.push(item.compile("expression", &for_conditions, BOOL));
        }
        if has(spec, "mutations") {
            base = base.with_patches();
        }
        let for_messages = all.add_variables(spec, &base);
        let full = with_authorizer(for_messages.clone());
        for item in each(spec, "validations") {
            let has_message = !item.text("messageExpression").is_empty();
            all.validations.push(Validation {
                expression: item.compile("expression", &full, BOOL),
                message_expression: has_message
                    .then(|| item.compile("messageExpression", &for_messages, STRING)),
                message: item.text("message"),
                reason: item.text("reason"),
            });
        }
        for item in each(spec, "auditAnnotations") {
            let value = item.compile("valueExpression", &full, STRING_OR_NULL);
            all.annotations.push((item.text("key"), value));
        }
        all.mutations = each(spec, "mutations").filter_map(|item| mutation(&item, &full)).collect();
        all
    }

    /// Compiles the variables, each of which sees those before it. Returns `base` with all of them.
    fn add_variables(&mut self, spec: &Json, base: &Environment) -> Environment {
        let declare = |fields: &[Field]| {
            let variables = Schema::named_object("kubernetes.variables", fields.to_vec());
            base.clone().variable("variables", variables)
        };
        let mut fields = Vec::new();
        for item in each(spec, "variables").take(MAX_VARIABLES + 1) {
            let mut expression =
                item.compile("expression", &with_authorizer(declare(&fields)), ANY);
            if fields.len() == MAX_VARIABLES {
                expression.program = Err(Fault::TooManyVariables);
            }
            let kind = expression.program.as_ref().map_or(&Type::Dyn, Program::output_type);
            fields.push(Field::new(&item.text("name"), schema_of(kind)));
            self.variables.push((item.text("name"), expression));
        }
        if fields.is_empty() { base.clone() } else { declare(&fields) }
    }

    /// The expressions that do not compile. Blank ones are left to the validation of required fields.
    pub fn faults(&self) -> impl Iterator<Item = (&Expression, &Fault)> {
        let validations = self.validations.iter().flat_map(|validation| {
            std::iter::once(&validation.expression).chain(&validation.message_expression)
        });
        self.conditions
            .iter()
            .chain(self.variables.iter().map(|(_, expression)| expression))
            .chain(validations)
            .chain(self.annotations.iter().map(|(_, expression)| expression))
            .chain(self.mutations.iter().map(Mutation::expression))
            .filter(|expression| !expression.text.trim().is_empty())
            .filter_map(|expression| Some((expression, expression.program.as_ref().err()?)))
    }
}

fn mutation(item: &Item<'_>, environment: &Environment) -> Option<Mutation> {
    let compile = |field, output| item.compile(field, environment, output);
    match text(item.fields, "patchType") {
        "JSONPatch" => Some(Mutation::JsonPatch(compile("jsonPatch.expression", PATCH))),
        "ApplyConfiguration" => {
            Some(Mutation::ApplyConfiguration(compile("applyConfiguration.expression", OBJECT)))
        }
        _ => None,
    }
}
