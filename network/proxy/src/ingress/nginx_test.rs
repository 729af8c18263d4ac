//! A comparison with nginx, configured with the locations that ingress-nginx writes for the same Ingresses.
//!
//! A request that nginx refuses must be refused. One that both forward must reach the same backend with the same
//! target. The proxy may refuse more, but not the plain requests that each site lists.

use std::net::SocketAddr;
use std::process::Command;
use std::sync::Arc;

use http_server::Security;
use percent_encoding::percent_decode_str;
use serde_json::json;
use tests::{Process, eventually, free_port, require_tool};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use super::routes::Routes;
use super::routes_test::{LOGIN, ingress, spec};
use crate::edge::HTTP;
use crate::edge::forward_test::{Handler, at, head, listen, of_ingresses, open};
use crate::edge::visit::Door;

const OFFICE: &str = "allowlist-source-range=192.0.2.0/24";
const SPECIFIC: &str = "ImplementationSpecific";

/// The type, the path and the annotations of an Ingress.
type Rule = (&'static str, &'static str, String);

struct Site {
    rules: Vec<Rule>,
    /// Targets that both must forward. Their spellings are tried too.
    open: &'static str,
    /// Targets that nginx must refuse.
    refused: &'static str,
}

fn sites() -> Vec<Site> {
    let beside_root = |kind, path, annotations: &str, open, refused| Site {
        rules: vec![("Prefix", "/", String::new()), (kind, path, annotations.to_owned())],
        open,
        refused,
    };
    let regex = format!("{OFFICE}|use-regex=true");
    let (strip, query) = ("rewrite-target=/$2", "rewrite-target=/show?title=$1");
    let mut all = vec![
        beside_root("Prefix", "/admin", OFFICE, "/ /admins /a/admin", "/admin /admin/x"),
        beside_root("Prefix", "/a/b/", LOGIN, "/a /a/bc", "/a/b /a/b/c"),
        beside_root("Exact", "/admin", OFFICE, "/admin/x /admins", "/admin"),
        beside_root(SPECIFIC, "/wp-login", OFFICE, "/wp-log", "/wp-login /wp-login.php"),
        beside_root(SPECIFIC, "/admin/", LOGIN, "/admins", "/admin/ /admin/x"),
        beside_root("Prefix", "/admin", &regex, "/admi", "/admin /admins /ADMIN/x"),
        beside_root("Exact", "/admin", &regex, "/admi", "/admin /admin/x"),
        beside_root(SPECIFIC, "/a.php", &regex, "/a.ph", "/a.php /a-php5"),
        beside_root(SPECIFIC, "/.*/private$", &regex, "/a/private/x", "/a/private /a/b/private"),
        beside_root(SPECIFIC, "/one|/two", &regex, "/a/one", "/one /two /a/two"),
        beside_root(SPECIFIC, "/admin/(?!open)", &regex, "/a", "/admin/x"),
        beside_root(SPECIFIC, "/app(/|$)(.*)", strip, "/app /app/a/b?c=d /apps /app/a%20b", ""),
        beside_root(SPECIFIC, "/wiki/(.*)", query, "/wiki/R%26D /wiki/C%2B%2B?a=b /wiki/a%23", ""),
        beside_root(SPECIFIC, "/old.*", "rewrite-target=/new?", "/old /old/a?b", ""),
    ];
    let mut nested = beside_root(SPECIFIC, "/a", "", "/", "/a/ /a/b");
    nested.rules.push((SPECIFIC, "/a/", OFFICE.to_owned()));
    all.push(nested);
    let mut tied = beside_root(SPECIFIC, "/t/[a-z]+", "use-regex=true", "/t/a", "/t/b");
    tied.rules.push((SPECIFIC, "/t/[b-c]+", regex));
    all.push(tied);
    all
}

/// Other ways to write a target.
fn spellings(target: &str) -> Vec<String> {
    let (first, rest) = (target.as_bytes().get(1).unwrap_or(&b'x'), target.get(2..).unwrap_or(""));
    let starts = "/ /. /.. /x/.. /x//.. /x/%2e%2E /x%2F.. /x/..%2f. /%2F /x/../.. /x;/..";
    let ends = "/ // /. /x/.. /x//.. %2F %2f. %20 %0A %00 % %zz ;x ?x #x %3Fx %23x %E9 \\";
    let mut all = vec![target.to_uppercase(), format!("/%{first:02X}{rest}")];
    all.extend(starts.split(' ').map(|start| format!("{start}{target}")));
    if !target.contains('?') {
        all.extend(ends.split(' ').map(|end| format!("{target}{end}")));
    }
    all
}

fn server(port: u16, host: &str, site: &Site, backends: &[SocketAddr]) -> String {
    let is_regex = |(_, _, annotations): &Rule| {
        annotations.contains("use-regex") || annotations.contains("rewrite-target")
    };
    let mut rules: Vec<_> = site.rules.iter().zip(backends).collect();
    rules.sort_by_key(|((_, path, _), _)| std::cmp::Reverse((path.len(), *path)));
    let mut text = format!("server {{ listen 127.0.0.1:{port}; server_name {host};\n");
    for ((kind, path, annotations), backend) in rules {
        let bare = path.trim_end_matches('/');
        let locations = match *kind {
            _ if site.rules.iter().any(is_regex) => vec![format!("~* \"^{path}\"")],
            "Exact" => vec![format!("= {path}")],
            "Prefix" if *path != "/" => vec![format!("{bare}/"), format!("= {bare}")],
            _ => vec![(*path).to_owned()],
        };
        let directive = |annotation: &str| match annotation.split_once('=') {
            Some(("allowlist-source-range", range)) => format!("allow {range}; deny all;"),
            Some(("auth-type", _)) => "auth_basic site; auth_basic_user_file /dev/null;".to_owned(),
            Some(("rewrite-target", to)) => format!("rewrite \"(?i){path}\" {to} break;"),
            _ => String::new(),
        };
        let directives: String = annotations.split('|').map(directive).collect();
        for location in locations {
            text +=
                &format!("location {location} {{ {directives} proxy_pass http://{backend}; }}\n");
        }
    }
    text + "}\n"
}

