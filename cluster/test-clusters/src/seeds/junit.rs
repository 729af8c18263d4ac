//! The results of a search as JUnit's XML. Pure.

use std::time::Duration;

use local::output::printable;

pub struct Case {
    pub name: String,
    pub took: Duration,
    /// One line.
    pub failure: Option<String>,
    pub details: String,
}

pub fn xml(cases: &[Case]) -> String {
    let (tests, failures) =
        (cases.len(), cases.iter().filter(|case| case.failure.is_some()).count());
    let mut xml = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n\
         <testsuite name=\"coracle\" tests=\"{tests}\" failures=\"{failures}\">\n"
    );
    for Case { name, took, failure, details } in cases {
        let (name, seconds, details) = (escape(name), took.as_secs_f64(), escape(details));
        let body = match failure {
            Some(failure) => {
                format!("<failure message=\"{}\">{details}</failure>", escape(failure))
            }
            None if details.is_empty() => String::new(),
            None => format!("<system-out>{details}</system-out>"),
        };
        xml += &format!(
            "<testcase classname=\"coracle\" name=\"{name}\" time=\"{seconds:.3}\">{body}</testcase>\n"
        );
    }
    xml + "</testsuite>\n</testsuites>\n"
}

/// XML has no form for most control characters.
fn escape(text: &str) -> String {
    let lines = text
        .lines()
        .map(|line| printable(&line.replace('\t', "    ")).replace(['\u{fffe}', '\u{ffff}'], ""));
    let text = Vec::from_iter(lines).join("\n");
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_suites_output_stays_text() {
        let (failure, details) = (Some("\"a\"".to_owned()), "</failure>&\x1b[0m\nb".to_owned());
        let found = xml(&[Case { name: "seed 1".into(), took: Duration::ZERO, failure, details }]);
        assert!(found.contains("tests=\"1\" failures=\"1\""), "{found}");
        assert!(
            found.contains("\"&quot;a&quot;\">&lt;/failure&gt;&amp;\u{fffd}[0m\nb</failure>"),
            "{found}"
        );
    }
}
