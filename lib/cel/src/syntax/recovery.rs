//! Syntax errors, all of a text, worded and placed as cel-go has them.
//!
//! The text is read again over the graph of `grammar`. At an unexpected token, reading goes on as in
//! ANTLR's parser: without the token if the next one fits, as if a missing one were there if what
//! follows it fits, else from the next token that can follow any open rule.

use super::grammar::{Edge, Grammar, Place, Rule, State, grammar};
use super::lexer::Unknown;
use super::parser::{Fault, MAX_DEPTH};
use super::predict;
use super::token::{Kind, Set, Token};

/// Errors of one text from which reading goes on.
const MAX_ATTEMPTS: usize = 30;

/// Tokens that one error may skip.
const MAX_SKIPPED: usize = 256;

/// The reason to leave a rule before its end.
enum Leave {
    /// An error with its place and text.
    Refused(u32, String),
    /// No reading on: a limit is reached.
    Over,
}

pub fn too_deep() -> Fault {
    Fault { at: None, message: format!("expression recursion limit exceeded: {MAX_DEPTH}") }
}

/// Errors of a text that the parser refuses.
pub fn faults(source: &str, tokens: &[Token], unknown: &[Unknown]) -> Vec<Fault> {
    let mut faults: Vec<Fault> = unknown.iter().map(|part| unrecognized(source, part)).collect();
    let mut reader = Reader {
        grammar: grammar(),
        source,
        tokens,
        next: 0,
        callers: Vec::new(),
        state: 0,
        recovering: false,
        last_error: None,
        error_states: Vec::new(),
        attempts: 0,
        depth: 0,
        faults: Vec::new(),
    };
    // Over or not, what was found stays.
    let _ = reader.rule(0, 0);
    faults.append(&mut reader.faults);
    if faults.is_empty() {
        let at = tokens.last().map(|token| token.start);
        faults.push(Fault { at, message: "Syntax error: invalid expression".to_owned() });
    }
    faults
}

fn unrecognized(source: &str, part: &Unknown) -> Fault {
    let text = shown(&source[part.start as usize..part.end as usize]);
    let message = format!("Syntax error: token recognition error at: {text}");
    Fault { at: Some(part.start), message }
}

fn shown(text: &str) -> String {
    format!("'{}'", text.replace('\t', "\\t").replace('\n', "\\n").replace('\r', "\\r"))
}

struct Reader<'a> {
    grammar: &'static Grammar,
    source: &'a str,
    tokens: &'a [Token],
    next: usize,
    /// The return states of the open rules, the innermost last.
    callers: Vec<State>,
    state: State,
    /// Set from an error to the next token that fits; errors in between are not reported.
    recovering: bool,
    last_error: Option<usize>,
    error_states: Vec<State>,
    attempts: usize,
    depth: u16,
    faults: Vec<Fault>,
}

