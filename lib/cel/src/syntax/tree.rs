//! Syntax tree, after macros: nodes in one list, which refer to each other by position.

use std::borrow::Cow;

use base::order::Order;

/// Position of a node in its tree.
pub type Id = u32;

/// An identifier, or the name of a function; those of operators are like `_+_`.
pub type Name = Cow<'static, str>;

#[derive(Debug, Default)]
pub struct Tree {
    nodes: Vec<Node>,
    pub root: Id,
}

#[derive(Clone, Debug)]
pub struct Node {
    /// The position for errors: the byte offset of the operator, dot, bracket or word.
    pub at: u32,
    pub expr: Expr,
}

#[derive(Clone, Debug)]
pub enum Expr {
    /// A part with an error, which is reported elsewhere.
    Invalid,
    Literal(Literal),
    Ident(Name),
    Select {
        operand: Id,
        field: Name,
    },
    /// `has(operand.field)`
    Has {
        operand: Id,
        field: Name,
    },
    Call(Call),
    List(Vec<Element>),
    Map(Vec<Entry>),
    /// `Type{field: value}`
    Object {
        name: Name,
        fields: Vec<Field>,
    },
    Fold(Box<Fold>),
}

#[derive(Clone, Debug, PartialEq)]
pub enum Literal {
    Null,
    Bool(bool),
    Int(i64),
    Uint(u64),
    Double(f64),
    String(Box<str>),
    Bytes(Box<[u8]>),
}

#[derive(Clone, Debug)]
pub struct Call {
    pub function: Name,
    pub target: Option<Id>,
    pub args: Vec<Id>,
}

#[derive(Clone, Debug)]
pub struct Element {
    pub value: Id,
    /// Written `?value`: left out if it is an empty optional.
    pub optional: bool,
}

#[derive(Clone, Debug)]
pub struct Entry {
    pub key: Id,
    pub value: Id,
    pub optional: bool,
}

#[derive(Clone, Debug)]
pub struct Field {
    pub at: u32,
    pub name: Name,
    pub value: Id,
    pub optional: bool,
}

/// A loop over a list or map. For each element, while `condition` holds, `accumulator` becomes
/// `step`; then the value is `result`.
#[derive(Clone, Debug)]
pub struct Fold {
    pub range: Id,
    /// The element of a list or key of a map; with `value`, the index of a list.
    pub variable: Name,
    pub value: Option<Name>,
    pub accumulator: Name,
    pub init: Id,
    pub condition: Id,
    pub step: Id,
    pub result: Id,
}

impl Tree {
    pub fn add(&mut self, at: u32, expr: Expr) -> Id {
        self.nodes.push(Node { at, expr });
        Id::try_from(self.nodes.len() - 1).expect("a tree has a few nodes for each character")
    }

    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    pub fn node(&self, id: Id) -> &Node {
        &self.nodes[id as usize]
    }

    pub fn expr(&self, id: Id) -> &Expr {
        &self.node(id).expr
    }

    pub fn replace(&mut self, id: Id, expr: Expr) {
        self.nodes[id as usize].expr = expr;
    }

    /// Number of nodes on the longest way down from the root.
    pub fn height(&self) -> u64 {
        let (mut level, mut height) = (vec![self.root], 0);
        while !level.is_empty() {
            level = level.iter().flat_map(|id| self.expr(*id).children()).collect();
            level.order();
            level.dedup();
            height += 1;
        }
        height
    }

    /// A copy of a node with all below it.
    pub fn copy(&mut self, id: Id) -> Id {
        let Node { at, mut expr } = self.node(id).clone();
        for child in expr.children_mut() {
            *child = self.copy(*child);
        }
        self.add(at, expr)
    }

    /// The names of `a.b.c`, unless it is something else.
    pub fn qualified_name(&self, id: Id) -> Option<String> {
        match self.expr(id) {
            Expr::Ident(name) => Some(name.to_string()),
            Expr::Select { operand, field } => {
                Some(format!("{}.{field}", self.qualified_name(*operand)?))
            }
            _ => None,
        }
    }

    /// Whether the node is a list without elements.
    pub fn is_empty_list(&self, id: Id) -> bool {
        matches!(self.expr(id), Expr::List(elements) if elements.is_empty())
    }
}

impl Fold {
    /// Whether this is no loop, but names the value of `init` for `result`.
    pub fn is_binding(&self, tree: &Tree) -> bool {
        tree.is_empty_list(self.range)
            && matches!(tree.expr(self.condition), Expr::Literal(Literal::Bool(false)))
    }
}

impl Expr {
    fn children_mut(&mut self) -> Vec<&mut Id> {
        match self {
            Expr::Invalid | Expr::Literal(_) | Expr::Ident(_) => Vec::new(),
            Expr::Select { operand, .. } | Expr::Has { operand, .. } => vec![operand],
            Expr::Call(call) => call.target.iter_mut().chain(&mut call.args).collect(),
            Expr::List(elements) => elements.iter_mut().map(|element| &mut element.value).collect(),
            Expr::Map(entries) => {
                entries.iter_mut().flat_map(|entry| [&mut entry.key, &mut entry.value]).collect()
            }
            Expr::Object { fields, .. } => {
                fields.iter_mut().map(|field| &mut field.value).collect()
            }
            Expr::Fold(fold) => {
                let Fold { range, init, condition, step, result, .. } = fold.as_mut();
                vec![range, init, condition, step, result]
            }
        }
    }

    /// The nodes right below this one.
    pub fn children(&self) -> Vec<Id> {
        self.clone().children_mut().into_iter().map(|id| *id).collect()
    }
}
