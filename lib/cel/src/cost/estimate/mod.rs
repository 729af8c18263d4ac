//! Estimates, before anything runs.
//!
//! They decide which rules a custom resource definition may have, so each number here is upstream's,
//! odd ones too: a field that is no text, list or map has the size 0, and the result of a function
//! whose size is not known is unbounded.

mod calls;
mod kubernetes;

use super::{LIST, MAP, OBJECT, Range};
use crate::check::{Checked, Reference};
use crate::environment::Variable;
use crate::schema::{Schema, Shape};
use crate::syntax::tree::{Expr, Fold, Id, Literal, Name};
use crate::types::Type;

pub fn estimate(checked: &Checked, variables: &[Variable]) -> Range {
    let count = checked.tree.len();
    let computed = variables.first().map_or(Place::Unknown, |first| Place::Computed(&first.schema));
    let mut estimator = Estimator {
        checked,
        variables,
        places: vec![computed; count],
        sizes: vec![None; count],
        entries: vec![None; count],
        locals: Vec::new(),
    };
    estimator.cost(checked.tree.root)
}

/// The path of a node's value in the data.
#[derive(Clone, Copy)]
enum Place<'a> {
    Unknown,
    Schema(&'a Schema),
    /// No variable. Upstream takes the first step of a path for a variable's name, so whatever is within
    /// such a value has this schema, the first variable's. Published rules depend on that.
    Computed(&'a Schema),
    /// Keys of a map. Upstream declares them without a length.
    Keys,
}

/// Sizes of what a list or map holds.
#[derive(Clone, Copy)]
struct Entries {
    is_list: bool,
    keys: Range,
    values: Range,
}

struct Local<'a> {
    name: Name,
    place: Place<'a>,
    size: Option<Range>,
    entries: Option<Entries>,
}

struct Estimator<'a> {
    checked: &'a Checked,
    variables: &'a [Variable],
    places: Vec<Place<'a>>,
    sizes: Vec<Option<Range>>,
    entries: Vec<Option<Entries>>,
    locals: Vec<Local<'a>>,
}

impl<'a> Place<'a> {
    fn size(self) -> Option<Range> {
        match self {
            Place::Unknown | Place::Computed(_) => None,
            Place::Schema(schema) => Some(Range::up_to(schema.max())),
            Place::Keys => Some(Range::exactly(0)),
        }
    }

    fn items(self) -> Self {
        match self {
            Place::Computed(first) => Place::Schema(first),
            Place::Schema(schema) => match schema.shape() {
                Shape::List(items, _) | Shape::Map(items) => Place::Schema(items),
                _ => Place::Unknown,
            },
            _ => Place::Unknown,
        }
    }

    fn field(self, name: &str) -> Self {
        match self {
            Place::Computed(first) => Place::Schema(first),
            Place::Schema(schema) => schema.member(name).map_or(Place::Unknown, Place::Schema),
            _ => Place::Unknown,
        }
    }
}

