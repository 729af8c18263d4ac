//! Names of settings that the compiler has checked.

use std::fmt;

use crate::declaration::{self, Address, Declaration, Declared, Effect, Scope};

/// The [`Key`] of a setting, as in `key!("data-dir")`. A name that no field declares does not compile.
#[macro_export]
macro_rules! key {
    ($name:literal) => {{
        const KEY: $crate::Key<'static> =
            $crate::Key::declared($name).expect(concat!("there is no setting --", $name));
        KEY
    }};
}

/// An array with the [`key!`] of each name.
#[macro_export]
macro_rules! keys {
    ($($name:literal),* $(,)?) => { [$($crate::key!($name)),*] };
}

/// The name of a setting. It cannot be compared with a string, so code names a setting with [`key!`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Key<'a>(&'a str);

impl<'a> Key<'a> {
    /// Returns `None` if no field declares the name. A build without nodes lacks most declarations, and accepts
    /// any name: the default build checks the same code.
    pub const fn declared(name: &'a str) -> Option<Self> {
        if cfg!(feature = "node") && declaration::find(name).is_none() {
            return None;
        }
        Some(Self(name))
    }

    /// Wraps a name that is known only at run time, because a user or a record gave it. It may name no setting.
    ///
    /// The function is not `const`, so that a constant has to use [`key!`].
    pub fn unchecked(name: &'a str) -> Self {
        Self(name)
    }

    pub(crate) fn from_flag(flag: &'a clap::Arg) -> Self {
        Self(flag.get_long().unwrap_or_default())
    }

    pub const fn name(self) -> &'a str {
        self.0
    }

    /// The word `--NAME=VALUE`.
    pub fn flag(self, value: impl fmt::Display) -> String {
        format!("--{self}={value}")
    }

    pub fn declaration(self) -> Option<&'static Declaration> {
        declaration::find(self.0)
    }

    pub fn scope(self) -> Option<Scope> {
        self.declaration().map(|setting| setting.scope)
    }

    pub fn address(self) -> Option<Address> {
        self.declaration()?.address
    }

    /// True if the setting is a field of `T`, or of a struct within it.
    pub fn belongs_to<T: Declared>(self) -> bool {
        T::GROUP.contains(self)
    }

    pub(crate) fn opposite(self) -> Option<Key<'static>> {
        self.declaration()?.opposite.map(|key| key())
    }

    pub(crate) fn effect(self) -> Effect {
        self.declaration().map_or(Effect::WhileGiven, |setting| setting.effect)
    }
}

impl fmt::Display for Key<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.0)
    }
}

#[cfg(all(test, feature = "node"))]
mod tests {
    use super::*;

    #[test]
    fn only_the_full_name_of_a_setting_is_a_key() {
        for name in ["memory", "memory-budget", "manifests", "root-dir", "level", "log-level"] {
            assert!(Key::declared(name).is_some(), "{name}");
        }
        for name in ["", "memroy", "memor", "memoryy", "data_dir", "service-cidr", "folder"] {
            assert_eq!(Key::declared(name), None);
        }
    }
}