fn start_nginx(directory: &std::path::Path, port: u16, servers: &str) -> Process {
    let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map(|kind| format!("{kind}_temp_path {kind};"))
        .concat();
    let config = format!(
        "daemon off; master_process off; pid pid; error_log stderr crit; events {{}}\n\
         http {{ access_log off; {temporary}\n{servers} }}"
    );
    std::fs::write(directory.join("nginx.conf"), config).unwrap();
    let mut command = Command::new(require_tool("nginx"));
    command.args(["-e", "stderr", "-c", "nginx.conf", "-p"]).arg(directory);
    let mut nginx = Process::start(command);
    eventually("nginx listens", || {
        assert_eq!(nginx.ended(), None, "{}", nginx.log());
        std::net::TcpStream::connect(("127.0.0.1", port)).is_ok()
    });
    nginx
}

/// A backend that answers with its number and the target.
fn echo(number: usize) -> Handler {
    Arc::new(move |request| {
        let answer = http::Response::builder().header("seen", format!("{number}{}", request.uri()));
        Box::pin(std::future::ready(answer.body(axum::body::Body::empty()).unwrap()))
    })
}

/// The backend and its target, or the status of the front's own answer.
async fn ask(front: SocketAddr, method: &str, host: &str, target: &str) -> Result<String, u16> {
    let mut stream = TcpStream::connect(front).await.unwrap();
    let request = format!("{method} {target} HTTP/1.1\r\nhost: {host}\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let answer = head(&mut stream).await;
    let seen = answer.lines().find_map(|line| line.strip_prefix("seen: "));
    seen.map(meaning).ok_or_else(|| answer[9..12].parse().unwrap())
}

/// A target as a backend reads it. nginx passes the client's spelling on, and the proxy the normal one.
fn meaning(target: &str) -> String {
    let decode = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
    let target = target.split('#').next().unwrap();
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let (path, mut names) = (decode(path), vec![]);
    for name in path.split('/').filter(|name| !matches!(*name, "" | ".")) {
        if name == ".." {
            names.pop();
        } else {
            names.push(name);
        }
    }
    let values: Vec<_> = query.split('&').map(|one| decode(&one.replace('+', " "))).collect();
    format!("{} {values:?}", names.join("/"))
}

#[tokio::test]
#[ignore = "needs nginx"]
async fn what_nginx_refuses_is_refused_and_the_rest_arrives_alike() {
    let (sites, port, directory) = (sites(), free_port(), tempfile::tempdir().unwrap());
    let (mut routes, mut servers, mut backends) = (Routes::default(), String::new(), vec![]);
    for number in 0..3 {
        backends.push(listen(Security::Plain, echo(number)).await);
    }
    for (number, site) in sites.iter().enumerate() {
        servers += &server(port, &format!("h{number}"), site, &backends);
        for ((kind, path, annotations), backend) in site.rules.iter().zip(&backends) {
            let mut spec = spec(&format!("h{number}{path}"));
            spec["rules"][0]["http"]["paths"][0]["pathType"] = json!(kind);
            routes.add(&ingress("n", annotations, spec), |_| at(&[*backend]));
        }
    }
    let _nginx = start_nginx(directory.path(), port, &servers);
    let ours = open(Arc::new(of_ingresses(routes)), Door::Node(HTTP)).await;
    let nginx = SocketAddr::from(([127, 0, 0, 1], port));

    let mut differences = vec![];
    for (number, site) in sites.iter().enumerate() {
        let host = format!("h{number}");
        let listed =
            |all: &'static str, is_open| all.split_whitespace().map(move |it| (it, is_open));
        for (target, is_open) in listed(site.open, true).chain(listed(site.refused, false)) {
            for front in [nginx, ours] {
                let found = ask(front, "GET", &host, target).await;
                assert_eq!(found.is_ok(), is_open, "{front} {host}{target}: {found:?}");
            }
            for target in spellings(target).into_iter().chain([target.to_owned()]) {
                let expected = ask(nginx, "GET", &host, &target).await;
                let found = ask(ours, "GET", &host, &target).await;
                // Here a group keeps line breaks and escaped slashes, which nginx drops or resolves.
                let may_differ =
                    expected.is_ok() && (target.ends_with("%0A") || target.ends_with("%2f."));
                if found.is_ok() && found != expected && !may_differ {
                    differences.push(format!("{host}{target}: {found:?}, not {expected:?}"));
                }
            }
        }
    }
    let long = "/a".repeat(4097);
    for (method, host, target) in
        [("TRACE", "h0", "/"), ("GET", "h0", &long), ("GET", "h0..", "/"), ("GET", "h0", "a")]
    {
        let expected = ask(nginx, method, host, target).await;
        assert!(expected.is_err(), "{method} {host}");
        assert_eq!(ask(ours, method, host, target).await, expected, "{method} {host}");
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}
