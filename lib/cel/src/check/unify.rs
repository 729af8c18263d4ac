//! Inference of type parameters.
//!
//! A parameter is bound to the first type that it meets, and later to a more general one if need be.
//! A failed comparison leaves no bindings behind.

use std::sync::Arc;

use crate::types::Type;

#[derive(Default)]
pub struct Bindings {
    /// By the number of the parameter.
    types: Vec<Option<Type>>,
    /// Earlier bindings, for backtracking.
    log: Vec<(u32, Option<Type>)>,
}

impl Bindings {
    /// A parameter that is new, and so many behind it.
    pub fn fresh(&mut self, count: u32) -> u32 {
        let first = self.types.len() as u32;
        self.types.resize(self.types.len() + count as usize, None);
        first
    }

    fn find(&self, number: u32) -> Option<&Type> {
        self.types.get(number as usize)?.as_ref()
    }

    fn bind(&mut self, number: u32, to: Type) {
        let before = self.types[number as usize].replace(to);
        self.log.push((number, before));
    }

    /// Whether each type fits where the other is wanted; binds parameters if all do.
    pub fn fit(&mut self, pairs: &[(&Type, &Type)]) -> bool {
        self.log.clear();
        let fits = pairs.iter().all(|(value, wanted)| self.fits(value, wanted));
        if !fits {
            while let Some((number, before)) = self.log.pop() {
                self.types[number as usize] = before;
            }
        }
        fits
    }

    fn fits(&mut self, value: &Type, wanted: &Type) -> bool {
        if let Type::Parameter(number) = wanted {
            match self.fits_parameter(value, *number) {
                (true, _) => return true,
                (false, true) => return false,
                (false, false) => {}
            }
        }
        if let Type::Parameter(number) = value {
            return self.fits_parameter(wanted, *number).0;
        }
        match (value, wanted) {
            (Type::Dyn | Type::Error, _) | (_, Type::Dyn | Type::Error) => true,
            (Type::Null, other) | (other, Type::Null) => is_nullable(other),
            (Type::Type(_), Type::Type(_)) => true,
            (Type::List(a), Type::List(b)) | (Type::Optional(a), Type::Optional(b)) => {
                self.fits(a, b)
            }
            (Type::Map(a, b), Type::Map(c, d)) => self.fits(a, c) && self.fits(b, d),
            (a, b) => a == b,
        }
    }

    /// Whether a type fits a parameter, and whether the parameter had a type already.
    fn fits_parameter(&mut self, kind: &Type, number: u32) -> (bool, bool) {
        if *kind == Type::Parameter(number) {
            return (true, true);
        }
        if let Some(bound) = self.find(number).cloned() {
            if *kind == bound {
                return (true, true);
            }
            if !self.fits(kind, &bound) {
                return (false, true);
            }
            let general = if is_more_general(kind, &bound) { kind.clone() } else { bound };
            if !self.contains(&general, number) {
                self.bind(number, general);
            }
            return (true, true);
        }
        if self.contains(kind, number) {
            return (false, false);
        }
        self.bind(number, kind.clone());
        (true, false)
    }

    /// Whether a parameter is a part of the type, so that it cannot be bound to it.
    fn contains(&self, kind: &Type, number: u32) -> bool {
        match kind {
            Type::Parameter(other) if *other == number => true,
            Type::Parameter(other) => {
                self.find(*other).is_some_and(|bound| self.contains(bound, number))
            }
            Type::List(inner) | Type::Optional(inner) | Type::Type(inner) => {
                self.contains(inner, number)
            }
            Type::Map(key, value) => self.contains(key, number) || self.contains(value, number),
            _ => false,
        }
    }

    /// The type with all bound parameters replaced.
    pub fn resolve(&self, kind: &Type) -> Type {
        let nested = |inner: &Arc<Type>| Arc::new(self.resolve(inner));
        match kind {
            Type::Parameter(number) => match self.find(*number) {
                Some(bound) => self.resolve(bound),
                None => kind.clone(),
            },
            Type::List(inner) => Type::List(nested(inner)),
            Type::Optional(inner) => Type::Optional(nested(inner)),
            Type::Type(inner) => Type::Type(nested(inner)),
            Type::Map(key, value) => Type::Map(nested(key), nested(value)),
            other => other.clone(),
        }
    }

    /// The same, with `dyn` for parameters that nothing is known of.
    pub fn settle(&self, kind: &Type) -> Type {
        replace(&self.resolve(kind), &|_| Type::Dyn)
    }
}

/// The type of a signature, with parameters that start at another number.
pub fn shifted(kind: &Type, by: u32) -> Type {
    replace(kind, &|number| Type::Parameter(number + by))
}

fn replace(kind: &Type, with: &impl Fn(u32) -> Type) -> Type {
    let nested = |inner: &Arc<Type>| Arc::new(replace(inner, with));
    match kind {
        Type::Parameter(number) => with(*number),
        Type::List(inner) => Type::List(nested(inner)),
        Type::Optional(inner) => Type::Optional(nested(inner)),
        Type::Type(inner) => Type::Type(nested(inner)),
        Type::Map(key, value) => Type::Map(nested(key), nested(value)),
        other => other.clone(),
    }
}

fn is_nullable(kind: &Type) -> bool {
    matches!(
        kind,
        Type::Null
            | Type::Object(_)
            | Type::Library(_)
            | Type::Optional(_)
            | Type::Timestamp
            | Type::Duration
    )
}

/// Whether the first type is the second, or has `dyn` in places of it.
pub fn is_more_general(a: &Type, b: &Type) -> bool {
    match (a, b) {
        (Type::Dyn | Type::Parameter(_), _) => true,
        (_, Type::Dyn | Type::Parameter(_)) => false,
        (Type::List(a), Type::List(b)) | (Type::Optional(a), Type::Optional(b)) => {
            is_more_general(a, b)
        }
        (Type::Map(a, b), Type::Map(c, d)) => is_more_general(a, c) && is_more_general(b, d),
        (Type::Type(_), Type::Type(_)) => true,
        (a, b) => a == b,
    }
}
