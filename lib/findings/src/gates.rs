//! Feature gates, which pass at their defaults.

use kubernetes::Minor;

use crate::Findings;

/// Gates whose verdict depends on the version of Kubernetes, each after its field.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Gates(pub(crate) Vec<(String, String)>);

fn is_default(gate: &str, version: Minor) -> bool {
    let (name, value) = gate.split_once('=').unwrap_or_default();
    version.gate(name).is_some_and(|default| value.parse() == Ok(default))
}

fn refusal(gate: &str, version: &str) -> String {
    format!("{gate} is no default of {version}, and features cannot be chosen; leave it out")
}

impl Gates {
    /// Adds `others`, with `origin` before their fields.
    pub fn append(&mut self, origin: &str, others: Self) {
        self.0.extend(others.0.into_iter().map(|(field, gate)| (format!("{origin}{field}"), gate)));
    }

    pub fn judge(self, version: Minor, findings: &mut Findings) {
        for (field, gate) in self.0.iter().filter(|(_, gate)| !is_default(gate, version)) {
            findings.refuse(field, refusal(gate, &format!("Kubernetes {version}")));
        }
    }
}

impl Findings {
    /// Refuses each gate of `A=true,B=false` that is no version's default. [`Self::finish`] judges the others by the
    /// version of this process, unless [`Self::take_gates`] has taken them.
    pub fn feature_gates(&mut self, field: &str, gates: &str) {
        for gate in gates.split(',').map(str::trim).filter(|gate| !gate.is_empty()) {
            let mut versions = (Minor::OLDEST.number()..).map_while(Minor::new);
            match versions.any(|version| is_default(gate, version)) {
                true => self.gates.0.push((field.to_owned(), gate.to_owned())),
                false => self.refuse(field, refusal(gate, "this Kubernetes version")),
            }
        }
    }

    /// For a reader that learns the version later.
    pub fn take_gates(&mut self) -> Gates {
        std::mem::take(&mut self.gates)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gates_pass_at_the_defaults_of_the_version() {
        for (gates, version, is_refused) in [
            ("RotateKubeletServerCertificate=true, AllAlpha=false", Minor::NEWEST, false),
            ("RotateKubeletServerCertificate=false", Minor::NEWEST, true),
            ("Sideways=false", Minor::NEWEST, true),
            ("ImageVolume=false", Minor::NEWEST, true),
            ("ImageVolume=false", Minor::OLDEST, false),
            ("ImageVolume=true", Minor::OLDEST, true),
        ] {
            let mut findings = Findings::default();
            findings.feature_gates("featureGates", gates);
            findings.take_gates().judge(version, &mut findings);
            assert_eq!(findings.has_refusals(), is_refused, "{gates} in {version}");
        }
    }
}
