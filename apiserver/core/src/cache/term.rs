//! The conditions of selectors by which objects and watchers can be looked up.

use std::borrow::Cow;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use base::order::Order;
use objects::selector::{Operator, Requirement};

use super::Entry;

/// Values of one term. A longer `in` is looked up by its key alone.
const MAX_VALUES: usize = 256;

/// A property of an object that its entry has.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Attribute<'a> {
    Namespace,
    Name,
    /// A selectable field, by its position in the row.
    Field(usize),
    Label(Cow<'a, str>),
    /// Empty for an object with this label, and absent otherwise.
    HasLabel(Cow<'a, str>),
}

impl Attribute<'_> {
    pub(super) fn value<'e>(&self, entry: &'e Entry) -> Option<&'e str> {
        match self {
            Self::Namespace => Some(entry.namespace()),
            Self::Name => Some(entry.name()),
            Self::Field(at) => Some(entry.field_at(*at).unwrap_or_default()),
            Self::Label(key) => entry.label(key),
            Self::HasLabel(key) => entry.label(key).map(|_| ""),
        }
    }

    /// Stands for the attribute with this value in a look-up. A collision only costs time, because
    /// every result of a look-up is checked.
    pub(super) fn digest(&self, value: &str) -> u64 {
        BuildHasherDefault::<DefaultHasher>::new().hash_one((self, value))
    }
}

/// The condition that an attribute has one of some values.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Term {
    pub(super) attribute: Attribute<'static>,
    /// Sorted and distinct.
    pub(super) values: Vec<String>,
}

impl Term {
    pub fn equals(attribute: Attribute<'static>, value: &str) -> Self {
        Self { attribute, values: vec![value.to_owned()] }
    }

    /// A term that holds for every object that meets the requirement. A negation has none.
    pub fn implied_by(requirement: &Requirement) -> Option<Self> {
        let key = Cow::Owned(requirement.key().to_owned());
        let names_values = match requirement.operator() {
            Operator::Equals | Operator::DoubleEquals | Operator::In => true,
            Operator::Exists | Operator::Gt | Operator::Lt => false,
            Operator::NotEquals | Operator::NotIn | Operator::DoesNotExist => return None,
        };
        if !names_values || requirement.values().len() > MAX_VALUES {
            return Some(Self::equals(Attribute::HasLabel(key), ""));
        }
        let mut values = requirement.values().to_vec();
        values.order();
        values.dedup();
        Some(Self { attribute: Attribute::Label(key), values })
    }

    pub(super) fn holds_for(&self, entry: &Entry) -> bool {
        let Some(found) = self.attribute.value(entry) else { return false };
        self.values.binary_search_by(|value| value.as_str().cmp(found)).is_ok()
    }

    pub(super) fn digests(&self) -> impl Iterator<Item = u64> {
        self.values.iter().map(|value| self.attribute.digest(value))
    }
}
