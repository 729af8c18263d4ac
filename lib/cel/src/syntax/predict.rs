//! Choice between parts of the grammar that begin alike.
//!
//! All ways to go on are followed token by token until one is left, as ANTLR's `SLL` prediction does:
//! behind the end of the rule, every place where the rule is used counts. If a token ends all ways,
//! one that had reached the end of the rule is taken, so that its caller words the error.

use std::collections::BTreeSet;

use super::grammar::{Edge, Grammar, Place, State};
use super::token::Token;

/// A way through the grammar.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Way {
    state: State,
    /// The return state of each rule, the innermost last; empty in the rule of the choice.
    returns: Vec<State>,
    choice: usize,
    /// The rule of the choice has ended on this way.
    left: bool,
}

/// The choice at `state` for these tokens, or the number of tokens up to the one that ends all ways.
pub fn choose(grammar: &Grammar, state: State, tokens: &[Token]) -> Result<usize, usize> {
    let mut ways = BTreeSet::new();
    for (choice, edge) in grammar.nodes[state].edges.iter().enumerate() {
        if let Edge::Free(to) | Edge::Precedence(_, to) = *edge {
            let way = Way { state: to, returns: Vec::new(), choice, left: false };
            close(grammar, way, &mut ways);
        }
    }
    for (ahead, token) in tokens.iter().enumerate() {
        let mut next = BTreeSet::new();
        for way in &ways {
            for edge in &grammar.nodes[way.state].edges {
                if let Edge::Token(set, to) = *edge
                    && set.contains(token.kind)
                {
                    close(grammar, Way { state: to, ..way.clone() }, &mut next);
                }
            }
        }
        if next.is_empty() {
            let ended = ways.iter().filter(|way| way.left).map(|way| way.choice).min();
            return ended.ok_or(ahead);
        }
        let first = next.iter().map(|way| way.choice).min().unwrap_or_default();
        if next.iter().all(|way| way.choice == first) || all_ambiguous(&next) {
            return Ok(first);
        }
        ways = next;
    }
    Ok(ways.iter().map(|way| way.choice).min().unwrap_or_default())
}

/// Adds a way with all that it can become without a token.
fn close(grammar: &Grammar, way: Way, ways: &mut BTreeSet<Way>) {
    if !ways.insert(way.clone()) {
        return;
    }
    let node = &grammar.nodes[way.state];
    if node.place == Place::End {
        let mut returns = way.returns.clone();
        match returns.pop() {
            Some(state) => close(grammar, Way { state, returns, ..way }, ways),
            None => {
                for state in &grammar.follows[node.rule] {
                    close(grammar, Way { state: *state, left: true, ..way.clone() }, ways);
                }
            }
        }
        return;
    }
    for edge in &node.edges {
        match *edge {
            Edge::Free(state) | Edge::Precedence(_, state) => {
                close(grammar, Way { state, ..way.clone() }, ways);
            }
            Edge::Rule(rule, _, follow) => {
                let mut returns = way.returns.clone();
                returns.push(follow);
                close(grammar, Way { state: grammar.starts[rule], returns, ..way.clone() }, ways);
            }
            Edge::Token(..) => {}
        }
    }
}

/// Whether every state is reached by several choices, so that no further token can decide.
fn all_ambiguous(ways: &BTreeSet<Way>) -> bool {
    let same = |a: &Way, b: &Way| a.state == b.state && a.returns == b.returns;
    ways.iter().all(|way| ways.iter().any(|other| same(way, other) && way.choice != other.choice))
}
