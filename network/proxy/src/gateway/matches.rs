//! The matches of rules, and the choice among those for one host.
//!
//! An exact path comes first, then regular expressions, then the longest prefix. Ties go to a method, to more
//! headers, to more query parameters, and last to the match that was added first.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use http::header::{CONTENT_TYPE, HOST};
use http::request::Parts;
use http::{HeaderName, Method};
use percent_encoding::percent_decode_str;
use proxy_http::asked::Asked;
use proxy_http::path::comparable;

use super::caches::Kind;
use super::rules::Rule;
use super::views::{self, Comparison, GrpcMethod, Route};
use crate::edge::budget::{Expressions, Texts};
use crate::edge::expression::{Expression, Steps};
use crate::ingress::pattern::stem;
use crate::objects::namespace;

const EXPRESSION: &str = "RegularExpression";

pub struct Match {
    pub rule: Arc<Rule>,
    pub path: PathTest,
    tests: Box<[Test]>,
    /// For a method, for headers, and for query parameters.
    rank: [u8; 3],
}

pub enum PathTest {
    Exact(Arc<str>),
    /// Without a slash at its end.
    Prefix(Arc<str>),
    Expression(Arc<Expression>),
    /// In place of an expression that is refused: the text with which its matches begin.
    Start(Box<str>),
}

enum Test {
    Method(Method),
    Grpc,
    /// The service of gRPC is the first segment of the path, and its method the second.
    Segment(usize, Value),
    Header(HeaderName, Value),
    Query(Box<str>, Value),
}

enum Value {
    Exact(Box<str>),
    Expression(Arc<Expression>),
}

/// An expression has to match the whole text.
fn source(text: &str) -> String {
    format!("^(?:{text})$")
}

pub fn texts(route: &Route) -> Texts<'_> {
    let mut all = Vec::new();
    for one in route.spec.rules.iter().flat_map(|rule| &rule.matches) {
        let compared = one.path.iter().chain(&one.headers).chain(&one.query_params);
        let mut values = Vec::from_iter(compared.map(|it| (&it.type_, &it.value)));
        if let Some(views::Method::Grpc(call)) = &one.method {
            values.extend([(&call.type_, &call.service), (&call.type_, &call.method)]);
        }
        let expressions =
            values.into_iter().filter(|(kind, _)| kind.as_deref() == Some(EXPRESSION));
        all.extend(expressions.filter_map(|(_, text)| text.as_deref().map(source)));
    }
    Texts { namespace: namespace(route), all }
}

impl Value {
    fn is_met_by(&self, text: &[u8], steps: &mut Steps) -> bool {
        match self {
            Self::Exact(own) => own.as_bytes() == text,
            Self::Expression(expression) => expression.is_match(text, steps),
        }
    }
}

/// The parts of a match that can be read, and the cause for the first that cannot.
struct Reader<'a> {
    expressions: &'a Expressions,
    tests: Vec<Test>,
    fault: Option<String>,
}

