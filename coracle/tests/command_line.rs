//! Help, version, completion, and the names under which the binary runs.

use std::os::unix::process::ExitStatusExt;
use std::process::{Command, Output, Stdio};

fn coracle(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_coracle")).args(args).output().expect("the binary runs")
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[test]
fn version_is_for_people_and_for_scripts() {
    assert!(
        text(&coracle(&["version"]).stdout)
            .contains(&format!("Kubernetes API v1.{}.", base::version::MINOR))
    );
    let json = coracle(&["version", "-o", "json"]);
    let version: serde_json::Value = serde_json::from_slice(&json.stdout).expect("JSON");
    assert_eq!(version["coracle"], env!("CARGO_PKG_VERSION"));
    assert!(version["kubernetes"].as_str().is_some_and(|text| text.ends_with("+coracle")));
    assert_eq!(version["commit"], env!("SOURCE_COMMIT"));
    let printed = text(&coracle(&["version"]).stdout);
    let lines: Vec<&str> = printed.lines().collect();
    assert_eq!(lines[0], concat!("coracle ", env!("CARGO_PKG_VERSION")));
    assert_eq!(lines[3], concat!("commit ", env!("SOURCE_COMMIT")));
}

#[test]
fn every_shell_gets_a_completion() {
    let script = r#"source <("$0" completion bash)
        for typed in 'up --data-d' 'store --peer-trusted' 'certs gencert --renew' 'up --runtime=h' ima; do
            COMP_LINE="$0 $typed"; COMP_POINT=${#COMP_LINE}; _coracle "$0" "${typed##*[ =]}"; echo "${COMPREPLY[@]}"
        done"#;
    let bash = Command::new("bash").args(["-c", script, env!("CARGO_BIN_EXE_coracle")]).output();
    assert_eq!(
        text(&bash.expect("bash runs").stdout),
        "--data-dir\n--peer-trusted-ca-file\n--renewca\nhollow\nimage\n"
    );
    for shell in ["zsh", "fish"] {
        let output = coracle(&["completion", shell]);
        assert!(output.status.success());
        // fish writes `-l data-dir`.
        for flag in ["data-dir", "peer-trusted-ca-file", "renewca"] {
            assert!(text(&output.stdout).contains(flag), "{shell}: {flag}");
        }
    }
}

#[test]
fn help_is_a_result_and_nonsense_is_not() {
    let help = coracle(&["up", "--help"]);
    assert!(help.status.success() && help.stderr.is_empty());
    for flag in [
        "--data-dir",
        "--nodes",
        "--runtime",
        "--bind-address",
        "--secure-port",
        "--client-port",
        "--peer-port",
        "--no-etcd-listener",
        "--ephemeral",
        "--memory",
    ] {
        assert!(text(&help.stdout).contains(flag), "{flag}");
    }
    let nonsense = coracle(&["sideways"]);
    assert_eq!(nonsense.status.code(), Some(2));
    assert!(nonsense.stdout.is_empty() && text(&nonsense.stderr).contains("sideways"));
}

/// As in `coracle version | true`. The stock programs are ended by SIGPIPE then.
#[test]
fn commands_end_quietly_if_their_output_is_closed() {
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    let data_dir = directory.path().to_str().expect("UTF-8");
    for args in [
        &["version"][..],
        &["version", "-o", "json"],
        &["--help"],
        &["up", "--help"],
        &["completion", "bash"],
        &["token", "generate"],
        &["image", "list", "--data-dir", data_dir],
        &["store", "--version"],
        &["store", "--help"],
        &["ctl", "version"],
        &["ctl", "--help"],
        &["ctl", "completion", "zsh"],
        &["certs", "version"],
        &["certs", "print-defaults", "csr"],
    ] {
        let (reader, writer) = std::io::pipe().expect("a pipe can be made");
        drop(reader);
        let mut command = Command::new(env!("CARGO_BIN_EXE_coracle"));
        command.args(args).stdout(writer).stderr(Stdio::piped());
        let output = command.output().expect("the binary runs");
        let said = text(&output.stderr);
        assert!(said.lines().all(|line| line.starts_with("using ")), "{args:?}: {said}");
        assert_eq!(output.status.signal(), Some(13), "{args:?}: {}", output.status);
    }
}

#[test]
fn the_name_it_is_called_by_decides() {
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    let call = |name: &str, args: &[&str]| {
        let link = directory.path().join(name);
        std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_coracle"), &link).expect("a link");
        Command::new(link).args(args).output().expect("the binary runs")
    };
    for name in ["ctl", "etcdctl", "etcdutl"] {
        let output = call(name, &["--help"]);
        assert!(text(&output.stdout).contains("snapshot"), "{name}");
    }
    let made = call("cfssl", &["print-defaults", "csr"]);
    std::fs::write(directory.path().join("csr.json"), &made.stdout).expect("written");
    let request = directory.path().join("csr.json");
    let link = directory.path().join("made");
    let made = Command::new(env!("CARGO_BIN_EXE_coracle"))
        .args(["certs", "gencert", "-initca"])
        .arg(&request)
        .output()
        .expect("the binary runs");
    assert!(text(&made.stderr).contains("[INFO] generate received request"));
    std::fs::write(&link, &made.stdout).expect("written");
    let (made, name) = (link.display().to_string(), directory.path().join("ca"));
    let output = call("cfssljson", &["-bare", "-f", &made, &name.display().to_string()]);
    assert!(output.status.success(), "{}", text(&output.stderr));
    for suffix in ["ca.pem", "ca-key.pem", "ca.csr"] {
        assert!(directory.path().join(suffix).exists(), "{suffix}");
    }
    assert!(text(&call("kube-apiserver", &["--help"]).stdout).contains("--etcd-servers"));
    let output = call("kube-scheduler", &["--v=2", "--feature-gates=WatchList=true,A=true"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(text(&output.stderr).contains("--feature-gates: A=true is no default"));
    assert!(text(&call("kube-controller-manager", &["--help"]).stdout).contains("--leader-elect"));
}
