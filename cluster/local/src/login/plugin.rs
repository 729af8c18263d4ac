//! Credential plug-ins, by the protocol `client.authentication.k8s.io`.

use std::io::IsTerminal;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, ensure};
use certs::Pair;
use serde_json::{Value, json};

use super::credentials::{Credential, bearer};
use crate::kubernetes::{elements, text};

/// Runs the plug-in of a user's field `exec`. It may ask questions on the terminal, so it has no time limit.
pub fn run(exec: &Value, folder: &Path, cluster: &Value) -> anyhow::Result<Credential> {
    let name = text(exec, "/command");
    let program = if name.contains('/') { folder.join(name) } else { name.into() };
    let is_interactive = exec["interactiveMode"] != "Never" && std::io::stdin().is_terminal();
    ensure!(
        is_interactive || exec["interactiveMode"] != "Always",
        "the credential plug-in {name} needs a terminal"
    );
    let mut request = json!({"apiVersion": exec["apiVersion"], "kind": "ExecCredential", "spec": {"interactive": is_interactive}});
    if exec["provideClusterInfo"] == true {
        let mut extensions = elements(&cluster["extensions"]).iter();
        let own = extensions.find(|it| it["name"] == "client.authentication.k8s.io/exec");
        request["spec"]["cluster"] = cluster.clone();
        request["spec"]["cluster"]["config"] = json!(own.map(|it| &it["extension"]));
    }
    let output = Command::new(program)
        .args(elements(&exec["args"]).iter().map(word))
        .envs(elements(&exec["env"]).iter().map(|it| (text(it, "/name"), word(&it["value"]))))
        .env("KUBERNETES_EXEC_INFO", request.to_string())
        .stdin(if is_interactive { Stdio::inherit() } else { Stdio::null() })
        .stderr(Stdio::inherit())
        .output()
        .with_context(|| {
            let hint = exec["installHint"].as_str().unwrap_or("install it");
            format!("cannot run the credential plug-in {name} ({})", hint.trim())
        })?;
    ensure!(output.status.success(), "the credential plug-in {name} has failed: {}", output.status);
    let answer: Value = serde_json::from_slice(&output.stdout)
        .with_context(|| format!("the credential plug-in {name} has printed no JSON"))?;
    let field =
        |name: &str| answer["status"][name].as_str().filter(|it| !it.is_empty()).map(str::to_owned);
    let token = field("token");
    let pair = field("clientCertificateData").zip(field("clientKeyData"));
    let pair = pair.map(|(certificate, key)| Pair { certificate, key });
    ensure!(
        token.is_some() || pair.is_some(),
        "the credential plug-in {name} has printed neither a token nor a certificate"
    );
    Ok(Credential {
        authorization: token.as_deref().map(bearer),
        pair,
        expires: field("expirationTimestamp").and_then(|time| time.parse().ok()),
    })
}

/// YAML makes numbers of unquoted digits.
fn word(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