impl Reader<'_> {
    fn keep<T>(&mut self, part: Result<T, String>) -> Option<T> {
        part.map_err(|cause| _ = self.fault.get_or_insert(cause)).ok()
    }

    fn value(&mut self, kind: Option<&str>, text: Option<&str>) -> Option<Value> {
        let text = text.unwrap_or_default();
        self.keep(match kind.unwrap_or("Exact") {
            "Exact" => Ok(Value::Exact(text.into())),
            EXPRESSION => {
                let compiled = self.expressions.get(&source(text));
                compiled.map(Value::Expression).map_err(|refusal| refusal.explain().to_owned())
            }
            other => Err(format!("the type {other:?} is unknown")),
        })
    }

    fn path(&mut self, path: Option<&Comparison>) -> PathTest {
        let text = path.and_then(|it| it.value.as_deref()).unwrap_or("/");
        match path.and_then(|it| it.type_.as_deref()).unwrap_or("PathPrefix") {
            "PathPrefix" => PathTest::Prefix(comparable(text).trim_end_matches('/').into()),
            kind => match self.value(Some(kind), Some(text)) {
                Some(Value::Exact(_)) => PathTest::Exact(comparable(text).into()),
                Some(Value::Expression(expression)) => PathTest::Expression(expression),
                None => PathTest::Start(stem(text.trim_start_matches('^')).into()),
            },
        }
    }

    /// Returns the path, if the call stands for one.
    fn call(&mut self, GrpcMethod { type_, service, method }: &GrpcMethod) -> Option<PathTest> {
        if let (None | Some("Exact"), Some(service)) = (type_.as_deref(), service) {
            return Some(match method {
                Some(method) => PathTest::Exact(format!("/{service}/{method}").into()),
                None => PathTest::Prefix(format!("/{service}").into()),
            });
        }
        for (at, text) in [(1, service), (2, method)] {
            let value = text.as_deref().and_then(|text| self.value(type_.as_deref(), Some(text)));
            self.tests.extend(value.map(|value| Test::Segment(at, value)));
        }
        None
    }

    fn header(&mut self, Comparison { type_, name, value }: &Comparison) -> Option<Test> {
        let name: HeaderName =
            self.keep(name.parse().map_err(|_| format!("{name:?} is no header")))?;
        // Of names that differ only in case, the first counts.
        if self.tests.iter().any(|test| matches!(test, Test::Header(known, _) if *known == name)) {
            return None;
        }
        Some(Test::Header(name, self.value(type_.as_deref(), value.as_deref())?))
    }
}

/// Counts what is written, so that a part which cannot be read does not lower it.
fn rank(kind: Kind, view: &views::Match) -> [u8; 3] {
    let of_method = match &view.method {
        None => 0,
        Some(views::Method::Http(_)) => 1,
        Some(views::Method::Grpc(call)) => call.service.iter().chain(&call.method).count(),
    };
    let headers: HashSet<_> = view.headers.iter().map(|it| it.name.to_ascii_lowercase()).collect();
    let counts =
        [usize::from(kind == Kind::Grpc) + of_method, headers.len(), view.query_params.len()];
    counts.map(|count| count.try_into().unwrap_or(u8::MAX))
}

impl Match {
    /// If a part cannot be read, the match covers all that the part may have meant, and comes with the cause.
    pub fn read(
        kind: Kind,
        view: &views::Match,
        rule: Arc<Rule>,
        expressions: &Expressions,
    ) -> (Self, Option<String>) {
        let tests = Vec::from_iter((kind == Kind::Grpc).then_some(Test::Grpc));
        let mut reader = Reader { expressions, tests, fault: None };
        let mut path = reader.path(view.path.as_ref());
        match &view.method {
            None => {}
            Some(views::Method::Http(name)) => {
                let method =
                    reader.keep(name.parse().map_err(|_| format!("{name:?} is no method")));
                reader.tests.extend(method.map(Test::Method));
            }
            Some(views::Method::Grpc(call)) => path = reader.call(call).unwrap_or(path),
        }

        for header in &view.headers {
            let test = reader.header(header);
            reader.tests.extend(test);
        }
        for Comparison { type_, name, value } in &view.query_params {
            let value = reader.value(type_.as_deref(), value.as_deref());
            reader.tests.extend(value.map(|value| Test::Query(name.clone(), value)));
        }
        let rank = rank(kind, view);
        (Self { rule, path, tests: reader.tests.into(), rank }, reader.fault)
    }

    /// The segments of a path that its prefix covers.
    pub fn prefix_segments(&self) -> usize {
        if let PathTest::Prefix(prefix) = &self.path { prefix.matches('/').count() } else { 0 }
    }
}

/// A request, with one of the readings of its path.
#[derive(Clone, Copy)]
pub struct Question<'a> {
    pub asked: &'a Asked,
    pub head: &'a Parts,
    pub path: &'a str,
}

