//! PodTemplate.

use serde_json::Value;

use crate::resource::labels::{container_cells, format_labels};
use crate::resource::{Column, Resource, Strategy, pod_spec};
use objects::fields::{at, ensure};
use objects::validation::FieldError;

pub fn row() -> Resource {
    let column = |index: usize, name, description| {
        let cell: fn(&Value, i64) -> Value = match index {
            0 => |template, _| container_cells(template, "template.spec")[0].clone(),
            _ => |template, _| container_cells(template, "template.spec")[1].clone(),
        };
        Column::new(name, "string", description).by(cell)
    };
    Resource::row("PodTemplate", "podtemplates", TemplateStrategy)
        .with_generation()
        .returning_deleted()
        .columns(vec![
            Column::object_name(),
            column(0, "Containers", "Names of the containers."),
            column(1, "Images", "Images of the containers."),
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
