//! Expressions made at random: they never panic, and cost at most what is estimated.

use cel::{CALL_LIMIT, Environment, Error, Field, Order, Schema, Variables};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::{Value as Json, json};

const MAX_TEXT: u64 = 12;
const MAX_ITEMS: u64 = 4;

/// Kubernetes estimates one pass over the result of `join` and charges two. A true estimate would refuse
/// definitions that it accepts.
const JOIN_FACTOR: u64 = 2;

/// An object with a field of each kind, with limits.
fn schema() -> Schema {
    let text = || Schema::string_up_to(MAX_TEXT);
    Schema::object(vec![
        Field::new("flag", Schema::bool()),
        Field::new("count", Schema::int()),
        Field::new("text", text()),
        Field::new("texts", Schema::list(text(), Order::Atomic, Some(MAX_ITEMS))),
        Field::new("counts", Schema::list(Schema::int(), Order::Atomic, Some(MAX_ITEMS))),
        Field::new("labels", Schema::map(text(), Some(MAX_ITEMS))),
    ])
}

fn object() -> impl Strategy<Value = Json> {
    let text = || {
        prop::collection::vec(
            prop::sample::select(&['a', 'b', 'c', 'é'][..]),
            0..=MAX_TEXT as usize,
        )
        .prop_map(String::from_iter)
    };
    let items = 0..=MAX_ITEMS as usize;
    (
        any::<bool>(),
        any::<i8>(),
        text(),
        prop::collection::vec(text(), items.clone()),
        prop::collection::vec(any::<i8>(), items.clone()),
        prop::collection::btree_map("[a-c]{1,3}", text(), items),
    )
        .prop_map(|(flag, count, text, texts, counts, labels)| {
            json!({
                "flag": flag, "count": count, "text": text, "texts": texts, "counts": counts,
                "labels": labels,
            })
        })
}

/// Makes an expression by choices that are given; without more, the first of each.
struct Writer<'a> {
    choices: std::slice::Iter<'a, u8>,
    depth: u32,
}

impl Writer<'_> {
    /// One of these templates, in which a letter stands for an expression: `B` a truth value, `I` a
    /// number, `T` a text, `L` a list of texts, `N` a list of numbers. The first has none.
    fn write(&mut self, templates: &[&str]) -> String {
        let choice = usize::from(*self.choices.next().unwrap_or(&0));
        let template =
            if self.depth > 4 { templates[0] } else { templates[choice % templates.len()] };
        self.depth += 1;
        let mut text = String::new();
        for letter in template.chars() {
            match letter {
                'B' => text.push_str(&self.truth()),
                'I' => text.push_str(&self.number()),
                'T' => text.push_str(&self.text()),
                'L' => text.push_str(&self.texts()),
                'N' => text.push_str(&self.numbers()),
                letter => text.push(letter),
            }
        }
        self.depth -= 1;
        text
    }

    fn truth(&mut self) -> String {
        self.write(&[
            "self.flag",
            "true",
            "!(B)",
            "(B && B)",
            "(B || B || B)",
            "(B ? B : B)",
            "(I < I)",
            // As upstream, comparing a field that is a number is estimated to cost nothing.
            "(I + 0 == I + 0)",
            "(T == T)",
            "(T > T)",
            "(T in L)",
            "(I in N)",
            "(T in self.labels)",
            "has(self.text)",
            "(T).contains(T)",
            "(T).matches('^[ab]*$')",
            "(L == L)",
            "(L).all(x, x == T)",
            "(L).exists(x, x > T)",
            "(N).exists_one(x, x < I)",
            "(N).all(i, v, i <= v)",
            "self.labels.all(k, k in L)",
            "self.labels.exists(k, v, v == T)",
            "(N).isSorted()",
            "sets.contains(L, L)",
            "self.?text.hasValue()",
        ])
    }

    fn number(&mut self) -> String {
        self.write(&[
            "self.count",
            "7",
            "-1",
            "(I + I)",
            "(I * I)",
            "(I / I)",
            "(B ? I : I)",
            "size(T)",
            "(L).size()",
            "self.counts[0]",
            "(N).sum()",
            "(L).indexOf(T)",
            "(T).indexOf(T)",
            "self.counts[?1].orValue(I)",
            "int(T)",
        ])
    }

    fn text(&mut self) -> String {
        self.write(&[
            "self.text",
            "'ab'",
            "(T + T)",
            "(B ? T : T)",
            "(T).upperAscii()",
            "(T).replace('a', 'bc')",
            "(T).substring(1)",
            "(L).join(',')",
            "string(I)",
            "self.texts[0]",
            "self.labels['a']",
            "(T).trim()",
        ])
    }

    fn texts(&mut self) -> String {
        self.write(&[
            "self.texts",
            "['a', 'b']",
            "[T, T]",
            "(L + L)",
            "self.texts.map(x, x + 'a')",
            "self.texts.filter(x, x != T)",
            "(T).split(',')",
        ])
    }

    fn numbers(&mut self) -> String {
        self.write(&["self.counts", "[1, 2]", "[I]", "(N + N)", "self.counts.map(x, x + 1)"])
    }
}

