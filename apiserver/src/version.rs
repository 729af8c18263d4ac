//! `/version`: the Kubernetes version that is served.

pub use base::version::GIT_VERSION;
use base::version::{MAJOR, Minor, fields};
use serde_json::{Value, json};

pub fn document() -> Value {
    let minor = Minor::current().number();
    let mut document = json!({
        "emulationMajor": MAJOR,
        "emulationMinor": minor.to_string(),
        "minCompatibilityMajor": MAJOR,
        "minCompatibilityMinor": (minor - 1).to_string(),
    });
    for (name, _, value) in fields() {
        document[name] = value.into();
    }
    document
}
