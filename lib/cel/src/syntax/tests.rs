//! The parser and the search for errors read the same language.

use proptest::prelude::*;

use super::macros::Macros;
use super::{lexer, parser, recovery};

const PARTS: [&str; 52] = [
    "self", "a", "x", "has", "all", "map", "size", "for", ".", "?", "(", ")", "[", "]", "{", "}",
    ",", ":", "?.", "[?", "&&", "||", "==", "!=", "<", ">=", "in", "+", "-", "*", "%", "!", "=",
    "&", "#", "1", "2u", "1.5", "0x", "1e", "'b'", "b'c'", "r'\\'", "'''", "\"", "`d-e`", "'\\q'",
    "null", "true", " ", "\n", "é",
];

proptest! {
    #[test]
    fn a_text_has_errors_or_a_tree(parts in prop::collection::vec(prop::sample::select(&PARTS[..]), 0..12)) {
        let text = parts.concat();
        let (tokens, unknown) = lexer::tokens(&text);
        let mut found = recovery::faults(&text, &tokens, &unknown);
        // What it says if it finds nothing.
        found.retain(|fault| fault.message != "Syntax error: invalid expression");
        match parser::parse(&text, Macros::default()) {
            Ok(_) => prop_assert!(found.is_empty(), "{text:?}: {found:?}"),
            Err(faults) => {
                let parsed = faults.iter().any(|fault| !fault.message.starts_with("Syntax error"));
                prop_assert!(parsed || !found.is_empty(), "{text:?}");
            }
        }
    }
}
