//! Options of a LIST or WATCH: the revision that it reads at, by upstream's rules.

use objects::validation::FieldError;
use resources::Status;

use super::continue_token::ContinueToken;
use crate::request::Query;

const MATCH: &str = "resourceVersionMatch";
const INITIAL: &str = "sendInitialEvents";
const NOT_OLDER_THAN: &str = "NotOlderThan";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReadAt {
    /// Every write acknowledged before the request.
    Latest,
    /// Any cached state (`resourceVersion=0`).
    Any,
    NotOlderThan(i64),
    Exact(i64),
    /// The next page.
    Continue(ContinueToken),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListOptions {
    pub at: ReadAt,
    /// Maximum number of objects; 0 for all.
    pub limit: usize,
}

impl ListOptions {
    /// `single` is true if the selectors name one object. Upstream then reads its key, for which a
    /// limit does not make the version exact.
    pub fn parse(query: &Query, single: bool) -> Result<Self, Status> {
        refuse(list_faults(query))?;
        let version = query.get("resourceVersion");
        // As upstream, whoever takes any state gets all of it.
        let limit = if version == Some("0") { None } else { query.integer("limit")? };
        let limit = limit.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(0);
        if let Some(token) = query.get("continue") {
            let token = ContinueToken::decode(token)?;
            if version.is_some_and(|version| version != "0") {
                return Err(Status::bad_request(
                    "specifying resource version is not allowed when using continue",
                ));
            }
            return Ok(Self { at: ReadAt::Continue(token), limit });
        }
        let Some(version) = version else { return Ok(Self { at: ReadAt::Latest, limit }) };
        let revision = parse_version(version)?;
        let at = match query.get(MATCH) {
            _ if revision == 0 => ReadAt::Any,
            Some("Exact") => ReadAt::Exact(revision),
            None if limit > 0 && !single => ReadAt::Exact(revision),
            _ => ReadAt::NotOlderThan(revision),
        };
        Ok(Self { at, limit })
    }
}

fn list_faults(query: &Query) -> Vec<FieldError> {
    let version = query.get("resourceVersion");
    let mut faults = Vec::new();
    if let Some(matching) = query.get(MATCH) {
        if version.is_none() {
            let rule = "resourceVersionMatch is forbidden unless resourceVersion is provided";
            faults.push(FieldError::forbidden(MATCH, rule));
        }
        if query.get("continue").is_some() {
            faults.push(match_with_continue());
        }
        if !matches!(matching, "Exact" | NOT_OLDER_THAN) {
            faults.push(FieldError::not_supported(MATCH, matching, &["Exact", NOT_OLDER_THAN, ""]));
        }
        if matching == "Exact" && version == Some("0") {
            let rule = "resourceVersionMatch \"exact\" is forbidden for resourceVersion \"0\"";
            faults.push(FieldError::forbidden(MATCH, rule));
        }
    }
    if query.has(INITIAL) {
        faults.push(FieldError::forbidden(INITIAL, "sendInitialEvents is forbidden for list"));
    }
    faults
}

fn match_with_continue() -> FieldError {
    FieldError::forbidden(MATCH, "resourceVersionMatch is forbidden when continue is provided")
}

/// Start of a WATCH.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WatchStart {
    pub at: ReadAt,
    /// True if the existing objects are sent first, as additions.
    pub initial_events: bool,
    /// True if an annotated bookmark follows the initial objects.
    pub marks_end: bool,
}

impl WatchStart {
    pub fn parse(query: &Query) -> Result<Self, Status> {
        let version = query.get("resourceVersion");
        let mut matching = query.get(MATCH);
        let mut initial = query.has(INITIAL).then(|| query.flag(INITIAL));
        // Upstream's default, as watches without a version have always begun with what is there.
        if initial.is_none() && matching.is_none() && matches!(version, None | Some("0")) {
            (initial, matching) = (Some(true), Some(NOT_OLDER_THAN));
        }
        refuse(watch_faults(initial, matching, query.get("continue")))?;
        let at = match version.map(parse_version).transpose()? {
            None => ReadAt::Latest,
            Some(0) => ReadAt::Any,
            Some(revision) => ReadAt::NotOlderThan(revision),
        };
        let initial_events = initial == Some(true);
        let marks_end = initial_events && query.flag("allowWatchBookmarks");
        Ok(Self { at, initial_events, marks_end })
    }
}

