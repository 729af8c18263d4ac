//! Checks of `'%s'.format([…])` with a literal format and a literal list.

use super::literals::Check;
use crate::library::{Clause, Part, clauses};
use crate::syntax::tree::{Expr, Id, Literal};
use crate::types::Type;

pub fn check(check: &mut Check, call: Id, format: Id, args: Id) {
    let tree = &check.checked.tree;
    let (Expr::Literal(Literal::String(format)), Expr::List(args)) =
        (tree.expr(format), tree.expr(args))
    else {
        return;
    };
    let mut count = 0;
    for part in clauses(format) {
        let clause = match part {
            Ok(Part::Text(_)) => continue,
            Ok(Part::Clause(clause)) => clause,
            Err(message) => return check.fault(call, message),
        };
        let Some(arg) = args.get(count) else {
            return check.fault(call, format!("index {count} out of range"));
        };
        count += 1;
        if let Err(id) = takes(check, clause, arg.value) {
            let kind = name(check.checked.kind(id));
            return check.fault(id, clause.refuse(&kind));
        }
    }
    if args.len() > count {
        let given = args.len();
        let message =
            format!("too many arguments supplied to string.format (expected {count}, got {given})");
        check.fault(call, message);
    }
}

/// The type's name without its parameters.
fn name(kind: &Type) -> String {
    let name = kind.to_string();
    name.split('(').next().unwrap_or_default().to_owned()
}

/// Whether a clause takes a value; else the value, or the one in it, that it does not take.
fn takes(check: &Check, clause: Clause, id: Id) -> Result<(), Id> {
    let kind = check.checked.kind(id);
    let fits = match clause {
        _ if *kind == Type::Dyn => true,
        Clause::String => !matches!(kind, Type::Object(_) | Type::Library(_) | Type::Optional(_)),
        Clause::Decimal | Clause::Octal => matches!(kind, Type::Int | Type::Uint),
        Clause::Fixed(_) | Clause::Scientific(_) => matches!(kind, Type::Double | Type::String),
        Clause::Binary => matches!(kind, Type::Int | Type::Uint | Type::Bool),
        Clause::Hex { .. } => matches!(kind, Type::Int | Type::Uint | Type::String | Type::Bytes),
    };
    if !fits {
        return Err(id);
    }
    if clause == Clause::String {
        match check.checked.tree.expr(id) {
            Expr::List(elements) => {
                for element in elements {
                    takes(check, clause, element.value)?;
                }
            }
            Expr::Map(entries) => {
                for entry in entries {
                    takes(check, clause, entry.key)?;
                    takes(check, clause, entry.value)?;
                }
            }
            _ => {}
        }
    }
    Ok(())
}
