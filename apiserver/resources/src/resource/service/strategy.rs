//! Row and strategy of Services.

use serde_json::{Value, json};

use super::super::{Resource, Strategy, address_warnings, checks};
use super::{addresses, cells, change, defaults, ports, status, validate, warnings};
use objects::validation::FieldError;

pub fn row() -> Resource {
    Resource::row("Service", "services", ServiceStrategy)
        .returning_deleted()
        .creating_on_update()
        .named_by(checks::service_name)
        .short_names(&["svc"])
        .in_all()
        .status()
        .stored_at("/registry/services/specs")
        .selectable(&["spec.clusterIP", "spec.type"])
        .columns(cells::columns())
}

struct ServiceStrategy;

impl Strategy for ServiceStrategy {
    fn default(&self, service: &mut Value) {
        defaults::set(service);
    }

    fn prepare_for_create(&self, service: &mut Value) {
        service["status"] = json!({"loadBalancer": {}});
        addresses::align(service, None);
    }

    fn prepare_for_update(&self, service: &mut Value, old: &Value) {
        change::prepare(service, old);
    }

    /// As upstream, node ports are settled first; what is wrong with them is reported alone.
    fn validate(&self, service: &Value) -> Vec<FieldError> {
        let errors = Vec::from_iter(ports::claimed_twice(service));
        if errors.is_empty() { validate::validate(service) } else { errors }
    }

    fn validate_update(&self, service: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = Vec::from_iter(change::health_port_stays(service, old));
        if errors.is_empty() {
            errors.extend(change::validate(service, old));
            errors.extend(validate::validate(service));
        }
        errors
    }

    fn validate_status_update(&self, service: &Value, _old: &Value) -> Vec<FieldError> {
        status::validate(service)
    }

    fn warnings(&self, service: &Value) -> Vec<String> {
        warnings::warnings(service)
    }

    /// Services have no generation, and upstream repeats its warnings with every update.
    fn update_warnings(&self, service: &Value, _old: &Value) -> Vec<String> {
        warnings::warnings(service)
    }

    fn cells(&self, service: &Value, now: i64) -> Option<Vec<Value>> {
        Some(cells::cells(service, now))
    }

    fn status_warnings(&self, service: &Value) -> Vec<String> {
        address_warnings::in_load_balancer(service)
    }
}