fn watch_faults(
    initial: Option<bool>,
    matching: Option<&str>,
    token: Option<&str>,
) -> Vec<FieldError> {
    let mut faults = Vec::new();
    if initial.is_some() && matching != Some(NOT_OLDER_THAN) {
        let rule = "sendInitialEvents requires setting resourceVersionMatch to NotOlderThan";
        faults.push(FieldError::forbidden(MATCH, rule));
    }
    let Some(matching) = matching else { return faults };
    if initial.is_none() {
        let rule =
            "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided";
        faults.push(FieldError::forbidden(MATCH, rule));
    }
    if matching != NOT_OLDER_THAN {
        faults.push(FieldError::not_supported(MATCH, matching, &[NOT_OLDER_THAN]));
    }
    if token.is_some() {
        faults.push(match_with_continue());
    }
    faults
}

fn refuse(faults: Vec<FieldError>) -> Result<(), Status> {
    match faults.as_slice() {
        [] => Ok(()),
        faults => Err(Status::invalid("meta.k8s.io", "ListOptions", "", faults)),
    }
}

/// Parses a resourceVersion. One beyond the greatest revision is a version of the far future.
pub fn parse_version(text: &str) -> Result<i64, Status> {
    let fault = match text.parse::<u64>() {
        // Rust takes a leading plus, Go does not.
        Ok(version) if !text.starts_with('+') => {
            return Ok(i64::try_from(version).unwrap_or(i64::MAX));
        }
        Err(error) if *error.kind() == std::num::IntErrorKind::PosOverflow => "value out of range",
        Ok(_) | Err(_) => "invalid syntax",
    };
    let detail = format!("strconv.ParseUint: parsing {text:?}: {fault}");
    let error = FieldError::invalid("resourceVersion", text, detail);
    Err(Status::bad_request(format!("invalid resource version: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn query(text: &str) -> Query {
        Query::parse(Some(text))
    }

    #[test]
    fn a_list_reads_where_its_options_say() {
        let rows = [
            ("", Ok((ReadAt::Latest, 0))),
            ("resourceVersion=", Ok((ReadAt::Latest, 0))),
            ("limit=5", Ok((ReadAt::Latest, 5))),
            ("limit=-5", Ok((ReadAt::Latest, 0))),
            ("resourceVersion=0", Ok((ReadAt::Any, 0))),
            ("resourceVersion=0&limit=5", Ok((ReadAt::Any, 0))),
            ("resourceVersion=0&resourceVersionMatch=NotOlderThan", Ok((ReadAt::Any, 0))),
            ("resourceVersion=7", Ok((ReadAt::NotOlderThan(7), 0))),
            ("resourceVersion=7&limit=5", Ok((ReadAt::Exact(7), 5))),
            (
                "resourceVersion=7&limit=5&resourceVersionMatch=NotOlderThan",
                Ok((ReadAt::NotOlderThan(7), 5)),
            ),
            ("resourceVersion=7&resourceVersionMatch=Exact", Ok((ReadAt::Exact(7), 0))),
            ("resourceVersion=99999999999999999999", Err(400)),
            ("resourceVersion=18446744073709551615", Ok((ReadAt::NotOlderThan(i64::MAX), 0))),
            ("resourceVersion=x", Err(400)),
            ("resourceVersion=-1", Err(400)),
            ("limit=x", Err(400)),
            ("continue=x", Err(400)),
        ];
        for (text, expected) in rows {
            let found = ListOptions::parse(&query(text), false);
            let found = found.map(|options| (options.at, options.limit));
            assert_eq!(found.map_err(|status| status.code), expected, "{text}");
        }
        let one = ListOptions::parse(&query("resourceVersion=7&limit=5"), true);
        assert_eq!(one.map(|options| options.at), Ok(ReadAt::NotOlderThan(7)));
    }

    #[test]
    fn contradictory_lists_are_refused_with_every_reason() {
        const UNLESS: &str = "resourceVersionMatch: Forbidden: resourceVersionMatch is forbidden unless resourceVersion is provided";
        let begin = "ListOptions.meta.k8s.io \"\" is invalid: ";
        let rows = [
            ("resourceVersionMatch=Exact", UNLESS.to_owned()),
            (
                "resourceVersion=0&resourceVersionMatch=Exact",
                "resourceVersionMatch: Forbidden: resourceVersionMatch \"exact\" is forbidden for resourceVersion \"0\"".to_owned(),
            ),
            (
                "resourceVersion=7&resourceVersionMatch=Near",
                "resourceVersionMatch: Unsupported value: \"Near\": supported values: \"Exact\", \"NotOlderThan\", \"\"".to_owned(),
            ),
            (
                "sendInitialEvents=false",
                "sendInitialEvents: Forbidden: sendInitialEvents is forbidden for list".to_owned(),
            ),
            (
                "continue=x&resourceVersionMatch=Exact",
                format!("[{UNLESS}, resourceVersionMatch: Forbidden: resourceVersionMatch is forbidden when continue is provided]"),
            ),
        ];
        for (text, message) in rows {
            let refused = ListOptions::parse(&query(text), false).unwrap_err();
            assert_eq!((refused.code, refused.message), (422, format!("{begin}{message}")));
        }
    }

    #[test]
    fn a_continued_list_takes_no_version() {
        let token = ContinueToken { revision: 3, start: "a\0".into() };
        let ask = |rest: &str| {
            let text = format!("continue={}{rest}", token.encode());
            let options = ListOptions::parse(&query(&text), false);
            options.map(|options| options.limit).map_err(|status| status.code)
        };
        assert_eq!(ask("&limit=5"), Ok(5));
        assert_eq!(ask("&limit=5&resourceVersion=0"), Ok(0));
        assert_eq!(ask("&resourceVersion=3"), Err(400));
        assert_eq!(ask("&resourceVersion=3&resourceVersionMatch=Exact"), Err(422));
    }

    #[test]
    fn a_watch_begins_where_its_options_say() {
        let start =
            |at, initial_events, marks_end| Ok(WatchStart { at, initial_events, marks_end });
        let rows = [
            ("", start(ReadAt::Latest, true, false)),
            ("allowWatchBookmarks=true", start(ReadAt::Latest, true, true)),
            ("resourceVersion=0", start(ReadAt::Any, true, false)),
            (
                "resourceVersion=5&allowWatchBookmarks=true",
                start(ReadAt::NotOlderThan(5), false, false),
            ),
            (
                "sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true",
                start(ReadAt::Latest, true, true),
            ),
            (
                "sendInitialEvents=true&resourceVersionMatch=NotOlderThan&resourceVersion=5",
                start(ReadAt::NotOlderThan(5), true, false),
            ),
            (
                "sendInitialEvents=false&resourceVersionMatch=NotOlderThan",
                start(ReadAt::Latest, false, false),
            ),
            // As upstream, pages mean nothing to a watch.
            ("resourceVersion=5&limit=5&continue=x", start(ReadAt::NotOlderThan(5), false, false)),
            ("resourceVersion=x", Err((400, 0))),
            ("sendInitialEvents=true", Err((422, 1))),
            ("sendInitialEvents=true&resourceVersionMatch=Exact", Err((422, 2))),
            ("resourceVersion=5&resourceVersionMatch=NotOlderThan", Err((422, 1))),
            ("resourceVersionMatch=Exact&continue=x", Err((422, 3))),
        ];
        for (text, expected) in rows {
            let found = WatchStart::parse(&query(text));
            let found = found.map_err(|status| {
                (status.code, status.details.map_or(0, |details| details.causes.len()))
            });
            assert_eq!(found, expected, "{text}");
        }
    }
}
