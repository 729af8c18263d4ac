//! The Kubernetes version that every component reports.

pub use kubernetes::{GIT_VERSION, MAJOR, MINOR, Minor, is_enabled};

/// The fields of upstream's `version.Info`: the name in JSON, the name as a label, and the value.
pub fn fields() -> [(&'static str, &'static str, String); 9] {
    let platform = format!("{}/{}", std::env::consts::OS, go_architecture());
    [
        ("major", "major", MAJOR.to_owned()),
        ("minor", "minor", Minor::current().number().to_string()),
        ("gitVersion", "git_version", Minor::current().git_version()),
        ("gitCommit", "git_commit", String::new()),
        ("gitTreeState", "git_tree_state", "clean".to_owned()),
        ("buildDate", "build_date", "1970-01-01T00:00:00Z".to_owned()),
        ("goVersion", "go_version", "none".to_owned()),
        ("compiler", "compiler", "rustc".to_owned()),
        ("platform", "platform", platform),
    ]
}

/// Go's name of the architecture, which clients compare.
fn go_architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}
