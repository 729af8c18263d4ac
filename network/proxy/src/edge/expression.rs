//! One regular expression from an Ingress or a route, with bounds on its compilation and on the matches of a request.
//!
//! The engine is the plain simulation of an NFA. Its size can be measured, a match takes at most one step for
//! each state and byte, and it keeps no cache that grows with the number of threads.

use regex_automata::Input;
use regex_automata::nfa::thompson;
use regex_automata::nfa::thompson::pikevm::PikeVM;
use regex_automata::util::syntax;

const MAX_TEXT_BYTES: usize = 4096;
pub const MAX_COMPILED_BYTES: usize = 256 << 10;
/// Of the syntax tree, which the compiler walks by recursion.
const MAX_DEPTH: u32 = 50;
/// A match needs memory for each group in each state.
const MAX_GROUPS: usize = 32;
/// `$0` to `$9`.
const USED_GROUPS: usize = 10;
/// States times bytes, over all expressions that one request is matched against. Beyond it a path gets 414, and a
/// canary's header does not match.
const MAX_STEPS: usize = 1 << 24;
/// The part of an expression's memory that the engine does not report, and the price of one that is invalid.
const OVERHEAD_BYTES: usize = 512;

pub struct Expression(PikeVM);

/// The reason why an expression is not used.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Refusal {
    Invalid,
    TooLarge,
    ObjectFull,
    NamespaceFull,
    ClusterFull,
}

/// The steps that a request has taken. Once they are spent, nothing matches.
#[derive(Default)]
pub struct Steps(usize);

impl Steps {
    pub fn are_spent(&self) -> bool {
        self.0 > MAX_STEPS
    }
}

impl Refusal {
    /// The end of an event's message.
    pub fn explain(self) -> &'static str {
        match self {
            Self::Invalid => {
                "it is no regular expression, or one with look-around, backreferences or the flags u \
                 or x; use several simpler ones instead"
            }
            Self::TooLarge => {
                "the regular expression is too large; use less text, fewer groups or smaller counts"
            }
            Self::ObjectFull => {
                "the regular expressions of this object are too large in sum; use fewer or smaller ones"
            }
            Self::NamespaceFull => {
                "the regular expressions of this namespace are too large in sum; use fewer or smaller \
                 ones"
            }
            Self::ClusterFull => {
                "the regular expressions of all namespaces are too large in sum, and this one has used \
                 its share; use fewer or smaller ones"
            }
        }
    }
}

impl Expression {
    /// Also returns the cost in bytes. A failure has one too, because it takes time.
    pub fn compile(text: &str) -> (Result<Self, Refusal>, usize) {
        if text.len() > MAX_TEXT_BYTES {
            return (Err(Refusal::TooLarge), OVERHEAD_BYTES);
        }
        let least = OVERHEAD_BYTES + text.len();
        if has_costly_flag(text) {
            return (Err(Refusal::Invalid), least);
        }
        let built = PikeVM::builder()
            .syntax(syntax::Config::new().unicode(false).utf8(false).nest_limit(MAX_DEPTH))
            .thompson(thompson::Config::new().utf8(false).nfa_size_limit(Some(MAX_COMPILED_BYTES)))
            .build(text);
        match built {
            Ok(engine) => {
                let nfa = engine.get_nfa();
                let cost = least + nfa.memory_usage();
                let fits = nfa.group_info().all_group_len() <= MAX_GROUPS + 1;
                (if fits { Ok(Self(engine)) } else { Err(Refusal::TooLarge) }, cost)
            }
            Err(error) if error.size_limit().is_some() => {
                (Err(Refusal::TooLarge), MAX_COMPILED_BYTES)
            }
            Err(_) => (Err(Refusal::Invalid), least),
        }
    }

    pub fn is_match(&self, text: &[u8], steps: &mut Steps) -> bool {
        let nfa = self.0.get_nfa();
        let of_one_state = text.len() + nfa.group_info().slot_len();
        steps.0 = steps.0.saturating_add(nfa.states().len().saturating_mul(of_one_state));
        !steps.are_spent() && self.0.is_match(&mut self.0.create_cache(), text)
    }

    /// The match and its first groups. Counts no steps, because a request needs it once, after a match.
    pub fn groups<'a>(&self, text: &'a [u8]) -> Option<Vec<&'a [u8]>> {
        let mut slots = vec![None; self.0.get_nfa().group_info().slot_len().min(2 * USED_GROUPS)];
        self.0.search_slots(&mut self.0.create_cache(), &Input::new(text), &mut slots)?;
        let groups = slots.chunks(2).map(|ends| match ends {
            [Some(start), Some(end)] => text.get(start.get()..end.get()).unwrap_or_default(),
            _ => &[],
        });
        Some(groups.collect())
    }
}

/// Unicode classes are expanded before any size is checked, and `x` could hide the flag that turns them on.
fn has_costly_flag(text: &str) -> bool {
    text.split("(?").skip(1).any(|rest| {
        let mut flags = rest.chars().take_while(char::is_ascii_alphabetic);
        flags.any(|flag| matches!(flag, 'u' | 'x'))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_usual_expression_takes_about_two_kibibytes() {
        let cost = Expression::compile("(?is)^/grafana(/|$)(.*)").1;
        assert!((1024..3072).contains(&cost), "{cost}");
    }

    #[test]
    fn an_expression_past_a_limit_is_refused() {
        let nested = |depth| format!("{}a{}", "(?:".repeat(depth), ")".repeat(depth));
        for (text, expected) in [
            ("/(?P<user>[a-z]{1,63})(?i:x)(?-u:é)".to_owned(), None),
            ("a".repeat(MAX_TEXT_BYTES), None),
            ("a".repeat(MAX_TEXT_BYTES + 1), Some(Refusal::TooLarge)),
            ("(a)".repeat(MAX_GROUPS), None),
            ("(a)".repeat(MAX_GROUPS + 1), Some(Refusal::TooLarge)),
            ("(((a{999}){999}){999}){999}".to_owned(), Some(Refusal::TooLarge)),
            (nested(MAX_DEPTH as usize), None),
            (nested(1000), Some(Refusal::Invalid)),
            (r"(?iu)\w".to_owned(), Some(Refusal::Invalid)),
            (r"(?x)( ?u)\w".to_owned(), Some(Refusal::Invalid)),
        ] {
            assert_eq!(Expression::compile(&text).0.err(), expected, "{text}");
        }
    }
}