pub fn is_grpc(head: &Parts) -> bool {
    head.headers.get(CONTENT_TYPE).is_some_and(|it| it.as_bytes().starts_with(b"application/grpc"))
}

impl Test {
    fn is_met_by(&self, Question { asked, head, path }: Question<'_>, steps: &mut Steps) -> bool {
        let (text, value) = match self {
            Self::Method(method) => return head.method == method,
            Self::Grpc => return is_grpc(head),
            Self::Segment(at, value) => {
                (path.split('/').nth(*at).map(|it| it.as_bytes().into()), value)
            }
            Self::Header(name, value) if name == HOST => {
                (Some(asked.host.authority.as_bytes().into()), value)
            }
            Self::Header(name, value) => (header(head, name), value),
            Self::Query(name, value) => {
                (asked.query.as_deref().and_then(|it| parameter(it, name)), value)
            }
        };
        text.is_some_and(|text| value.is_met_by(&text, steps))
    }
}

/// Several lines count as one list.
fn header<'a>(head: &'a Parts, name: &HeaderName) -> Option<Cow<'a, [u8]>> {
    let lines = head.headers.get_all(name).iter().map(|line| Cow::Borrowed(line.as_bytes()));
    lines.reduce(|mut all, line| {
        all.to_mut().extend(b",".iter().chain(&*line));
        all
    })
}

/// The first value, decoded.
fn parameter<'a>(query: &'a str, name: &str) -> Option<Cow<'a, [u8]>> {
    let mut pairs = query.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    let (_, value) = pairs.find(|(own, _)| percent_decode_str(own).eq(name.bytes()))?;
    Some(match value.contains('+') {
        true => percent_decode_str(&value.replace('+', " ")).collect(),
        false => percent_decode_str(value).into(),
    })
}

/// The matches for one host.
#[derive(Default)]
pub struct Site {
    /// Exact paths and prefixes.
    paths: HashMap<Arc<str>, Entries>,
    expressions: Vec<Arc<Match>>,
    /// Longer paths need no search.
    longest: usize,
}

/// The matches with one text, the best first.
type Entries = Vec<Arc<Match>>;

impl Site {
    /// `new` loses ties against all that were added before.
    pub fn add(&mut self, new: &Arc<Match>) {
        let entries = match &new.path {
            PathTest::Exact(text) | PathTest::Prefix(text) => {
                self.longest = self.longest.max(text.len());
                self.paths.entry(text.clone()).or_insert_with(|| Vec::with_capacity(1))
            }
            PathTest::Expression(_) | PathTest::Start(_) => &mut self.expressions,
        };
        let at = entries.partition_point(|it| Reverse(it.rank) <= Reverse(new.rank));
        entries.insert(at, new.clone());
    }

    pub fn find(&self, question: Question<'_>, steps: &mut Steps) -> Option<&Arc<Match>> {
        let path = question.path;
        let at = |text: &str, is_exact: bool| {
            let entries = (text.len() <= self.longest).then(|| self.paths.get(text)).flatten();
            entries
                .into_iter()
                .flatten()
                .filter(move |it| matches!(it.path, PathTest::Exact(_)) == is_exact)
        };
        let prefixes =
            std::iter::once(path).chain(path.rmatch_indices('/').map(|(end, _)| &path[..end]));
        let all =
            at(path, true).chain(&self.expressions).chain(prefixes.flat_map(|it| at(it, false)));
        all.into_iter().find(|one| {
            let has_path = match &one.path {
                PathTest::Expression(expression) => expression.is_match(path.as_bytes(), steps),
                PathTest::Start(text) => path.starts_with(&**text),
                PathTest::Exact(_) | PathTest::Prefix(_) => true,
            };
            has_path && one.tests.iter().all(|test| test.is_met_by(question, steps))
        })
    }
}
