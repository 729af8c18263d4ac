//! Lists: order, sums, search, parts.

use super::{Function, function, operators};
use crate::failure::Failure;
use crate::value::{List, Outcome, Value};

/// Greatest length of `lists.range`. A longer list costs too much.
const MAX_RANGE: i64 = crate::CALL_LIMIT as i64;

macro_rules! comparable {
    ($id:literal, $($result:tt)*) => {
        &[
            concat!("list_int_", $id, " list(int).() ", comparable!(@ "int" $($result)*)),
            concat!("list_uint_", $id, " list(uint).() ", comparable!(@ "uint" $($result)*)),
            concat!("list_double_", $id, " list(double).() ", comparable!(@ "double" $($result)*)),
            concat!("list_bool_", $id, " list(bool).() ", comparable!(@ "bool" $($result)*)),
            concat!("list_duration_", $id, " list(duration).() ", comparable!(@ "duration" $($result)*)),
            concat!("list_timestamp_", $id, " list(timestamp).() ", comparable!(@ "timestamp" $($result)*)),
            concat!("list_string_", $id, " list(string).() ", comparable!(@ "string" $($result)*)),
            concat!("list_bytes_", $id, " list(bytes).() ", comparable!(@ "bytes" $($result)*)),
        ]
    };
    (@ $item:literal item) => { $item };
    (@ $item:literal list) => { concat!("list(", $item, ")") };
    (@ $item:literal bool) => { "bool" };
}

pub const FUNCTIONS: &[Function] = &[
    function("isSorted", comparable!("is_sorted_bool", bool), is_sorted),
    function(
        "sum",
        &[
            "list_int_sum_int list(int).() int",
            "list_uint_sum_uint list(uint).() uint",
            "list_double_sum_double list(double).() double",
            "list_duration_sum_duration list(duration).() duration",
        ],
        sum,
    ),
    function("max", comparable!("max", item), |args| extreme(args, "max", true)),
    function("min", comparable!("min", item), |args| extreme(args, "min", false)),
    function("indexOf", &["list_a_index_of_int list(A).(A) int"], index_of),
    function("lastIndexOf", &["list_a_last_index_of_int list(A).(A) int"], last_index_of),
    function("includes", &["list_includes_dyn_dyn dyn.(dyn) bool"], includes),
    function("slice", &["list_slice list(T).(int, int) list(T)"], slice),
    function(
        "flatten",
        &["list_flatten list(list(T)).() list(T)", "list_flatten_int list(dyn).(int) list(dyn)"],
        flatten,
    ),
    function("sort", comparable!("sort", list), sort),
    function(
        "@sortByAssociatedKeys",
        &[
            "list_int_sortByAssociatedKeys list(T).(list(int)) list(T)",
            "list_uint_sortByAssociatedKeys list(T).(list(uint)) list(T)",
            "list_double_sortByAssociatedKeys list(T).(list(double)) list(T)",
            "list_bool_sortByAssociatedKeys list(T).(list(bool)) list(T)",
            "list_duration_sortByAssociatedKeys list(T).(list(duration)) list(T)",
            "list_timestamp_sortByAssociatedKeys list(T).(list(timestamp)) list(T)",
            "list_string_sortByAssociatedKeys list(T).(list(string)) list(T)",
            "list_bytes_sortByAssociatedKeys list(T).(list(bytes)) list(T)",
        ],
        sort_by_keys,
    ),
    function("lists.range", &["lists_range (int) list(int)"], range),
    function("reverse", &["list_reverse list(T).() list(T)"], reverse),
    function("distinct", &["list_distinct list(T).() list(T)"], distinct),
];

type Items<'a> = Result<Vec<Value<'a>>, Failure>;

fn only_list<'a>(args: &[Value<'a>]) -> Items<'a> {
    match args {
        [Value::List(list)] => list.iter().collect(),
        _ => Err(Failure::NoOverload),
    }
}

fn is_sorted<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let items = only_list(args)?;
    for pair in items.windows(2) {
        if pair[0].order(&pair[1])?.is_gt() {
            return Ok(Value::Bool(false));
        }
    }
    Ok(Value::Bool(true))
}

fn sum<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let items = only_list(args)?;
    let zero = match items.first() {
        None | Some(Value::Int(_)) => Value::Int(0),
        Some(Value::Uint(_)) => Value::Uint(0),
        Some(Value::Double(_)) => Value::Double(0.0),
        Some(Value::Duration(_)) => Value::Duration(0),
        Some(_) => return Err(Failure::NoOverload),
    };
    items.into_iter().try_fold(zero, |sum, item| operators::add(&[sum, item]))
}

