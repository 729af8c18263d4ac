//! The part of a view's decoder that all views share. Only the code that `#[view]` generates calls it.
//!
//! serde's derive compiles an enum of the fields with its visitor, a reader of sequences and a wrapper type for each
//! nullable field, which takes about 4 kB for each of several hundred views. Here the keys are read by one function,
//! and the values by one function for each type. Results and errors are those of the derive, except that a list is
//! never taken for a struct.

use std::fmt;

use serde::de::{DeserializeSeed, Error, IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};

/// The fields of a view while it is read, each in an `Option`. Defaults are filled in afterwards, because some of them
/// allocate or take a lock.
pub trait Slots {
    const VIEW: &'static str;
    /// The names in JSON. There are at most 64, since one word records which ones were seen.
    const FIELDS: &'static [&'static str];

    /// Reads the value of `FIELDS[index]`.
    fn read<'de, D: Deserializer<'de>>(&mut self, index: usize, value: D) -> Result<(), D::Error>;
}

/// Reads an object into `slots`.
#[inline]
pub fn fill<'de, D: Deserializer<'de>, S: Slots>(object: D, slots: &mut S) -> Result<(), D::Error> {
    object.deserialize_struct(S::VIEW, S::FIELDS, Object(slots))
}

/// Reads one value. `null` leaves the slot empty.
#[inline(never)]
pub fn read<'de, D, T>(value: D, slot: &mut Option<T>) -> Result<(), D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de>,
{
    *slot = Option::deserialize(value)?;
    Ok(())
}

/// Reads a list without spare capacity: a growing list reserves room for four even if it has one item.
#[inline(never)]
pub fn read_list<'de, D, T>(value: D, slot: &mut Option<Vec<T>>) -> Result<(), D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de>,
{
    read(value, slot)?;
    if let Some(list) = slot {
        list.shrink_to_fit();
    }
    Ok(())
}

struct Object<'a, S>(&'a mut S);

impl<'de, S: Slots> Visitor<'de> for Object<'_, S> {
    type Value = ();

    #[inline]
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        expecting(S::VIEW, f)
    }

    #[inline]
    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        let mut seen = 0;
        while let Some(index) = next_field(&mut map, S::FIELDS, &mut seen)? {
            map.next_value_seed(Field { slots: &mut *self.0, index })?;
        }
        Ok(())
    }
}

fn expecting(view: &str, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    write!(f, "struct {view}")
}

/// Skips to the next key that is among `fields`, and returns its index. `seen` has a bit for each index.
#[inline(never)]
fn next_field<'de, A: MapAccess<'de>>(
    map: &mut A,
    fields: &'static [&'static str],
    seen: &mut u64,
) -> Result<Option<usize>, A::Error> {
    while let Some(known) = map.next_key_seed(Key { fields })? {
        let Some(index) = known else {
            map.next_value::<IgnoredAny>()?;
            continue;
        };
        if *seen & (1 << index) != 0 {
            return Err(Error::duplicate_field(fields[index]));
        }
        *seen |= 1 << index;
        return Ok(Some(index));
    }
    Ok(None)
}

/// Reads a key as its index in `fields`.
struct Key {
    fields: &'static [&'static str],
}

impl<'de> DeserializeSeed<'de> for Key {
    type Value = Option<usize>;

    fn deserialize<D: Deserializer<'de>>(self, key: D) -> Result<Self::Value, D::Error> {
        key.deserialize_identifier(self)
    }
}

impl Visitor<'_> for Key {
    type Value = Option<usize>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("field identifier")
    }

    fn visit_str<E>(self, key: &str) -> Result<Self::Value, E> {
        Ok(self.fields.iter().position(|field| *field == key))
    }
}

struct Field<'a, S> {
    slots: &'a mut S,
    index: usize,
}

impl<'de, S: Slots> DeserializeSeed<'de> for Field<'_, S> {
    type Value = ();

    #[inline]
    fn deserialize<D: Deserializer<'de>>(self, value: D) -> Result<(), D::Error> {
        self.slots.read(self.index, value)
    }
}
