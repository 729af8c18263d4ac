//! `/version`: the Kubernetes version that is served.

pub use base::version::GIT_VERSION;
use base::version::{MAJOR, MINOR, fields};
use serde_json::{Value, json};

pub fn document() -> Value {
    let mut document = json!({
        "emulationMajor": MAJOR,
        "emulationMinor": MINOR,
        "minCompatibilityMajor": MAJOR,
        "minCompatibilityMinor": kubernetes::previous_minor().to_string(),
    });
    for (name, _, value) in fields() {
        document[name] = value.into();
    }
    document
}
