//! Policy of a namespace: the standards that its labels ask for.

use std::fmt;

use serde_json::Value;

use objects::fields::entry;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    #[default]
    Privileged,
    Baseline,
    Restricted,
}

impl Level {
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            "privileged" => Some(Self::Privileged),
            "baseline" => Some(Self::Baseline),
            "restricted" => Some(Self::Restricted),
            _ => None,
        }
    }
}

/// A level as it is in a minor version of Kubernetes; without one, the latest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Standard {
    pub level: Level,
    pub version: Option<u32>,
}

impl fmt::Display for Standard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.level {
            Level::Privileged => "privileged:",
            Level::Baseline => "baseline:",
            Level::Restricted => "restricted:",
        })?;
        match self.version {
            Some(version) => write!(f, "v1.{version}"),
            None => f.write_str("latest"),
        }
    }
}

/// Standards by what their violation leads to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Policy {
    /// The pod is refused.
    pub enforce: Standard,
    /// The client is warned.
    pub warn: Standard,
    /// The audit event is annotated.
    pub audit: Standard,
}

impl Policy {
    /// These defaults with the labels of a namespace. A level that cannot be read counts as the strictest
    /// where it is enforced, and as the mildest where it is warned of.
    pub fn in_namespace(self, namespace: &Value) -> Self {
        let label = |name: &str| {
            entry(namespace, "metadata.labels", &format!("pod-security.kubernetes.io/{name}"))
        };
        let standard = |mode: &str, default: Standard, unreadable: Level| Standard {
            level: label(mode)
                .map_or(default.level, |text| Level::parse(text).unwrap_or(unreadable)),
            version: label(&format!("{mode}-version"))
                .map_or(default.version, |text| text.strip_prefix("v1.")?.parse().ok()),
        };
        let enforce = standard("enforce", self.enforce, Level::Restricted);
        let mut warn = standard("warn", self.warn, Level::Privileged);
        // What would be refused as a pod is warned of in templates.
        let is_readable = label("enforce").is_some_and(|text| Level::parse(text).is_some());
        if label("warn").is_none() && is_readable && enforce.level > warn.level {
            warn.level = enforce.level;
            if label("warn-version").is_none() {
                warn.version = enforce.version;
            }
        }
        let audit = standard("audit", self.audit, Level::Privileged);
        Self { enforce, warn, audit }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn labels() {
        let policy = |labels: &[(&str, &str)]| {
            let labels = labels.iter().map(|(name, value)| {
                (format!("pod-security.kubernetes.io/{name}"), Value::from(*value))
            });
            let labels: serde_json::Map<String, Value> = labels.collect();
            let Policy { enforce, warn, .. } =
                Policy::default().in_namespace(&json!({"metadata": {"labels": labels}}));
            format!("{enforce} {warn}")
        };
        for (labels, wanted) in [
            (&[][..], "privileged:latest privileged:latest"),
            (&[("enforce", "baseline")], "baseline:latest baseline:latest"),
            (
                &[("enforce", "baseline"), ("enforce-version", "v1.25"), ("warn", "restricted")],
                "baseline:v1.25 restricted:latest",
            ),
            (&[("enforce", "strict"), ("warn", "strict")], "restricted:latest privileged:latest"),
        ] {
            assert_eq!(policy(labels), wanted);
        }
    }
}