fn choices() -> impl Strategy<Value = Vec<u8>> {
    prop::collection::vec(any::<u8>(), 0..40)
}

#[test]
fn join_is_charged_twice_its_estimate() {
    let texts = Schema::list(Schema::string_up_to(50), Order::Atomic, Some(2));
    let program = Environment::new().variable("self", texts).compile("self.join()").unwrap();
    let (object, mut budget) = (json!(["a".repeat(50), "b".repeat(50)]), 100);
    program.evaluate(&Variables::new().json("self", &object), &mut budget).unwrap();
    assert_eq!((program.estimate_cost().max, 100 - budget), (1 + 10, 1 + 10 * JOIN_FACTOR));
}

#[test]
fn an_unlimited_budget_does_not_overflow() {
    let program = Environment::new().variable("self", Schema::bool()).compile("true ? self : self");
    let (program, object) = (program.unwrap(), json!(true));
    program.evaluate(&Variables::new().json("self", &object), &mut { u64::MAX }).unwrap();
}

proptest! {
    // Runs are repeatable. `PROPTEST_CASES` tries more expressions.
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn an_evaluation_costs_no_more_than_estimated(choices in choices(), object in object()) {
        let expression = Writer { choices: choices.iter(), depth: 0 }.truth();
        // Items of computed lists are taken to be as large as the first variable.
        let environment = Environment::new().variable("first", Schema::string_up_to(u64::MAX));
        let program = environment.variable("self", schema()).compile(&expression);
        // A constant part can fail: `int('ab')`.
        prop_assume!(!matches!(program, Err(Error::Constant(_))));
        let program = program.map_err(|error| TestCaseError::fail(format!("{expression}\n{error}")))?;
        let estimate = program.estimate_cost();
        prop_assert!(estimate.min <= estimate.max);
        let mut budget = CALL_LIMIT;
        let outcome = program.evaluate(&Variables::new().json("self", &object), &mut budget);
        let cost = CALL_LIMIT - budget;
        let factor = if expression.contains(".join(") { JOIN_FACTOR } else { 1 };
        let bound = estimate.max.saturating_mul(factor);
        prop_assert!(cost <= bound, "{expression}\ncosts {cost} of {estimate:?}: {outcome:?}");
    }

    #[test]
    fn values_of_any_type_never_panic(choices in choices(), object in object(), fields in any::<[u8; 3]>()) {
        let mut expression = Writer { choices: choices.iter(), depth: 0 }.truth();
        // Fields are mixed up, so that functions get what they do not take.
        let names = ["flag", "count", "text", "texts", "counts", "labels", "none"];
        for (from, to) in names.iter().zip(fields) {
            let to = names[usize::from(to) % names.len()];
            expression = expression.replace(&format!("self.{from}"), &format!("self.{to}"));
        }
        let environment = Environment::new().variable("self", Schema::any());
        if let Ok(program) = environment.compile(&expression) {
            let outcome = program.evaluate(&Variables::new().json("self", &object), &mut { CALL_LIMIT });
            prop_assert!(!matches!(outcome, Err(Error::CostLimit)), "{expression}");
        }
    }

    #[test]
    fn any_text_compiles_or_has_errors(text in "\\PC{0,30}") {
        if let Err(error) = Environment::new().compile(&text) {
            prop_assert!(!error.to_string().is_empty());
        }
    }
}
