//! The merge that takes one change out of an object that may have had others since. Pure.

use serde_json::{Map, Value};

/// `present` with the fields that differ between `before` and `after` set as `before`. `clashes` becomes true if one
/// of them has changed again.
pub(super) fn revert(
    [before, after, present]: [Option<&Value>; 3],
    clashes: &mut bool,
) -> Option<Value> {
    if before == after || before == present {
        return present.cloned();
    }
    if after == present {
        return before.cloned();
    }
    let none = Map::new();
    let members = [before, after, present].map(|side| side.map_or(Some(&none), Value::as_object));
    if let [Some(before), Some(after), Some(present)] = members {
        let mut merged = present.clone();
        for name in before.keys().chain(after.keys().filter(|name| !before.contains_key(*name))) {
            match revert([before, after, present].map(|side| side.get(name)), clashes) {
                Some(value) => merged.insert(name.clone(), value),
                None => merged.remove(name),
            };
        }
        return Some(merged.into());
    }
    if let [Some(before), Some(after), Some(present)] = [before, after, present].map(named_items) {
        let find = |items: &'_ [Value], like: &Value| {
            items.iter().position(|it| it["name"] == like["name"])
        };
        let returned = before.iter().filter(|item| find(present, item).is_none());
        let merged = present.iter().chain(returned).filter_map(|item| {
            revert(
                [before, after, present].map(|side| find(side, item).map(|at| &side[at])),
                clashes,
            )
        });
        return Some(merged.collect());
    }
    *clashes = true;
    before.cloned()
}

/// The items of a short list in which each has a name of its own, as containers and variables do.
fn named_items(list: Option<&Value>) -> Option<&[Value]> {
    const MAX_ITEMS: usize = 256;
    let Some(list) = list else { return Some(&[]) };
    let items = list.as_array().filter(|items| items.len() <= MAX_ITEMS)?;
    let names = items.iter().map(|item| item.get("name")?.as_str());
    let names = names.collect::<Option<std::collections::BTreeSet<_>>>()?;
    (names.len() == items.len()).then_some(items)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_fields_of_the_change_go_back() {
        let named = |name: &str, image: u8| json!({"name": name, "image": image});
        let rows = [
            (
                [json!({"a": 1}), json!({"a": 2}), json!({"a": 2, "b": 3})],
                json!({"a": 1, "b": 3}),
                false,
            ),
            (
                [json!({}), json!({"a": {"x": 1}}), json!({"a": {"x": 1, "y": 2}})],
                json!({"a": {"y": 2}}),
                false,
            ),
            ([json!({"a": 1}), json!({}), json!({"b": 2})], json!({"a": 1, "b": 2}), false),
            ([json!({"a": 1}), json!({"a": 2}), json!({"a": 3})], json!({"a": 1}), true),
            (
                [json!({"a": 1}), json!({"a": 2}), json!({"a": 1, "b": 1})],
                json!({"a": 1, "b": 1}),
                false,
            ),
            ([json!([1]), json!([1, 2]), json!([1, 2, 3])], json!([1]), true),
            (
                [
                    json!([named("a", 1)]),
                    json!([named("a", 2)]),
                    json!([named("a", 2), named("b", 1)]),
                ],
                json!([named("a", 1), named("b", 1)]),
                false,
            ),
            (
                [
                    json!([named("a", 1)]),
                    json!([named("b", 1)]),
                    json!([named("b", 1), named("c", 1)]),
                ],
                json!([named("c", 1), named("a", 1)]),
                false,
            ),
        ];
        for (states, expected, is_clash) in rows {
            let mut clashes = false;
            let merged = revert(states.each_ref().map(Some), &mut clashes);
            assert_eq!((merged, clashes), (Some(expected), is_clash), "{states:?}");
        }
    }
}
