//! CEL selectors, and a device as they see it.

use std::collections::BTreeMap;

use cel::{Environment, Failure, Lookup, Map, Program, Schema, Variables};
use client::light::Amount;
use client::light::resource_slice::Attribute;

use super::inventory::Device;

pub(super) struct Selector(Program);

impl Selector {
    /// The API server has checked the types.
    pub fn compile(expression: &str) -> Result<Self, cel::Error> {
        let environment = Environment::stored().with_bind().variable("device", Schema::any());
        environment.compile(expression).map(Self)
    }

    pub fn matches(&self, device: &Device) -> Result<bool, String> {
        let view = cel::Value::map([
            ("driver".into(), cel::Value::string(device.id()[0])),
            ("allowMultipleAllocations".into(), cel::Value::Bool(device.is_shared)),
            ("attributes".into(), cel::Value::Map(Map::Lookup(&device.attributes))),
            ("capacity".into(), cel::Value::Map(Map::Lookup(&device.capacity))),
        ]);
        let mut budget = cel::CALL_LIMIT;
        let value = self.0.evaluate(&Variables::new().value("device", view), &mut budget);
        let value = value.map_err(|error| error.to_string())?;
        value.as_bool().ok_or_else(|| "the result is not a bool".to_owned())
    }
}

/// Attributes or capacities by domain. An unknown domain is an empty map.
#[derive(Debug, Default)]
pub(super) struct Domains(BTreeMap<String, Names>);

#[derive(Debug, Default)]
struct Names(BTreeMap<String, Entry>);

#[derive(Debug, PartialEq)]
pub(super) enum Entry {
    Attribute(Attribute),
    Capacity(Amount),
}

/// Domain and identifier of a name; without a domain it is in the driver's.
pub(super) fn qualified<'a>(name: &'a str, driver: &'a str) -> (&'a str, &'a str) {
    name.split_once('/').unwrap_or((driver, name))
}

impl Domains {
    pub fn of<T>(all: &BTreeMap<String, T>, driver: &str, entry: fn(&T) -> Entry) -> Self {
        let mut domains = Self::default();
        for (name, value) in all {
            let (domain, name) = qualified(name, driver);
            domains.0.entry(domain.to_owned()).or_default().0.insert(name.to_owned(), entry(value));
        }
        domains
    }

    pub fn find(&self, (domain, name): (&str, &str)) -> Option<&Entry> {
        self.0.get(domain)?.0.get(name)
    }
}

impl Lookup for Domains {
    fn get(&self, domain: &str) -> Option<Result<cel::Value<'_>, Failure>> {
        static EMPTY: Names = Names(BTreeMap::new());
        Some(Ok(cel::Value::Map(Map::Lookup(self.0.get(domain).unwrap_or(&EMPTY)))))
    }

    fn keys(&self) -> Vec<&str> {
        self.0.keys().map(String::as_str).collect()
    }
}

impl Lookup for Names {
    fn get(&self, name: &str) -> Option<Result<cel::Value<'_>, Failure>> {
        let value = match self.0.get(name)? {
            Entry::Capacity(amount) => amount.0.map(cel::Value::quantity),
            Entry::Attribute(one) => (one.int.map(cel::Value::Int))
                .or(one.bool.map(cel::Value::Bool))
                .or(one.string.as_deref().map(cel::Value::string))
                .or_else(|| cel::Value::semver(one.version.as_deref()?)),
        };
        value.map(Ok)
    }

    fn keys(&self) -> Vec<&str> {
        self.0.keys().map(String::as_str).collect()
    }
}
