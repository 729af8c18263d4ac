//! ValidatingAdmissionPolicy: expressions that deny a write, warn of it, or mark it in the audit log.

use std::collections::{BTreeMap, BTreeSet};

use apiserver_core::admission::annotate;
use cel::admission::{Evaluation, Validation};
use resources::Status;
use resources::status::Reason;
use serde::Serialize;
use serde_json::Value;

use super::policy::{Binding, Policy};
use super::view::View;
use super::{Attempt, Configuration};

/// Limits of computed texts, as upstream.
const MAX_MESSAGE_BYTES: usize = 5 * 1024;
const MAX_ANNOTATION_CHARACTERS: usize = 10 * 1024;
/// Failures that one request notes in the audit log.
const MAX_AUDITED: usize = 50;

/// A failed validation, as the audit log has it.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Audited<'a> {
    message: &'a str,
    policy: &'a str,
    binding: &'a str,
    expression_index: usize,
    validation_actions: &'a [Value],
}

/// The results of all policies. Only the first denial is reported.
#[derive(Default)]
struct Findings {
    denial: Option<(Reason, String)>,
    warnings: Vec<String>,
    audited: Vec<String>,
    annotations: BTreeMap<String, BTreeSet<String>>,
}

impl Attempt<'_> {
    pub async fn check_policies(&mut self, configuration: &Configuration) -> Result<(), Status> {
        let mut findings = Findings::default();
        for (policy, binding) in configuration.bound_policies() {
            let Some(version) = self.matched_by(&policy, &binding) else { continue };
            let view = self.view(version).await?;
            match self.parameters(&policy, &binding).await {
                Ok(all) => {
                    all.iter().for_each(|params| findings.check(&policy, &binding, &view, params))
                }
                Err(_) if policy.fails_open => {}
                Err(denial) => findings.deny(Reason::Invalid, denial),
            }
        }
        self.warnings.append(&mut findings.warnings);
        for (key, values) in findings.annotations {
            annotate(&key, &Vec::from_iter(values).join(", "));
        }
        if !findings.audited.is_empty() {
            let failures = format!("[{}]", findings.audited.join(","));
            annotate("validation.policy.admission.k8s.io/validation_failure", &failures);
        }
        let Some((reason, denial)) = findings.denial else { return Ok(()) };
        let (code, reason) = match reason {
            Reason::Forbidden => (403, reason),
            Reason::RequestEntityTooLarge => (413, reason),
            _ => (422, Reason::Invalid),
        };
        let message = format!("ValidatingAdmissionPolicy {denial}");
        Err(Status { code, reason, ..self.forbid(&message) }.with_cause("", "", message))
    }
}

impl Findings {
    fn check(&mut self, policy: &Policy, binding: &Binding, view: &View<'_>, params: &Value) {
        let expressions = &policy.expressions;
        match expressions.matches(view.variables(params)) {
            Ok(true) => {}
            Err(error) if !policy.fails_open => {
                return self.act(binding, 0, Reason::Invalid, &error);
            }
            Ok(false) | Err(_) => return,
        }
        expressions.evaluate(view.variables(params), |evaluation| {
            expressions.evaluate(view.plain_variables(params), |messages| {
                for (index, validation) in expressions.validations.iter().enumerate() {
                    let (reason, message) = match evaluation.value(&validation.expression) {
                        Ok(cel::Value::Bool(true)) => continue,
                        Ok(_) => (Reason::parse(&validation.reason), message(validation, messages)),
                        Err(_) if policy.fails_open => continue,
                        Err(error) => (Reason::Invalid, error),
                    };
                    self.act(binding, index, reason, &message);
                }
            });
            self.collect_annotations(policy, binding, evaluation);
        });
    }

    fn collect_annotations(
        &mut self,
        policy: &Policy,
        binding: &Binding,
        evaluation: &Evaluation<'_>,
    ) {
        for (key, expression) in &policy.expressions.annotations {
            match evaluation.value(expression) {
                Ok(cel::Value::String(text)) if !text.trim().is_empty() => {
                    let values =
                        self.annotations.entry(format!("{}/{key}", policy.name)).or_default();
                    values.insert(text.trim().chars().take(MAX_ANNOTATION_CHARACTERS).collect());
                }
                Err(error) if !policy.fails_open => {
                    self.deny(Reason::Invalid, binding.denial(&error))
                }
                Ok(_) | Err(_) => {}
            }
        }
    }

    /// Takes the binding's actions for a failed validation.
    fn act(&mut self, binding: &Binding, index: usize, reason: Reason, message: &str) {
        let wants = |action: &str| binding.actions.iter().any(|listed| listed == action);
        if wants("Deny") {
            self.deny(reason, binding.denial(message));
        }
        if wants("Warn") {
            let title = binding.title();
            self.warnings.push(format!(
                "Validation failed for ValidatingAdmissionPolicy {title}: {message}"
            ));
        }
        if wants("Audit") && self.audited.len() < MAX_AUDITED {
            self.audited.extend(serde_json::to_string(&Audited {
                message,
                policy: &binding.policy,
                binding: &binding.name,
                expression_index: index,
                validation_actions: &binding.actions,
            }));
        }
    }

    fn deny(&mut self, reason: Reason, denial: String) {
        self.denial.get_or_insert((reason, denial));
    }
}

/// The computed message if it is one short line, else the fixed one, else the expression.
fn message(validation: &Validation, evaluation: &Evaluation<'_>) -> String {
    let computed = validation
        .message_expression
        .as_ref()
        .and_then(|expression| evaluation.value(expression).ok());
    let computed = computed.as_ref().and_then(cel::Value::as_str).unwrap_or_default().trim();
    if (1..=MAX_MESSAGE_BYTES).contains(&computed.len()) && !computed.contains('\n') {
        return computed.to_owned();
    }
    match validation.message.as_str() {
        "" => format!("failed expression: {}", validation.expression.text.trim()),
        fixed => fixed.to_owned(),
    }
}
