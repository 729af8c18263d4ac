//! The collector of refused and ignored settings.

use std::fmt::{self, Display};

use crate::Gates;

/// Refusals that a message lists. A file of another kind altogether may have thousands.
pub(crate) const MAX_LISTED: usize = 100;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    /// Each a field, which is empty for the file as a whole, and the reason.
    refused: Vec<(String, String)>,
    ignored: Vec<String>,
    pub(crate) gates: Gates,
}

/// All refused settings of a file, each on a line.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct Refusals(Findings);

/// The settings of an accepted file that have no effect.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[must_use = "no setting is ignored silently"]
pub struct Ignored(Vec<String>);

impl Findings {
    /// `field` is a path in the file's own names; `reason` ends with the way out.
    pub fn refuse(&mut self, field: impl Display, reason: impl Display) {
        self.add_refusal(&field, &reason);
    }

    fn add_refusal(&mut self, field: &dyn Display, reason: &dyn Display) {
        let refusal = (field.to_string(), reason.to_string());
        if !self.refused.iter().take(MAX_LISTED).any(|known| *known == refusal) {
            self.refused.push(refusal);
        }
    }

    /// Refuses a path that the kind does not have. `known` are its paths, among which a misspelt one is looked for.
    pub fn unknown<'a>(&mut self, field: &str, known: impl IntoIterator<Item = &'a str>) {
        match known.into_iter().find(|name| is_misspelling(field, name)) {
            Some(name) => self.refuse(field, format!("unknown field; write {name}")),
            None => self.refuse(field, "unknown field; check its spelling and its indentation"),
        }
    }

    /// Notes tuning that has no effect here.
    pub fn ignore(&mut self, field: impl Display) {
        let field = field.to_string();
        if !self.ignored.contains(&field) {
            self.ignored.push(field);
        }
    }

    /// The value of a check that has passed. An error is noted with its causes as the refusal of `field`.
    pub fn check<T>(&mut self, field: impl Display, checked: Result<T, impl Display>) -> Option<T> {
        checked.map_err(|reason| self.refuse(field, format!("{reason:#}"))).ok()
    }

    /// Adds the findings of the part of the file at `path`, which may be empty.
    pub fn include(&mut self, path: &str, part: Self) {
        let below = |field: String| match (path, field.as_str()) {
            ("", _) => field,
            (_, "") => path.to_owned(),
            _ => format!("{path}.{field}"),
        };
        part.refused.into_iter().for_each(|(field, reason)| self.refuse(below(field), reason));
        part.ignored.into_iter().for_each(|field| self.ignore(below(field)));
        self.gates.0.extend(part.gates.0.into_iter().map(|(field, gate)| (below(field), gate)));
    }

    pub fn has_refusals(&self) -> bool {
        !self.refused.is_empty()
    }

    pub fn finish(mut self) -> Result<Ignored, Refusals> {
        self.take_gates().judge(kubernetes::Minor::current(), &mut self);
        if self.has_refusals() { Err(Refusals(self)) } else { Ok(Ignored(self.ignored)) }
    }
}

/// True if the texts differ in letter case, or by one letter that is missing, added or wrong.
pub fn is_misspelling(given: &str, known: &str) -> bool {
    let [given, known] = [given, known].map(|text| text.to_ascii_lowercase().into_bytes());
    let head = given.iter().zip(&known).take_while(|(one, other)| one == other).count();
    let (given, known) = (&given[head..], &known[head..]);
    let pairs = given.iter().rev().zip(known.iter().rev());
    given.len().max(known.len()) - pairs.take_while(|(one, other)| one == other).count() <= 1
}

impl Refusals {
    /// The refusal of one field, or of the whole file if `field` is empty.
    pub fn of(field: impl Display, reason: impl Display) -> Self {
        let mut findings = Findings::default();
        findings.refuse(field, reason);
        Self(findings)
    }
}

impl From<Refusals> for Findings {
    fn from(refusals: Refusals) -> Self {
        refusals.0
    }
}

impl From<Ignored> for Findings {
    fn from(ignored: Ignored) -> Self {
        Self { ignored: ignored.0, ..Self::default() }
    }
}

impl Display for Refusals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = &self.0.refused;
        let indent = if all.len() > 1 { "\n  " } else { "" };
        if all.len() > 1 {
            write!(f, "{} settings are refused:", all.len())?;
        }
        for (field, reason) in all.iter().take(MAX_LISTED) {
            let colon = if field.is_empty() { "" } else { ": " };
            let reason = if all.len() > 1 { reason.replace('\n', indent) } else { reason.clone() };
            write!(f, "{indent}{field}{colon}{reason}")?;
        }
        match all.len().saturating_sub(MAX_LISTED) {
            0 => Ok(()),
            rest => write!(f, "{indent}and {rest} more"),
        }
    }
}

impl Ignored {
    /// The one warning about a file, if it needs one.
    pub fn warning(&self) -> Option<String> {
        let fields = self.0.join(", ");
        (!self.0.is_empty()).then(|| format!("these settings have no effect here: {fields}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_come_at_once_and_tuning_is_one_warning() {
        let (mut file, mut part) = (Findings::default(), Findings::default());
        part.ignore("qps");
        file.ignore("burst");
        file.include("client", part.clone());
        let warning = file.clone().finish().expect("accepted").warning();
        assert_eq!(
            warning.as_deref(),
            Some("these settings have no effect here: burst, client.qps")
        );
        assert_eq!(part.check("port", Err::<(), _>("use 0")), None);
        file.include("client", part);
        assert_eq!(file.clone().finish().expect_err("one").to_string(), "client.port: use 0");
        file.refuse("", "it is cut off");
        let both = "2 settings are refused:\n  client.port: use 0\n  it is cut off";
        assert_eq!(file.finish().expect_err("two").to_string(), both);
        assert_eq!(Findings::default().finish().expect("accepted").warning(), None);
    }

    #[test]
    fn a_misspelt_field_is_told_its_name() {
        for (given, advice) in [
            ("maxPod", "write maxPods"),
            ("MaxPods", "write maxPods"),
            ("maxPads", "write maxPods"),
            ("maxxPods", "write maxPods"),
            ("pods", "its indentation"),
        ] {
            let mut findings = Findings::default();
            findings.unknown(given, ["port", "maxPods"]);
            let refusal = findings.finish().expect_err(given).to_string();
            assert!(refusal.ends_with(advice), "{refusal}");
        }
    }
}
