//! Errors as text, for the edge where they are logged or shown.

use std::error::Error;

/// The message of `error`, followed by those of its causes.
pub fn chain(error: &(dyn Error + 'static)) -> String {
    join(std::iter::successors(Some(error), |&cause| cause.source()).map(ToString::to_string))
}

/// The messages of an error and its causes on one line. A cause that the line already ends with is left out.
pub fn join(messages: impl IntoIterator<Item = String>) -> String {
    let add = |text: String, cause: String| {
        if text.ends_with(&cause) { text } else { format!("{text}: {cause}") }
    };
    messages.into_iter().reduce(add).unwrap_or_default()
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
