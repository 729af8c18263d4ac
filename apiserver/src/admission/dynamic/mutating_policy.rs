//! MutatingAdmissionPolicy: patches that expressions compute.

use apiserver_core::registry::Kind;
use cel::admission::Mutation;
use objects::fields::text;
use objects::patch::PatchError;
use resources::Status;
use resources::apply::Shape;
use resources::status::Reason;
use serde_json::Value;

use super::policy::{Binding, Policy};
use super::view::View;
use super::{Attempt, Configuration, Reinvocation};

impl<'a> Attempt<'a> {
    pub async fn apply_policies(
        &mut self,
        configuration: &Configuration,
        reinvocation: &mut Reinvocation,
    ) -> Result<(), Status> {
        if self.object.is_none() {
            return Ok(());
        }
        for (policy, binding) in configuration.bound_policies() {
            let Some(version) = self.matched_by(&policy, &binding) else { continue };
            let parameters = match self.parameters(&policy, &binding).await {
                Ok(parameters) => parameters,
                Err(_) if policy.fails_open => continue,
                Err(denial) => return Err(self.refuse_mutation(Reason::Forbidden, &denial)),
            };
            for params in parameters {
                let id = format!("policy/{}/{}", binding.name, text(&params, "metadata.name"));
                if !reinvocation.is_due(&id) {
                    continue;
                }
                let Some(changes) = self.apply_policy(&policy, &binding, version, &params).await?
                else {
                    continue;
                };
                reinvocation.changes += changes;
                if policy.is_reinvoked {
                    reinvocation.subscribe(id);
                }
            }
        }
        Ok(())
    }

    /// Returns the number of mutations that changed the object; `None` if a condition does not hold.
    async fn apply_policy(
        &mut self,
        policy: &Policy,
        binding: &Binding,
        version: &'a Kind,
        params: &Value,
    ) -> Result<Option<usize>, Status> {
        let view = self.view(version).await?;
        match policy.expressions.matches(view.variables(params)) {
            Ok(true) => {}
            Err(error) if !policy.fails_open => {
                return Err(self.refuse_mutation(Reason::Invalid, &binding.denial(&error)));
            }
            Ok(false) | Err(_) => return Ok(None),
        }
        let mut changes = 0;
        for mutation in &policy.expressions.mutations {
            let view = self.view(version).await?;
            let shape = match self.foreign_kind() {
                None => version.shape(),
                Some(_) => self
                    .foreign_schema()
                    .map_or(Shape::Unknown { atomic: false }, resources::apply::builtin_shape),
            };
            let taken = match mutated(policy, mutation, &view, params, shape) {
                Ok(object) => self.take(&view, object).await.map_err(|status| status.message),
                Err(error) => Err(error),
            };
            match taken {
                Ok(has_changed) => changes += usize::from(has_changed),
                Err(_) if policy.fails_open => {}
                Err(error) => {
                    return Err(self.refuse_mutation(Reason::Invalid, &binding.denial(&error)));
                }
            }
        }
        Ok(Some(changes))
    }

    fn refuse_mutation(&self, reason: Reason, denial: &str) -> Status {
        let message = format!("policy {denial}");
        Status { reason, message: message.clone(), ..self.forbid("") }.with_cause("", "", message)
    }
}

fn mutated(
    policy: &Policy,
    mutation: &Mutation,
    view: &View<'_>,
    params: &Value,
    shape: Shape<'_>,
) -> Result<Value, String> {
    let patch = policy.expressions.evaluate(view.variables(params), |evaluation| {
        evaluation.value(mutation.expression())?.to_json().map_err(|failure| failure.to_string())
    })?;
    match mutation {
        Mutation::ApplyConfiguration(_) => {
            let mut object = view.object.clone();
            resources::apply::mutate(shape, &mut object, &patch)
                .map_err(|error| format!("error applying patch: {error}"))?;
            Ok(object)
        }
        Mutation::JsonPatch(_) => match objects::patch::json(&view.object, &patch) {
            // A test is how a patch says when it applies.
            Err(PatchError::TestFailed { .. }) => Ok(view.object.clone()),
            outcome => outcome.map_err(|error| format!("JSON Patch: {error}")),
        },
    }
}
