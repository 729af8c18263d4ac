use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::path::{Path, PathBuf};

use super::*;
use crate::kubernetes::Api;

const SECURE: &str = "server: 'https://a:1/', insecure-skip-tls-verify: true";

fn write(directory: &Path, cluster: &str, user: &str) -> PathBuf {
    let path = directory.join("config");
    let text = format!(
        "current-context: c\ncontexts: [{{name: c, context: {{cluster: k, user: u}}}}]\n\
         clusters: [{{name: k, cluster: {{{cluster}}}}}]\nusers: [{{name: u, user: {{{user}}}}}]\n"
    );
    std::fs::write(&path, text).expect("writable");
    path
}

/// The server and the headers but for the agent, or the error.
fn describe(cluster: &str, user: &str) -> String {
    let directory = tempfile::tempdir().expect("a directory");
    std::fs::write(directory.path().join("token"), "filed\n").expect("writable");
    let selection = Selection::from_file(&write(directory.path(), cluster, user));
    let login = match selection.and_then(|selection| selection.log_in(None)) {
        Ok(login) => login,
        Err(error) => return format!("{error:#}"),
    };
    let headers = login.headers.iter().filter(|(name, _)| *name != "user-agent");
    headers.fold(login.url.clone(), |text, (name, value)| {
        format!("{text} {name}={}", value.to_str().expect("text"))
    })
}

#[test]
fn each_form_of_server_and_user_is_read_as_by_kubectl() {
    // Its claims are {"exp":32503680000}.
    let jwt = "a.eyJleHAiOjMyNTAzNjgwMDAwfQ.c";
    let oidc = format!("auth-provider: {{name: oidc, config: {{id-token: {jwt}}}}}");
    let plugin = r#"exec: {command: echo, args: ['{"status": {"token": "issued"}}']}"#;
    for (cluster, user, expected) in [
        (SECURE, "", "https://a:1"),
        (SECURE, "token: abc", "https://a:1 authorization=Bearer abc"),
        (SECURE, "token: abc, tokenFile: token", "https://a:1 authorization=Bearer filed"),
        (SECURE, "token: abc, tokenFile: gone", "https://a:1 authorization=Bearer abc"),
        (SECURE, "username: a, password: b", "https://a:1 authorization=Basic YTpi"),
        (SECURE, &oidc, &format!("https://a:1 authorization=Bearer {jwt}")),
        (SECURE, plugin, "https://a:1 authorization=Bearer issued"),
        (SECURE, "as: ann, as-groups: [g]", "https://a:1 impersonate-user=ann impersonate-group=g"),
        (SECURE, "as-user-extra: {a/b: [c]}", "https://a:1 impersonate-extra-a%2fb=c"),
        ("server: 'a:1', insecure-skip-tls-verify: true", "", "https://a:1"),
        ("server: 'a:1'", "token: abc", "http://a:1"),
        ("server: 'http://a/prefix'", plugin, "http://a/prefix"),
    ] {
        assert_eq!(describe(cluster, user), expected, "{cluster} {user}");
    }
}

#[test]
fn an_error_names_the_field() {
    for (cluster, user, part) in [
        ("", "", "has no server"),
        ("server: 'ftp://a'", "", "no URL of HTTP"),
        (&format!("{SECURE}, proxy-url: 'ftp://ann:secret@p'"), "", "proxy-url is no URL"),
        (SECURE, "tokenFile: gone", "tokenFile"),
        (SECURE, "client-certificate-data: YQ==", "no client-key"),
        (SECURE, "auth-provider: {name: gcp}", "credential plug-in"),
        (SECURE, "exec: {command: /none/such, installHint: get it}", "(get it)"),
    ] {
        let error = describe(cluster, user);
        assert!(error.contains(part) && !error.contains("secret"), "{cluster} {user}: {error}");
    }
}

#[test]
fn the_first_file_with_an_entry_wins_and_missing_ones_are_passed_over() -> anyhow::Result<()> {
    let directory = tempfile::tempdir()?;
    let first = directory.path().join("first");
    std::fs::write(&first, "current-context: ''\nusers: [{name: u, user: {token: first}}]")?;
    let last = write(directory.path(), SECURE, "token: last");
    let paths = [directory.path().join("missing"), "/dev/null".into(), first, last];
    let selection = Selection { configs: Kubeconfigs::read(&paths)?, ..Selection::default() };
    assert_eq!(selection.log_in(None)?.headers["authorization"], "Bearer first");
    Ok(())
}

#[test]
fn a_request_takes_the_proxy_of_its_cluster() -> anyhow::Result<()> {
    for (scheme, expected) in
        [("http", "GET http://api.test/version "), ("socks5", "GET /version ")]
    {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let cluster = format!(
            "server: 'http://api.test', proxy-url: '{scheme}://{}'",
            listener.local_addr()?
        );
        let proxy = std::thread::spawn(move || {
            let mut stream = listener.accept()?.0;
            if scheme == "socks5" {
                let mut connect = [0; 15];
                stream.read_exact(&mut [0; 3])?;
                stream.write_all(&[5, 0])?;
                stream.read_exact(&mut connect)?;
                assert_eq!(&connect[5..], b"api.test\0\x50");
                stream.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0])?;
            }
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}")?;
            std::io::Result::Ok(head)
        });
        let directory = tempfile::tempdir()?;
        assert_eq!(Api::open(&write(directory.path(), &cluster, ""))?.get_text("/version")?, "{}");
        let head = proxy.join().expect("the proxy ends")?;
        assert!(head[0].starts_with(expected), "{head:?}");
    }
    Ok(())
}