impl<'a> Estimator<'a> {
    fn kind(&self, id: Id) -> &'a Type {
        self.checked.kind(id)
    }

    fn local(&self, name: &str) -> Option<&Local<'a>> {
        self.locals.iter().rev().find(|local| local.name == name)
    }

    fn local_of(&self, id: Id) -> Option<&Local<'a>> {
        match self.checked.tree.expr(id) {
            Expr::Ident(name) => self.local(name),
            _ => None,
        }
    }

    fn place(&self, id: Id) -> Place<'a> {
        self.local_of(id).map_or(self.places[id as usize], |local| local.place)
    }

    fn size(&mut self, id: Id) -> Option<Range> {
        if let Some(size) = self.sizes[id as usize] {
            return Some(size);
        }
        if let Some(size) = literal_size(self.checked.tree.expr(id)) {
            return Some(size);
        }
        if let Some(size) = self.place(id).size() {
            self.sizes[id as usize] = Some(size);
            return Some(size);
        }
        if is_scalar(self.kind(id)) {
            return Some(Range::exactly(1));
        }
        self.local_of(id).and_then(|local| local.size)
    }

    fn size_or_unknown(&mut self, id: Id) -> Range {
        self.size(id).unwrap_or(Range::UNKNOWN)
    }

    fn entries(&self, id: Id) -> Option<Entries> {
        self.entries[id as usize].or_else(|| self.local_of(id).and_then(|local| local.entries))
    }

    fn cost(&mut self, id: Id) -> Range {
        let one = Range::exactly(1);
        match self.checked.tree.expr(id) {
            Expr::Invalid | Expr::Literal(_) => Range::exactly(0),
            Expr::Ident(name) => {
                if self.local(name).is_none() {
                    self.places[id as usize] = self.global(id);
                }
                one
            }
            Expr::Select { operand, field } => {
                let cost = self.cost(*operand);
                self.places[id as usize] = self.place(*operand).field(field);
                let counts = matches!(self.kind(*operand), Type::Map(..) | Type::Object(_));
                if counts { cost.plus(one) } else { cost }
            }
            Expr::Has { operand, .. } => self.cost(*operand),
            Expr::Call(call) => self.call(id, call),
            Expr::List(elements) => {
                let values: Vec<Id> = elements.iter().map(|element| element.value).collect();
                let (cost, values) = self.parts(&values);
                let entries = Entries { is_list: true, keys: one, values };
                self.entries[id as usize] = Some(entries);
                cost.plus(Range::exactly(LIST))
            }
            Expr::Map(entries) => {
                let keys: Vec<Id> = entries.iter().map(|entry| entry.key).collect();
                let values: Vec<Id> = entries.iter().map(|entry| entry.value).collect();
                let (key_cost, keys) = self.parts(&keys);
                let (value_cost, values) = self.parts(&values);
                self.entries[id as usize] = Some(Entries { is_list: false, keys, values });
                key_cost.plus(value_cost).plus(Range::exactly(MAP))
            }
            Expr::Object { fields, .. } => {
                let cost = |sum: Range, value| sum.plus(self.cost(value));
                let sum = fields.iter().map(|field| field.value).fold(Range::default(), cost);
                sum.plus(Range::exactly(OBJECT))
            }
            Expr::Fold(fold) if fold.is_binding(&self.checked.tree) => self.binding(id, fold),
            Expr::Fold(fold) => self.fold(id, fold),
        }
    }

    /// Upstream looks each name up in the schema of the first variable, that of a type too.
    fn global(&self, id: Id) -> Place<'a> {
        let index = match self.checked.reference(id) {
            Reference::Global(index) => *index,
            _ => 0,
        };
        self.variables.get(index).map_or(Place::Unknown, |variable| Place::Schema(&variable.schema))
    }

    /// The costs of values, and their sizes.
    fn parts(&mut self, ids: &[Id]) -> (Range, Range) {
        let mut cost = Range::default();
        let mut sizes: Option<Range> = None;
        for id in ids {
            cost = cost.plus(self.cost(*id));
            let size = self.size_or_unknown(*id);
            sizes = Some(sizes.map_or(size, |sizes| sizes.or(size)));
        }
        (cost, sizes.unwrap_or_default())
    }

    fn binding(&mut self, id: Id, fold: &'a Fold) -> Range {
        let cost = self.cost(fold.range).plus(self.cost(fold.init));
        self.name(&fold.accumulator, fold.init);
        let cost = cost.plus(self.cost(fold.result));
        let (size, entries) = (self.size(fold.result), self.entries(fold.result));
        self.locals.pop();
        self.sizes[id as usize] = self.sizes[id as usize].or(size);
        self.entries[id as usize] = entries;
        cost
    }

    fn name(&mut self, name: &Name, value: Id) {
        let (place, size, entries) = (self.place(value), self.size(value), self.entries(value));
        self.locals.push(Local { name: name.clone(), place, size, entries });
    }

    fn fold(&mut self, id: Id, fold: &'a Fold) -> Range {
        let cost = self.cost(fold.range).plus(self.cost(fold.init));
        self.name(&fold.accumulator, fold.init);
        let entries = self.entries(fold.range);
        let range = self.place(fold.range);
        let is_list = match entries {
            Some(entries) => entries.is_list,
            None => matches!(self.kind(fold.range), Type::List(_)),
        };
        let (keys, values) = (entries.map(|of| of.keys), entries.map(|of| of.values));
        let key_place = match range {
            Place::Computed(first) => Place::Schema(first),
            Place::Schema(schema) if matches!(schema.shape(), Shape::Map(_)) => Place::Keys,
            _ => Place::Unknown,
        };
        let mut local = |name: &Name, place, size| {
            self.locals.push(Local { name: name.clone(), place, size, entries: None });
        };
        match &fold.value {
            Some(value) => {
                local(&fold.variable, if is_list { Place::Unknown } else { key_place }, keys);
                local(value, range.items(), values);
            }
            None if is_list => local(&fold.variable, range.items(), values),
            None => local(&fold.variable, key_place, keys),
        }
        let round = self.cost(fold.condition).plus(self.cost(fold.step));
        let outside = self.locals.len() - 1 - usize::from(fold.value.is_some());
        self.locals.truncate(outside);
        let cost = cost.plus(self.cost(fold.result));
        self.locals.pop();
        let count = self.size_or_unknown(fold.range);
        match self.checked.tree.expr(fold.init) {
            Expr::Literal(_) => self.sizes[id as usize] = self.size(fold.init),
            Expr::List(_) | Expr::Map(_) => {
                self.sizes[id as usize] = Some(count);
                self.entries[id as usize] = self.entries(fold.step);
            }
            _ => {}
        }
        cost.plus(count.times(round))
    }
}

fn literal_size(expr: &Expr) -> Option<Range> {
    let size = match expr {
        Expr::Literal(Literal::String(text)) => text.chars().count(),
        Expr::Literal(Literal::Bytes(bytes)) => bytes.len(),
        Expr::Literal(_) => 1,
        Expr::List(elements) => elements.len(),
        Expr::Map(entries) => entries.len(),
        _ => return None,
    };
    Some(Range::exactly(size as u64))
}

fn is_scalar(kind: &Type) -> bool {
    match kind {
        Type::Bool | Type::Double | Type::Duration | Type::Int | Type::Timestamp | Type::Uint => {
            true
        }
        Type::Optional(inner) => is_scalar(inner),
        _ => false,
    }
}
