//! Type checker: gives each node of a tree its type, each name its meaning and each call its
//! overloads. Errors have cel-go's words and places.

mod calls;
mod format;
mod literals;
mod unify;

use std::borrow::Cow;

use crate::environment::Environment;
use crate::library::Overload;
use crate::syntax::parser::Fault;
use crate::syntax::tree::{Element, Entry, Expr, Field, Fold, Id, Literal, Name, Tree};
use crate::types::{Object, Type};
use unify::{Bindings, is_more_general};

/// The resolved reference of a node.
#[derive(Clone, Debug, Default)]
pub enum Reference {
    #[default]
    None,
    /// A variable of the environment, by its position there.
    Global(usize),
    /// A variable of a macro.
    Local,
    /// A type, by its name.
    Type(Name),
    /// The overloads of a function that can match.
    Call(Vec<&'static Overload>),
}

#[derive(Debug)]
pub struct Checked {
    pub tree: Tree,
    /// By node.
    pub types: Vec<Type>,
    pub references: Vec<Reference>,
}

impl Checked {
    pub fn kind(&self, id: Id) -> &Type {
        &self.types[id as usize]
    }

    pub fn reference(&self, id: Id) -> &Reference {
        &self.references[id as usize]
    }
}

pub fn check(environment: &Environment, tree: Tree) -> Result<Checked, Vec<Fault>> {
    let count = tree.len();
    let root = tree.root;
    let mut checker = Checker {
        environment,
        tree,
        types: vec![Type::Error; count],
        references: vec![Reference::None; count],
        bindings: Bindings::default(),
        locals: Vec::new(),
        faults: Vec::new(),
    };
    checker.check(root);
    let Checker { tree, types, references, bindings, faults, .. } = checker;
    if !faults.is_empty() {
        return Err(faults);
    }
    let types = types.iter().map(|kind| bindings.settle(kind)).collect();
    let checked = Checked { tree, types, references };
    let faults = literals::faults(&checked);
    if faults.is_empty() { Ok(checked) } else { Err(faults) }
}

struct Checker<'a> {
    environment: &'a Environment,
    tree: Tree,
    types: Vec<Type>,
    references: Vec<Reference>,
    bindings: Bindings,
    /// Variables of the macros around the current node, the innermost last.
    locals: Vec<(Name, Type)>,
    faults: Vec<Fault>,
}

