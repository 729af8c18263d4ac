//! Functions, compared with what an unmodified server made of them.

use cel::{CALL_LIMIT, Environment, Field, Schema, Variables};
use serde_json::json;

#[test]
fn functions_give_what_upstream_gives() {
    let fields = vec![Field::new("a", Schema::string_up_to(20))];
    let environment = Environment::new().variable("self", Schema::object(fields));
    let object = json!({"a": "Abc"});
    let variables = Variables::new().json("self", &object);
    let mut wrong = Vec::new();
    for line in include_str!("library.txt").lines().filter(|line| !line.starts_with('#')) {
        let (expression, wanted) = line.split_once(" => ").expect("a line has a result");
        let program = match environment.compile(expression) {
            Ok(program) => program,
            Err(error) => {
                wrong.push(format!("{expression}: {error}"));
                continue;
            }
        };
        let mut budget = CALL_LIMIT;
        let found = match program.evaluate(&variables, &mut budget) {
            Ok(value) => value.as_str().unwrap_or("no text").to_owned(),
            Err(_) => "!".to_owned(),
        };
        // A message without text counts as none.
        let found = if found.trim().is_empty() { "!" } else { &found };
        if found != wanted {
            wrong.push(format!("{expression}: {found}, not {wanted}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
