//! Errors, compared with those of an unmodified server.

use cel::{CALL_LIMIT, Environment, Error, Field, Program, Schema, Variables};
use serde_json::json;

fn rule() -> Environment {
    let fields = vec![Field::new("a", Schema::string()), Field::new("n", Schema::int())];
    let schema = Schema::object(fields);
    Environment::new().variable("self", schema.clone()).variable("oldSelf", schema)
}

fn policy() -> Environment {
    Environment::new().variable("object", Schema::any()).with_patches()
}

#[test]
fn errors_of_compilation_have_upstreams_texts() {
    let text = include_str!("errors.txt");
    let mut wrong = Vec::new();
    for case in text.split("\n\n").filter(|case| !case.starts_with('#')) {
        let (first, wanted) = case.split_once('\n').expect("a case has an error");
        let (environment, expression) = match first.split_once("> ") {
            Some(("rule", expression)) => (rule(), expression),
            Some(("policy", expression)) => (policy(), expression),
            _ => panic!("{first} names no environment"),
        };
        let found = environment.compile(expression).err().map(|error| error.to_string());
        if found.as_deref() != Some(wanted.trim_end()) {
            wrong.push(format!("{expression}\n{}", found.unwrap_or_default()));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

fn compiled(expression: &str) -> Program {
    rule().compile(expression).unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn errors_of_evaluation_have_upstreams_texts() {
    let object = json!({"n": 0});
    let variables = Variables::new().json("self", &object).json("oldSelf", &object);
    let cases = [
        ("self.a == 'x'", "no such key: a"),
        ("1 / self.n == 1", "division by zero"),
        ("1 % self.n == 1", "modulus by zero"),
        ("[1][self.n + 3] == 1", "index out of bounds: 3"),
        ("{'a': 1}[string(self.n)] == 1", "no such key: 0"),
        ("9223372036854775807 + self.n + 1 > 0", "integer overflow"),
        ("duration('x' + string(self.n)) == duration('1h')", "type conversion error from 'string'"),
        ("[1].map(x, self.a) == []", "no such key: a"),
    ];
    for (expression, wanted) in cases {
        let program = compiled(expression);
        let error = program.evaluate(&variables, &mut { CALL_LIMIT }).expect_err(expression);
        assert!(error.to_string().contains(wanted), "{expression}: {error}");
    }
}

#[test]
fn what_a_term_decides_hides_errors_of_others() {
    let object = json!({"n": 0});
    let variables = Variables::new().json("self", &object).json("oldSelf", &object);
    for expression in [
        "1 / self.n == 1 || true",
        "!(1 / self.n == 1 && false)",
        "[0, 1].exists(x, 1 / x == 1)",
        "![0, 1].all(x, 1 / x == 2)",
        "self.n == 0 ? true : self.a == 'x'",
    ] {
        let program = compiled(expression);
        let value = program.evaluate(&variables, &mut { CALL_LIMIT });
        assert_eq!(value.expect(expression).as_bool(), Some(true), "{expression}");
    }
}

#[test]
fn an_evaluation_ends_at_its_budget() {
    let list = "[1, 2, 3, 4, 5, 6, 7, 8, 9, 10]";
    let loops = format!("{list}.all(a, {list}.all(b, {list}.all(c, a + b + c > self.n)))");
    let object = json!({"n": 0});
    let variables = Variables::new().json("self", &object).json("oldSelf", &object);
    let program = compiled(&loops);
    let mut budget = CALL_LIMIT;
    assert_eq!(
        program.evaluate(&variables, &mut budget).ok().and_then(|v| v.as_bool()),
        Some(true)
    );
    let cost = CALL_LIMIT - budget;
    let mut exact = cost;
    program.evaluate(&variables, &mut exact).expect("the budget is what it costs");
    assert_eq!(exact, 0);
    let mut short = cost - 1;
    let error = program.evaluate(&variables, &mut short).expect_err("one less is too little");
    assert!(matches!(error, Error::CostLimit));
    assert_eq!(error.to_string(), "operation cancelled: actual cost limit exceeded");
    assert_eq!(short, 0);
}

#[test]
fn values_that_grow_with_each_step_end_the_evaluation() {
    let doubled = ".map(x, [x, x, x, x, x, x, x, x])".repeat(12);
    let text = "'%s%s%s%s%s%s%s%s'";
    let mut grown = "'abcdefgh'".to_owned();
    for _ in 0..12 {
        grown = format!("[{grown}].map(x, {text}.format([x, x, x, x, x, x, x, x]))[0]");
    }
    let cases = [
        format!("[[self.n]]{doubled} == [[self.n]]{doubled}"),
        format!("size({grown}) > 0"),
        "'%s'.format([lists.range(self.n + 2000000)]) == ''".to_owned(),
        format!("'{}'.replace('', '{}') == ''", "a".repeat(9000), "b".repeat(9000)),
    ];
    let object = json!({"n": 0});
    let variables = Variables::new().json("self", &object).json("oldSelf", &object);
    for expression in cases {
        let program = compiled(&expression);
        let outcome = program.evaluate(&variables, &mut { CALL_LIMIT });
        assert!(matches!(outcome, Err(Error::CostLimit)), "{}", &expression[..60]);
    }
}

#[test]
fn an_expression_can_be_so_deep_and_long() {
    let nested = |depth: usize| format!("{}true{}", "(".repeat(depth), ")".repeat(depth));
    let sum = |terms: usize| format!("{}1 > 0", "1 + ".repeat(terms));
    let cases = [
        (nested(249), None),
        (nested(250), Some("expression recursion limit exceeded: 250")),
        (sum(200), None),
        (sum(260), Some("max recursion depth exceeded")),
        (format!("'{}' == ''", "a".repeat(100_000)), Some("expression code point size exceeds")),
    ];
    let object = json!({"n": 0});
    let variables = Variables::new().json("self", &object).json("oldSelf", &object);
    for (expression, wanted) in cases {
        match (rule().compile(&expression), wanted) {
            (Ok(program), None) => {
                let value = program.evaluate(&variables, &mut { CALL_LIMIT });
                assert_eq!(value.ok().and_then(|value| value.as_bool()), Some(true));
            }
            (Err(error), Some(wanted)) => {
                assert!(error.to_string().contains(wanted), "{error:.200}");
            }
            (outcome, _) => panic!("{}: {:?}", &expression[..40], outcome.map(drop)),
        }
    }
}
