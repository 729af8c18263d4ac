//! `coracle kubectl` on a host without kubectl, with a mirror that serves a script in its place.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use tests::{Answer, Up, built, free_port, run};

const PROGRAM: &str = "#!/bin/sh\necho \"${KUBECONFIG:-none}: $*\"\n";

/// Serves the program, and `digest` as its digest, for two requests. Returns the mirror's URL.
fn mirror(digest: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let url = format!("http://{}/release", listener.local_addr().expect("bound"));
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten().take(2) {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            let start = format!("GET /release/v1.{}.0/bin/linux/", base::version::MINOR);
            assert!(head[0].starts_with(&start), "{head:?}");
            let body = if head[0].contains("/kubectl.sha256 ") { &digest } else { PROGRAM };
            let length = body.len();
            write!(
                stream,
                "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}"
            )
            .expect("the client reads");
        }
    });
    url
}

fn call(program: &Path, home: &Path, mirror: &str, words: &[&str]) -> Answer {
    let mut command = Command::new(program);
    command
        .env_clear()
        .env("HOME", home)
        .env("PATH", format!("{0}:{0}/bin", home.display()))
        .env("CORACLE_KUBECTL_MIRROR", mirror);
    run(command.args(words), "")
}

#[test]
fn kubectl_is_fetched_once_and_runs_on_the_chosen_cluster() {
    let home = tempfile::tempdir().expect("a directory");
    let (home, coracle) = (home.path(), built("coracle"));
    let mut cluster = Up::bare().start();
    let data_dir = cluster.data_dir.to_string_lossy().into_owned();
    let words = ["kubectl", "--data-dir", &data_dir, "-n", "a", "exec", "b", "--", "ls", "--help"];
    let expected = format!("{data_dir}/admin.kubeconfig: -n a exec b -- ls --help\n");

    let url = mirror(local::files::sha256(PROGRAM.as_bytes()));
    let first = call(&coracle, home, &url, &words);
    assert!(first.stderr.contains("is fetched once"), "{first:?}");
    assert_eq!(first.ok(), expected);

    cluster.stop();
    let second = call(&coracle, home, &url, &words);
    assert!(
        second.stderr.contains("is stopped") && !second.stderr.contains("fetched"),
        "{second:?}"
    );
    assert_eq!(second.ok(), expected);

    // Links to Coracle come first on PATH, and are passed over.
    let cache = home.join(format!(".cache/coracle/kubectl/v1.{}.0", base::version::MINOR));
    std::fs::rename(cache, home.join("bin")).expect("it was fetched");
    for (name, words) in [("kubectl", &["config"][..]), ("k3s", &["kubectl", "config"])] {
        std::os::unix::fs::symlink(&coracle, home.join(name)).expect("a new name");
        assert!(call(&home.join(name), home, &url, words).ok().ends_with(": config\n"), "{name}");
    }
    std::fs::remove_file(home.join("kubectl")).expect("our link");
    local::files::write(&home.join("kubectl"), 0o755, b"#!/bin/sh\nexec coracle kubectl \"$@\"\n")
        .expect("written");
    assert_eq!(call(&coracle, home, &url, &["kubectl", "config"]).ok(), "none: config\n");
}

#[test]
fn a_download_that_fails_leaves_nothing_and_names_the_package() {
    let home = tempfile::tempdir().expect("a directory");
    for (url, cause) in [
        (mirror("0".repeat(64)), "but the server lists"),
        (format!("http://127.0.0.1:{}", free_port()), "install the package kubectl"),
        ("http://mirror.example".to_owned(), "has to be a URL with https://"),
    ] {
        let message = call(&built("coracle"), home.path(), &url, &["kubectl", "config"]).err();
        assert!(message.contains(cause), "{url}: {message}");
        assert!(!home.path().join(".cache/coracle/kubectl").exists());
    }
}