fn extreme<'a>(args: &[Value<'a>], name: &str, greatest: bool) -> Outcome<'a> {
    let mut items = only_list(args)?.into_iter();
    let first = items.next().ok_or_else(|| Failure::new(format!("{name} called on empty list")))?;
    items.try_fold(first, |best, item| {
        let order = item.order(&best)?;
        let better = if greatest { order.is_gt() } else { order.is_lt() };
        Ok(if better { item } else { best })
    })
}

fn found<'a>(index: Option<usize>) -> Outcome<'a> {
    Ok(Value::Int(index.map_or(-1, |index| index as i64)))
}

fn index_of<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let [Value::List(list), wanted] = args else { return Err(Failure::NoOverload) };
    found(list.iter().position(|item| item.is_ok_and(|item| item.equals(wanted))))
}

fn last_index_of<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let [Value::List(list), wanted] = args else { return Err(Failure::NoOverload) };
    let same = |index: &usize| matches!(list.get(*index), Some(Ok(item)) if item.equals(wanted));
    found((0..list.len()).rev().find(same))
}

fn includes<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::List(list), wanted] => Ok(Value::Bool(list.contains(wanted))),
        [value, wanted] => Ok(Value::Bool(value.equals(wanted))),
        _ => Err(Failure::NoOverload),
    }
}

fn slice<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let [Value::List(list), Value::Int(start), Value::Int(end)] = args else {
        return Err(Failure::NoOverload);
    };
    let refuse = |why: String| Err(Failure::new(format!("cannot slice({start}, {end}), {why}")));
    let (Ok(from), Ok(to)) = (usize::try_from(*start), usize::try_from(*end)) else {
        return refuse("negative indexes not supported".to_owned());
    };
    if from > to {
        return refuse("start index must be less than or equal to end index".to_owned());
    }
    if to > list.len() {
        return refuse(format!("list is length {}", list.len()));
    }
    Ok(Value::list((from..to).filter_map(|index| list.get(index)).collect::<Result<_, _>>()?))
}

fn flatten<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let (list, depth) = match args {
        [Value::List(list)] => (list, 1),
        [Value::List(list), Value::Int(depth)] => (list, *depth),
        _ => return Err(Failure::NoOverload),
    };
    if depth < 0 {
        return Err(Failure::new("level must be non-negative"));
    }
    let mut values = Vec::new();
    collect(list, depth, &mut values)?;
    Ok(Value::list(values))
}

/// Lists are as deep as JSON or an expression can be.
fn collect<'a>(list: &List<'a>, depth: i64, values: &mut Vec<Value<'a>>) -> Result<(), Failure> {
    for item in list.iter() {
        match item? {
            Value::List(inner) if depth > 0 => collect(&inner, depth - 1, values)?,
            item => values.push(item),
        }
    }
    Ok(())
}

fn sort<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let items = only_list(args)?;
    sorted(items.clone(), items)
}

fn sort_by_keys<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let [Value::List(list), Value::List(keys)] = args else { return Err(Failure::NoOverload) };
    sorted(list.iter().collect::<Items>()?, keys.iter().collect::<Items>()?)
}

fn sorted<'a>(items: Vec<Value<'a>>, keys: Vec<Value<'a>>) -> Outcome<'a> {
    if items.len() != keys.len() {
        return Err(Failure::new(format!(
            "@sortByAssociatedKeys() expected a list of the same size as the associated keys list, but \
             got {} and {} elements respectively",
            items.len(),
            keys.len()
        )));
    }
    if keys.first().is_some_and(|key| key.order(key).is_err()) {
        return Err(Failure::new("list elements must be comparable"));
    }
    if keys.iter().any(|key| key.type_name() != keys[0].type_name()) {
        return Err(Failure::new("list elements must have the same type"));
    }
    let mut pairs: Vec<_> = keys.into_iter().zip(items).collect();
    // Only a double that is no number cannot be ordered. It comes last.
    let unordered = |value: &Value| value.order(value).is_err();
    pairs.sort_by(|(a, _), (b, _)| a.order(b).unwrap_or_else(|_| unordered(a).cmp(&unordered(b))));
    Ok(Value::list(pairs.into_iter().map(|(_, item)| item).collect()))
}

fn range<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Int(end)] if *end > MAX_RANGE => Err(Failure::OverBudget),
        [Value::Int(end)] => Ok(Value::list((0..*end).map(Value::Int).collect())),
        _ => Err(Failure::NoOverload),
    }
}

fn reverse<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let mut items = only_list(args)?;
    items.reverse();
    Ok(Value::list(items))
}

fn distinct<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let mut values: Vec<Value> = Vec::new();
    for item in only_list(args)? {
        if !values.iter().any(|value| value.equals(&item)) {
            values.push(item);
        }
    }
    Ok(Value::list(values))
}
