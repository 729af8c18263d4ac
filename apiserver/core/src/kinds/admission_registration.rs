//! Hooks of webhook configurations and admission policies: their expressions must compile.

use cel::Environment;
use cel::admission::Expressions;
use objects::fields::{at, items};
use objects::validation::FieldError;
use serde_json::Value;

use super::Hooks;

pub struct ExpressionHooks;

impl Hooks for ExpressionHooks {
    fn validate(&self, object: &Value) -> Vec<FieldError> {
        let spec = at(object, "spec").map(|spec| ("spec".to_owned(), spec));
        let webhooks = items(object, "webhooks").iter().enumerate();
        let webhooks = webhooks.map(|(index, webhook)| (format!("webhooks[{index}]"), webhook));
        let mut errors = Vec::new();
        for (path, holder) in webhooks.chain(spec) {
            for (expression, fault) in Expressions::compile(holder, Environment::new()).faults() {
                let path = format!("{path}.{}", expression.path);
                errors.push(FieldError::invalid(path, expression.text.as_str(), fault.to_string()));
            }
        }
        errors
    }

    /// Faults that are stored already do not block other changes.
    fn validate_update(&self, object: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = self.validate(object);
        if !errors.is_empty() {
            let stored = self.validate(old);
            errors.retain(|error| !stored.contains(error));
        }
        errors
    }
}
