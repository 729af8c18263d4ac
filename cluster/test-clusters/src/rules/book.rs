//! The rules in force, and their routes.

use std::sync::{Arc, Mutex, PoisonError};

use axum::routing::get;
use axum::{Json, Router};
use findings::{Findings, LetterCase, Refusals};
use run_process::control::Refusal;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

/// One entry of a list. Its type refuses unknown fields.
pub trait Rule: DeserializeOwned + 'static {
    /// Refuses what the type lets pass. Fields are named from the rule on.
    fn check(&self, findings: &mut Findings);
}

/// Puts a checked list in force.
type Install = Box<dyn FnOnce()>;
type Check = Box<dyn Fn(&[Value], &mut Findings) -> Install + Send + Sync>;

#[derive(Default)]
pub struct RuleBook {
    lists: Vec<(&'static str, Check)>,
    /// The lists as they were given.
    shown: Mutex<Map<String, Value>>,
}

impl RuleBook {
    /// Adds the list `name`. `install` replaces its rules, and is called only if the whole document is accepted.
    pub fn add<R: Rule>(
        &mut self,
        name: &'static str,
        install: impl Fn(Vec<R>) + Send + Sync + 'static,
    ) {
        self.add_checked(name, |_, _| (), install);
    }

    /// As [`Self::add`], with a further check of each rule that depends on the cluster.
    pub fn add_checked<R: Rule>(
        &mut self,
        name: &'static str,
        fits: impl Fn(&R, &mut Findings) + Send + Sync + 'static,
        install: impl Fn(Vec<R>) + Send + Sync + 'static,
    ) {
        let install = Arc::new(install);
        let check = move |values: &[Value], findings: &mut Findings| -> Install {
            let mut rules = Vec::new();
            for (index, value) in values.iter().enumerate() {
                let mut own = Findings::default();
                if let Some(rule) = own.typed::<R>(value, LetterCase::Exact) {
                    if !own.has_refusals() {
                        rule.check(&mut own);
                    }
                    if !own.has_refusals() {
                        fits(&rule, &mut own);
                    }
                    rules.push(rule);
                }
                findings.include(&format!("{name}[{index}]"), own);
            }
            let install = install.clone();
            Box::new(move || install(rules))
        };
        self.lists.push((name, Box::new(check)));
    }

    /// Adds a list that has to stay empty in this cluster.
    pub fn refuse(&mut self, name: &'static str, reason: &'static str) {
        let check = move |values: &[Value], findings: &mut Findings| -> Install {
            if !values.is_empty() {
                findings.refuse(name, reason);
            }
            Box::new(|| ())
        };
        self.lists.push((name, Box::new(check)));
    }

    /// Replaces the lists that the document has: all of them, or none if it has a fault.
    pub fn set(&self, document: &Value) -> Result<(), Refusals> {
        let names = || self.lists.iter().map(|(name, _)| *name);
        let Some(given) = document.as_object() else {
            let names = names().collect::<Vec<_>>().join(" or ");
            return Err(Refusals::of("", format!("a document with the list {names} is expected")));
        };
        let (mut findings, mut accepted) = (Findings::default(), Vec::new());
        for (name, value) in given {
            let values = value.as_array().map_or(&[][..], Vec::as_slice);
            match self.lists.iter().find(|(known, _)| *known == name.as_str()) {
                None => findings.unknown(name, names()),
                Some(_) if !value.is_array() && !value.is_null() => {
                    findings.refuse(name, "a list of rules is expected");
                }
                Some((_, check)) => accepted.push((name, values, check(values, &mut findings))),
            }
        }
        if let Some(warning) = findings.finish()?.warning() {
            tracing::warn!("rules: {warning}");
        }
        let mut shown = self.shown.lock().unwrap_or_else(PoisonError::into_inner);
        for (name, values, install) in accepted {
            install();
            shown.insert(name.clone(), json!(values));
        }
        Ok(())
    }

    /// A document that [`Self::set`] takes, with every list.
    pub fn show(&self) -> Value {
        let mut all = self.empty();
        all.extend(self.shown.lock().unwrap_or_else(PoisonError::into_inner).clone());
        Value::Object(all)
    }

    fn empty(&self) -> Map<String, Value> {
        self.lists.iter().map(|(name, _)| ((*name).to_owned(), json!([]))).collect()
    }

    fn answer(&self, document: &Value) -> Result<Json<Value>, Refusal> {
        self.set(document).map_err(Refusal::bad_request)?;
        Ok(Json(self.show()))
    }

    pub fn routes(self: Arc<Self>) -> Router {
        use axum::extract::State;

        type Book = State<Arc<RuleBook>>;
        let show = |State(book): Book| async move { Json(book.show()) };
        let set = |State(book): Book, body: bytes::Bytes| async move {
            let document = base::textfile::decode(&body).map_err(Refusal::bad_request)?;
            book.answer(&super::command::parse(&document).map_err(Refusal::bad_request)?)
        };
        let clear = |State(book): Book| async move { book.answer(&Value::Object(book.empty())) };
        Router::new().route("/rules", get(show).post(set).delete(clear)).with_state(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(serde::Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Count {
        times: u32,
    }

    impl Rule for Count {
        fn check(&self, findings: &mut Findings) {
            if self.times == 0 {
                findings.refuse("times", "give at least 1");
            }
        }
    }

    #[test]
    fn a_document_replaces_its_lists_or_nothing() {
        let (mut book, installed) = (RuleBook::default(), Arc::new(Mutex::new(Vec::new())));
        for name in ["one", "two"] {
            let installed = installed.clone();
            book.add(name, move |rules: Vec<Count>| {
                installed.lock().expect("not poisoned").push((name, rules.len()));
            });
        }
        book.refuse("off", "not at this level");
        book.set(&json!({"one": [{"times": 1}], "off": []})).expect("accepted");
        for (document, told) in [
            (json!({"one": [], "two": [{"times": 1}, {"times": 0}]}), "two[1].times: give"),
            (json!({"two": [{"times": 1, "time": 1}]}), "two[0].time"),
            (json!({"ones": []}), "write one"),
            (json!({"one": {}}), "one: a list"),
            (json!({"off": [{}]}), "off: not at this level"),
            (json!([]), "one or two or off"),
        ] {
            let refusal = book.set(&document).expect_err(told).to_string();
            assert!(refusal.contains(told), "{refusal}");
        }
        book.set(&json!({"two": null})).expect("accepted");
        assert_eq!(*installed.lock().expect("not poisoned"), [("one", 1), ("two", 0)]);
        assert_eq!(book.show(), json!({"one": [{"times": 1}], "two": [], "off": []}));
    }
}
