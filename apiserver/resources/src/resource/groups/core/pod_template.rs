//! PodTemplate.

use serde_json::Value;

use crate::resource::labels::{container_cell, format_labels};
use crate::resource::{Column, Resource, Strategy, pod_spec};
use objects::fields::{at, ensure, same_at};
use objects::validation::FieldError;

pub fn row() -> Resource {
    Resource::row("PodTemplate", "podtemplates", TemplateStrategy)
        .with_generation()
        .returning_deleted()
        .columns(vec![
            Column::object_name(),
            Column::new("Containers", "string", "Names of the containers.")
                .by(|template, _| container_cell(template, "template.spec", "name")),
            Column::new("Images", "string", "Images of the containers.")
                .by(|template, _| container_cell(template, "template.spec", "image")),
            Column::new("Pod Labels", "string", "Labels of the pods.")
                .by(|template, _| format_labels(template, "template.metadata.labels").into()),
        ])
}

struct TemplateStrategy;

impl Strategy for TemplateStrategy {
    fn default(&self, template: &mut Value) {
        ensure(template, "template.spec");
        pod_spec::default_template(template, "template");
    }

    fn validate(&self, template: &Value) -> Vec<FieldError> {
        pod_spec::validate_template(at(template, "template").unwrap_or(&Value::Null), "template")
    }

    fn warnings(&self, template: &Value) -> Vec<String> {
        pod_spec::template_warnings(template, "template")
    }

    fn update_warnings(&self, template: &Value, old: &Value) -> Vec<String> {
        if same_at(template, old, "metadata.generation") {
            Vec::new()
        } else {
            self.warnings(template)
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_template_is_checked_as_a_pod() {
        let mut template = json!({"metadata": {"name": "a"}});
        TemplateStrategy.default(&mut template);
        let texts: Vec<String> =
            TemplateStrategy.validate(&template).iter().map(ToString::to_string).collect();
        assert_eq!(texts, ["template.spec.containers: Required value"]);
        let template = json!({"template": {"spec": {"containers": [{"name": "a", "image": "i"}]}}});
        assert_eq!(row().cells(&template, 0)[1..3], [json!("a"), json!("i")]);
    }
}