impl Reader<'_> {
    fn token(&self) -> Token {
        self.tokens[self.next]
    }

    fn skip(&mut self) {
        self.next = (self.next + 1).min(self.tokens.len() - 1);
    }

    fn rule(&mut self, rule: Rule, precedence: u8) -> Result<(), Leave> {
        let expression = usize::from(rule == 1);
        self.depth += expression as u16;
        if self.depth > MAX_DEPTH {
            self.faults.push(too_deep());
            return Err(Leave::Over);
        }
        let mut state = self.grammar.starts[rule];
        loop {
            match self.step(state, precedence) {
                Ok(Some(next)) => state = next,
                Ok(None) => break,
                Err(Leave::Refused(at, message)) => {
                    self.report(at, message);
                    self.recover()?;
                    break;
                }
                Err(Leave::Over) => return Err(Leave::Over),
            }
        }
        self.depth -= expression as u16;
        Ok(())
    }

    /// The next state, or none at the end of the rule.
    fn step(&mut self, state: State, precedence: u8) -> Result<Option<State>, Leave> {
        self.state = state;
        let node = &self.grammar.nodes[state];
        match node.place {
            Place::End => return Ok(None),
            Place::Block | Place::Again => self.synchronize(node.place)?,
            Place::Plain => {}
        }
        let edge = match node.edges.as_slice() {
            [edge] => *edge,
            edges => edges[self.decide(state, precedence)?],
        };
        match edge {
            Edge::Free(to) | Edge::Precedence(_, to) => Ok(Some(to)),
            Edge::Token(set, to) => self.expect(set, to).map(|()| Some(to)),
            Edge::Rule(rule, precedence, to) => {
                self.callers.push(to);
                self.rule(rule, precedence)?;
                self.callers.pop();
                Ok(Some(to))
            }
        }
    }

    fn decide(&self, state: State, precedence: u8) -> Result<usize, Leave> {
        let token = self.token();
        if let Some(goes_on) = self.operator(state, token.kind, precedence) {
            return Ok(usize::from(!goes_on));
        }
        let node = &self.grammar.nodes[state];
        let fitting = |choice: &usize| node.choices[*choice].contains(token.kind);
        let mut choices = (0..node.edges.len()).filter(fitting);
        let chosen = match (choices.next(), choices.next()) {
            (Some(only), None) => Ok(only),
            (None, _) if node.optional => Ok(node.edges.len() - 1),
            (None, _) => Err(0),
            (Some(_), Some(_)) => predict::choose(self.grammar, state, &self.tokens[self.next..]),
        };
        chosen.map_err(|ahead| {
            let offending = self.tokens[(self.next + ahead).min(self.tokens.len() - 1)];
            let end = if offending.kind == Kind::End { self.end() } else { offending.end as usize };
            let text = match token.kind {
                Kind::End => "'<EOF>'".to_owned(),
                _ => shown(&self.source[token.start as usize..end]),
            };
            let message = match text.as_str() {
                "'.true'" | "'.false'" | "'.null'" => {
                    format!("mismatched input '{} expecting IDENTIFIER", &text[2..])
                }
                text => format!("no viable alternative at input {text}"),
            };
            Leave::Refused(offending.start, message)
        })
    }

    /// End of the last token and the blanks behind it.
    fn end(&self) -> usize {
        let last = self.tokens.iter().rev().nth(1).map_or(0, |token| token.end as usize);
        let rest = &self.source[last..];
        last + rest.len() - rest.trim_start().len()
    }

    /// At the loop of a rule with operators: whether the token is one that may stand here.
    fn operator(&self, state: State, token: Kind, least: u8) -> Option<bool> {
        let node = &self.grammar.nodes[state];
        let Some(Edge::Free(first)) = node.edges.first().filter(|_| node.optional) else {
            return None;
        };
        let mut edges = self.grammar.nodes[*first].edges.clone();
        if let [Edge::Free(choice)] = edges.as_slice() {
            let starts = self.grammar.nodes[*choice].edges.iter();
            edges = starts
                .filter_map(|edge| match edge {
                    Edge::Free(start) => self.grammar.nodes[*start].edges.first().copied(),
                    _ => None,
                })
                .collect();
        }
        let mut goes_on = None;
        for edge in edges {
            let Edge::Precedence(precedence, to) = edge else { return None };
            let fits = precedence >= least && self.grammar.nodes[to].next.tokens.contains(token);
            goes_on = Some(goes_on.unwrap_or(false) || fits);
        }
        goes_on
    }

    /// Tokens that can come at the current state, given the rules that are open.
    fn expected(&self) -> Set {
        self.following(self.state)
    }

    fn following(&self, state: State) -> Set {
        let mut next = self.grammar.nodes[state].next;
        let mut callers = self.callers.iter().rev();
        let mut tokens = next.tokens;
        while next.ends {
            let Some(caller) = callers.next() else { return tokens.union(Set::of(Kind::End)) };
            next = self.grammar.nodes[*caller].next;
            tokens = tokens.union(next.tokens);
        }
        tokens
    }

    fn fits(&mut self) {
        self.recovering = false;
        self.last_error = None;
        self.error_states.clear();
    }

    fn expect(&mut self, set: Set, to: State) -> Result<(), Leave> {
        if set.contains(self.token().kind) {
            self.fits();
            self.skip();
            return Ok(());
        }
        self.attempt()?;
        if self.delete_one() {
            self.skip();
            return Ok(());
        }
        let token = self.token();
        if self.following(to).contains(token.kind) {
            let message = format!("missing {} at {}", self.expected(), self.display(token));
            self.report(token.start, message);
            return Ok(());
        }
        Err(self.mismatch())
    }

    fn display(&self, token: Token) -> String {
        match token.kind {
            Kind::End => "'<EOF>'".to_owned(),
            _ => shown(token.text(self.source)),
        }
    }

    fn mismatch(&self) -> Leave {
        let (token, expected) = (self.token(), self.expected());
        let shown = self.display(token);
        Leave::Refused(token.start, format!("mismatched input {shown} expecting {expected}"))
    }

    /// Drops the token if the next one fits here.
    fn delete_one(&mut self) -> bool {
        let after = self.tokens.get(self.next + 1).map_or(Kind::End, |token| token.kind);
        if !self.expected().contains(after) {
            return false;
        }
        self.unwanted();
        self.skip();
        self.fits();
        true
    }

    fn unwanted(&mut self) {
        let token = self.token();
        let (shown, expected) = (self.display(token), self.expected());
        self.report(token.start, format!("extraneous input {shown} expecting {expected}"));
    }

    fn synchronize(&mut self, place: Place) -> Result<(), Leave> {
        let next = self.grammar.nodes[self.state].next;
        if self.recovering || next.ends || next.tokens.contains(self.token().kind) {
            return Ok(());
        }
        if place == Place::Again {
            self.unwanted();
            return self.skip_to(self.expected().union(self.anchors()));
        }
        if self.delete_one() { Ok(()) } else { Err(self.mismatch()) }
    }

    fn report(&mut self, at: u32, message: String) {
        if !self.recovering {
            self.recovering = true;
            self.faults.push(Fault { at: Some(at), message: format!("Syntax error: {message}") });
        }
    }

    fn attempt(&mut self) -> Result<(), Leave> {
        if self.attempts == MAX_ATTEMPTS {
            let message =
                format!("Syntax error: error recovery attempt limit exceeded: {MAX_ATTEMPTS}");
            self.faults.push(Fault { at: Some(self.token().start), message });
            return Err(Leave::Over);
        }
        self.attempts += 1;
        Ok(())
    }

    /// Skips to a token that can follow any open rule.
    fn recover(&mut self) -> Result<(), Leave> {
        self.attempt()?;
        if self.last_error == Some(self.next) && self.error_states.contains(&self.state) {
            self.skip();
        }
        self.last_error = Some(self.next);
        self.error_states.push(self.state);
        self.skip_to(self.anchors())
    }

    fn anchors(&self) -> Set {
        let nodes = &self.grammar.nodes;
        let next = self.callers.iter().map(|caller| nodes[*caller].next.tokens);
        next.fold(Set::default(), Set::union)
    }

    fn skip_to(&mut self, set: Set) -> Result<(), Leave> {
        let mut skipped = 0;
        while self.token().kind != Kind::End && !set.contains(self.token().kind) {
            if skipped == MAX_SKIPPED {
                let message =
                    format!("error recovery token lookahead limit exceeded: {MAX_SKIPPED}");
                self.faults.push(Fault { at: None, message });
                return Err(Leave::Over);
            }
            skipped += 1;
            self.skip();
        }
        Ok(())
    }
}
