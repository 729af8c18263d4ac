//! The host and the path by which the proxy routes. Their normal forms are valid in a URL, are normal already, and a
//! path has no dot segments.

use hyper::{Request, Uri};

use crate::{host, path};

pub const FINDINGS: &[&[u8]] = &[];

pub fn run(input: &[u8]) -> Option<()> {
    let uri = Uri::try_from(input).ok();
    let by_path = uri.and_then(|uri| check_path(uri.path()));
    check_host(input).or(by_path)
}

fn check_path(raw: &str) -> Option<()> {
    let parsed = path::Path::parse(raw)?;
    let normal = &parsed.normal;
    assert_eq!(normal.parse::<Uri>().expect("a backend can get it").path(), normal);
    assert!(!normal.starts_with("//"), "{normal}");
    for text in parsed.readings.iter().chain([normal]) {
        assert!(text.starts_with('/'), "{text}");
        assert!(text.split('/').all(|segment| segment != "." && segment != ".."), "{text}");
    }
    let again = path::Path::parse(normal).expect("a normal form is accepted");
    assert_eq!((&again.normal, &again.readings), (normal, &parsed.readings));
    Some(())
}

fn check_host(header: &[u8]) -> Option<()> {
    let host_of =
        |header: &[u8]| host::Host::of(&Request::get("/").header("host", header).body(()).ok()?);
    let host = host_of(header)?;
    let url: Uri = format!("http://{}/", host.authority).parse().expect("a redirect can name it");
    assert_eq!(url.host(), Some(host.name.as_str()));
    let again = host_of(host.authority.as_bytes()).expect("a normal form is accepted");
    assert_eq!((again.name, again.authority), (host.name, host.authority));
    Some(())
}

pub fn examples() -> Vec<Vec<u8>> {
    let paths =
        ["//a/./b/%2E%2e/c/", "/%61%20%c3%a9%3F/é", "/a%2fb;c=d/100%25\\e", "/a/..b/%252e%3b"];
    let hosts = ["A.Test.:8080", "[::ffff:192.0.2.1]:80", "a_b:"];
    paths.into_iter().chain(hosts).map(Vec::from).collect()
}
