//! Errors as text, for the edge where they are logged or shown.

use std::error::Error;

/// The message of `error`, followed by those of its causes. A cause that a message already ends with is left out.
pub fn chain(error: &(dyn Error + 'static)) -> String {
    let mut text = error.to_string();
    for cause in std::iter::successors(error.source(), |cause| (*cause).source()) {
        let cause = cause.to_string();
        if !text.ends_with(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use std::io;

    #[derive(Debug, thiserror::Error)]
    enum Failure {
        #[error("cannot start")]
        Start(#[source] Box<Failure>),
        #[error("cannot read: {0}")]
        Read(#[source] io::Error),
    }

    #[test]
    fn each_cause_is_told_once() {
        let error = Failure::Start(Box::new(Failure::Read(io::Error::other("no disk"))));
        assert_eq!(super::chain(&error), "cannot start: cannot read: no disk");
    }
}
