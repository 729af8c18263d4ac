//! Lists as sets, and insertion into maps.

use std::sync::Arc;

use super::{Function, function};
use crate::failure::Failure;
use crate::value::{Entries, Key, List, Map, Outcome, Value};

pub const FUNCTIONS: &[Function] = &[
    function("sets.contains", &["list_sets_contains_list (list(T), list(T)) bool"], |args| {
        both(args, has_all)
    }),
    function("sets.equivalent", &["list_sets_equivalent_list (list(T), list(T)) bool"], |args| {
        both(args, |a, b| has_all(a, b) && has_all(b, a))
    }),
    function("sets.intersects", &["list_sets_intersects_list (list(T), list(T)) bool"], intersects),
    function(
        "cel.@mapInsert",
        &[
            "@mapInsert_map_key_value (map(K, V), K, V) map(K, V)",
            "@mapInsert_map_map (map(K, V), map(K, V)) map(K, V)",
        ],
        insert,
    ),
];

fn both<'a>(args: &[Value<'a>], test: impl Fn(&List, &List) -> bool) -> Outcome<'a> {
    match args {
        [Value::List(a), Value::List(b)] => Ok(Value::Bool(test(a, b))),
        _ => Err(Failure::NoOverload),
    }
}

fn has_all(list: &List, wanted: &List) -> bool {
    wanted.iter().all(|item| item.is_ok_and(|item| list.contains(&item)))
}

fn intersects<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    both(args, |a, b| a.iter().any(|item| item.is_ok_and(|item| b.contains(&item))))
}

fn insert<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let (Some((Value::Map(map), added)), mut entries) = (args.split_first(), Entries::default())
    else {
        return Err(Failure::NoOverload);
    };
    let copy = |map: &Map<'a>, entries: &mut Entries<'a>| {
        for key in map.keys() {
            let value = map.get(&key).unwrap_or(Ok(Value::Null))?;
            entries.add(key, value)?;
        }
        Ok(())
    };
    copy(map, &mut entries)?;
    match added {
        [key, value] => {
            let key = Key::from_value(key.clone()).ok_or(Failure::NoOverload)?;
            entries.add(key, value.clone())?;
        }
        [Value::Map(more)] => copy(more, &mut entries)?,
        _ => return Err(Failure::NoOverload),
    }
    Ok(Value::Map(Map::Built(Arc::new(entries))))
}
