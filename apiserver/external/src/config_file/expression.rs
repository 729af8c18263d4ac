//! CEL expressions of configuration files, each over one variable.

use cel::{Environment, Program, Schema, Variables};
use serde_json::Value;

pub struct Expression {
    variable: &'static str,
    program: Program,
}

impl Expression {
    pub fn compile(variable: &'static str, text: &str) -> Result<Self, String> {
        let program = Environment::new().variable(variable, Schema::any()).compile(text);
        Ok(Self { variable, program: program.map_err(|error| format!("expression: {error}"))? })
    }

    pub fn evaluate(&self, input: &Value) -> Result<Value, String> {
        let (variables, mut budget) =
            (Variables::new().json(self.variable, input), cel::CALL_LIMIT);
        let value = self.program.evaluate(&variables, &mut budget);
        value.map_err(|error| error.to_string())?.to_json().map_err(|error| error.to_string())
    }

    pub fn holds(&self, input: &Value) -> Result<bool, String> {
        self.evaluate(input)?.as_bool().ok_or_else(|| "the expression is no condition".to_owned())
    }
}
