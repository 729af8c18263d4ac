//! Choice of action for one leaf: use, issue or request it. Depends on its condition and on whether
//! the authority's key is here.

use super::condition::Condition;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Use,
    /// Usable, but a renewal is requested from the external authority.
    UseAndRequest,
    Issue,
    /// Unusable until the external authority signs a new one.
    Request,
}

pub(super) fn action(condition: &Condition, external: bool) -> Action {
    match condition {
        Condition::Valid => Action::Use,
        Condition::Due | Condition::Superseded if external => Action::UseAndRequest,
        _ if external => Action::Request,
        _ => Action::Issue,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unusable_leaves_stop_a_start_without_the_authority_key() {
        let lacks = Condition::Lacks("a name".to_owned());
        for (condition, here, elsewhere) in [
            (Condition::Valid, Action::Use, Action::Use),
            (Condition::Due, Action::Issue, Action::UseAndRequest),
            (Condition::Superseded, Action::Issue, Action::UseAndRequest),
            (Condition::Missing, Action::Issue, Action::Request),
            (Condition::Expired, Action::Issue, Action::Request),
            (Condition::UnknownIssuer, Action::Issue, Action::Request),
            (lacks, Action::Issue, Action::Request),
        ] {
            assert_eq!(action(&condition, false), here, "{condition}");
            assert_eq!(action(&condition, true), elsewhere, "{condition}");
        }
    }
}
