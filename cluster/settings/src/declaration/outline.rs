//! The part of a declaration that every build needs to read a `coracle.yaml`.
//!
//! A build without nodes reads the same files, but cannot compile most structs of settings. It takes their outlines
//! from a generated file, which the test below keeps equal to the fields.

use crate::Key;

/// The path of a setting's own field in `coracle.yaml`, and the form of its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FileField {
    One(&'static str),
    /// A list of values.
    Each(&'static str),
    /// A boolean whose `false` turns the switch on.
    Unless(&'static str),
    /// A map whose entries, joined by `=`, are the values.
    Pairs(&'static str),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Outline {
    name: &'static str,
    pub file: Option<FileField>,
    pub is_ignored_in_tests: bool,
}

impl Outline {
    pub fn key(&self) -> Key<'static> {
        Key::unchecked(self.name)
    }
}

#[cfg(any(test, not(feature = "node")))]
const GENERATED: &[Outline] = {
    use FileField::{Each, One, Pairs, Unless};
    &include!("outlines.generated")
};

#[cfg(not(feature = "node"))]
pub(crate) fn outlines() -> &'static [Outline] {
    GENERATED
}

/// The settings that have a field in the file or that test clusters ignore, in the order of their names.
#[cfg(feature = "node")]
pub(crate) fn outlines() -> &'static [Outline] {
    use base::order::Order;

    static ALL: std::sync::OnceLock<Vec<Outline>> = std::sync::OnceLock::new();
    ALL.get_or_init(|| {
        let mut all = Vec::new();
        super::group::for_each(&mut |setting| {
            let super::Declaration { name, file, is_ignored_in_tests, .. } = *setting;
            if file.is_some() || is_ignored_in_tests {
                all.push(Outline { name, file, is_ignored_in_tests });
            }
        });
        all.order_by_key(|setting| setting.name);
        all.dedup(); // Roles share structs.
        all
    })
}

#[cfg(all(test, feature = "node"))]
mod tests {
    use super::*;

    #[test]
    fn the_generated_outlines_are_those_of_the_fields() {
        const HEAD: &str = "// Generated from the fields by the test in outline.rs.";
        const FILE: &str =
            concat!(env!("CARGO_MANIFEST_DIR"), "/src/declaration/outlines.generated");
        if GENERATED != outlines() {
            let rows: Vec<String> =
                outlines().iter().map(|row| format!("    {row:?},\n")).collect();
            std::fs::write(FILE, format!("{HEAD}\n[\n{}]\n", rows.concat())).expect(FILE);
            panic!("{FILE} was out of date, and has been written again; commit it");
        }
    }
}