impl Checker<'_> {
    fn fault(&mut self, at: u32, message: String) {
        self.faults.push(Fault { at: Some(at), message });
    }

    fn fault_at(&mut self, id: Id, message: String) {
        self.fault(self.tree.node(id).at, message);
    }

    fn kind(&self, id: Id) -> Type {
        self.types[id as usize].clone()
    }

    fn set(&mut self, id: Id, kind: Type, reference: Reference) {
        self.types[id as usize] = kind;
        self.references[id as usize] = reference;
    }

    fn fits(&mut self, value: &Type, wanted: &Type) -> bool {
        self.bindings.fit(&[(value, wanted)])
    }

    fn mismatch(&mut self, id: Id, expected: &Type, found: &Type) {
        let (expected, found) = (expected.checked(), found.checked());
        self.fault_at(id, format!("expected type '{expected}' but found '{found}'"));
    }

    fn undeclared(&mut self, id: Id, name: &str) -> Type {
        self.fault_at(id, format!("undeclared reference to '{name}' (in container '')"));
        Type::Error
    }

    fn check(&mut self, id: Id) {
        let kind = match self.tree.expr(id).clone() {
            Expr::Invalid => Type::Error,
            Expr::Literal(literal) => of_literal(&literal),
            Expr::Ident(name) => return self.ident(id, &name),
            Expr::Select { operand, field } => return self.select(id, operand, &field),
            Expr::Has { operand, field } => {
                self.field(id, operand, &field);
                Type::Bool
            }
            Expr::Call(call) => return self.call(id, call),
            Expr::List(elements) => self.list(&elements),
            Expr::Map(entries) => self.map(&entries),
            Expr::Object { name, fields } => self.object(id, &name, &fields),
            Expr::Fold(fold) => self.fold(&fold),
        };
        self.types[id as usize] = kind;
    }

    fn ident(&mut self, id: Id, name: &str) {
        if let Some((kind, reference)) = self.resolve(name) {
            return self.set(id, kind, reference);
        }
        let kind = self.undeclared(id, name);
        self.set(id, kind, Reference::None);
    }

    fn local(&self, name: &str) -> Option<&Type> {
        self.locals.iter().rev().find(|(local, _)| local == name).map(|(_, kind)| kind)
    }

    /// A leading dot skips the variables of macros.
    fn resolve(&self, name: &str) -> Option<(Type, Reference)> {
        if let Some(kind) = self.local(name) {
            return Some((kind.clone(), Reference::Local));
        }
        self.environment.resolve(name.strip_prefix('.').unwrap_or(name))
    }

    fn select(&mut self, id: Id, operand: Id, field: &str) {
        // A variable can have dots in its name.
        if let Some(name) = self.tree.qualified_name(id) {
            let first = name.split('.').next().unwrap_or_default();
            if self.local(first).is_none()
                && let Some((kind, reference)) = self.resolve(&name)
            {
                self.tree.replace(id, Expr::Ident(Cow::Owned(name)));
                return self.set(id, kind, reference);
            }
        }
        let kind = self.field(id, operand, field);
        self.types[id as usize] = self.bindings.resolve(&kind);
    }

    /// The type of a field, an optional one of an optional object.
    fn field(&mut self, id: Id, operand: Id, field: &str) -> Type {
        self.check(operand);
        let target = self.bindings.resolve(&self.kind(operand));
        match &target {
            Type::Optional(inner) => Type::optional(self.field_of(id, inner, field)),
            target => self.field_of(id, target, field),
        }
    }

    fn field_of(&mut self, id: Id, target: &Type, field: &str) -> Type {
        match target {
            Type::Map(_, value) => value.as_ref().clone(),
            Type::Object(object) => match object.field(field) {
                Some(kind) => kind,
                None => {
                    self.fault_at(id, format!("undefined field '{field}'"));
                    Type::Error
                }
            },
            Type::Library(library) if library.is_object() => {
                let name = library.name();
                self.fault_at(id, format!("unexpected failed resolution of '{name}'"));
                Type::Error
            }
            Type::Parameter(_) => {
                self.fits(&Type::Dyn, target);
                Type::Dyn
            }
            Type::Dyn | Type::Error => Type::Dyn,
            other => {
                let kind = other.checked();
                self.fault_at(id, format!("type '{kind}' does not support field selection"));
                Type::Dyn
            }
        }
    }

    /// The type for both, `dyn` if there is no other.
    fn join(&mut self, before: Option<Type>, kind: Type) -> Option<Type> {
        let Some(before) = before else { return Some(kind) };
        if !self.fits(&before, &kind) {
            return Some(Type::Dyn);
        }
        Some(if is_more_general(&before, &kind) { before } else { kind })
    }

    /// The type of a value after `?`, which has to be optional.
    fn unwrapped(&mut self, id: Id, optional: bool) -> Type {
        match self.kind(id) {
            Type::Optional(inner) if optional => inner.as_ref().clone(),
            kind if optional && kind != Type::Dyn => {
                self.mismatch(id, &Type::optional(kind.clone()), &kind);
                kind
            }
            kind => kind,
        }
    }

    fn list(&mut self, elements: &[Element]) -> Type {
        let mut joined = None;
        for element in elements {
            self.check(element.value);
            let kind = self.unwrapped(element.value, element.optional);
            joined = self.join(joined, kind);
        }
        Type::list(joined.unwrap_or_else(|| Type::Parameter(self.bindings.fresh(1))))
    }

    fn map(&mut self, entries: &[Entry]) -> Type {
        let (mut keys, mut values) = (None, None);
        for entry in entries {
            self.check(entry.key);
            let key = self.kind(entry.key);
            keys = self.join(keys, key);
            self.check(entry.value);
            let value = self.unwrapped(entry.value, entry.optional);
            values = self.join(values, value);
        }
        let mut free = || Type::Parameter(self.bindings.fresh(1));
        Type::map(keys.unwrap_or_else(&mut free), values.unwrap_or_else(free))
    }

    fn object(&mut self, id: Id, name: &str, fields: &[Field]) -> Type {
        let name = name.strip_prefix('.').unwrap_or(name);
        let Some(schema) = self.environment.object(name) else {
            return self.undeclared(id, name);
        };
        let object = Object { name: name.into(), schema };
        for field in fields {
            self.check(field.value);
            let wanted = object.field(&field.name);
            if wanted.is_none() {
                self.fault(field.at, format!("undefined field '{}'", field.name));
            }
            let wanted = wanted.unwrap_or(Type::Error);
            let kind = self.unwrapped(field.value, field.optional);
            if !self.fits(&wanted, &kind) {
                let (name, wanted, kind) = (&field.name, wanted.checked(), kind.checked());
                let message = format!(
                    "expected type of field '{name}' is '{wanted}' but provided type is '{kind}'"
                );
                self.fault(field.at, message);
            }
        }
        Type::Object(object)
    }

    fn fold(&mut self, fold: &Fold) -> Type {
        self.check(fold.range);
        self.check(fold.init);
        let range = self.bindings.resolve(&self.kind(fold.range));
        let accumulated = self.kind(fold.init);
        self.locals.push((fold.accumulator.clone(), accumulated.clone()));
        let two = fold.value.is_some();
        let (variable, value) = match &range {
            Type::List(item) if two => (Type::Int, item.as_ref().clone()),
            Type::List(item) => (item.as_ref().clone(), Type::Error),
            Type::Map(key, value) => (key.as_ref().clone(), value.as_ref().clone()),
            Type::Dyn | Type::Error | Type::Parameter(_) => {
                self.fits(&Type::Dyn, &range);
                (Type::Dyn, Type::Dyn)
            }
            other => {
                let message = format!(
                    "expression of type '{}' cannot be range of a comprehension (must be list, map, or \
                     dynamic)",
                    other.checked()
                );
                self.fault_at(fold.range, message);
                (Type::Error, Type::Error)
            }
        };
        let outside = self.locals.len();
        self.locals.push((fold.variable.clone(), variable));
        self.locals.extend(fold.value.iter().map(|name| (name.clone(), value.clone())));
        for (part, wanted) in [(fold.condition, Type::Bool), (fold.step, accumulated)] {
            self.check(part);
            let kind = self.kind(part);
            if !self.fits(&wanted, &kind) {
                self.mismatch(part, &wanted, &kind);
            }
        }
        self.locals.truncate(outside);
        self.check(fold.result);
        self.locals.pop();
        self.bindings.resolve(&self.kind(fold.result))
    }
}

fn of_literal(literal: &Literal) -> Type {
    match literal {
        Literal::Null => Type::Null,
        Literal::Bool(_) => Type::Bool,
        Literal::Int(_) => Type::Int,
        Literal::Uint(_) => Type::Uint,
        Literal::Double(_) => Type::Double,
        Literal::String(_) => Type::String,
        Literal::Bytes(_) => Type::Bytes,
    }
}
