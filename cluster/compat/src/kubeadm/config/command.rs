//! `config print`, `validate`, `migrate` and `images`.

use std::path::PathBuf;

use anyhow::Context;
use run_admin::bootstrap_token::{DEFAULT_GROUP, USAGES};
use serde_json::{Value, json};
use settings::cluster_file;

use super::{Configuration, Role, documents, set, yaml};

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Check a coracle.yaml, or a file of kind, k3s, kubeadm or the kubelet
    ///
    /// The file is read as a start with --config reads it, and gets all checks that need no cluster.
    Validate {
        /// The file, - for standard input
        #[arg(value_name = "FILE", required_unless_present = "config")]
        file: Option<PathBuf>,
        /// The file, as kubeadm takes it
        #[arg(long, value_name = "FILE", conflicts_with = "file")]
        config: Option<PathBuf>,
        /// The command that will read the file [default: up, or the first that has the file's settings]
        #[arg(long, value_name = "COMMAND")]
        role: Option<settings::Role>,
    },
    /// Print the JSON schema of coracle.yaml, for editors
    Schema,
    /// Print the default configuration of `init` or `join`
    Print {
        #[arg(value_parser = ["init-defaults", "join-defaults"])]
        defaults: String,
        /// Print this kind too
        #[arg(long, value_name = "KIND", value_parser = ["KubeletConfiguration"])]
        component_configs: Option<String>,
    },
    /// Convert a file of an earlier version of kubeadm to v1beta4
    Migrate {
        #[arg(long, value_name = "FILE")]
        old_config: PathBuf,
        /// [default: standard output]
        #[arg(long, value_name = "FILE")]
        new_config: Option<PathBuf>,
    },
    /// List or pull the images of the control plane, of which there are none
    Images {
        #[arg(value_parser = ["list", "pull"])]
        action: String,
    },
}

pub fn run(command: Command) -> anyhow::Result<()> {
    match command {
        Command::Print { defaults, component_configs } => {
            let mut all =
                example(if defaults == "init-defaults" { Role::Init } else { Role::Join });
            all.extend(component_configs.map(|_| super::defaults::kubelet()));
            print!("{}", render(&all));
        }
        Command::Validate { file, config, role } => {
            let path = file.or(config).context("name the file")?;
            let source =
                cluster_file::config_text(&path).map_err(|usage| anyhow::anyhow!(usage.0))?;
            if let Some(role) = role.or_else(|| cluster_file::intended_role(&source, &path)) {
                println!(
                    "ok\n{}",
                    cluster_file::validate(role, &source, &path, servers::check_tokens)?
                );
                return Ok(());
            }
            let read = Configuration::parse(&source, None);
            read.with_context(|| path.display().to_string())?.validate()?;
            println!("ok");
        }
        Command::Schema => println!("{:#}", cluster_file::schema()),
        Command::Migrate { old_config, new_config } => {
            let all = documents(&base::textfile::read(&old_config)?)
                .with_context(|| old_config.display().to_string())?;
            match new_config {
                Some(file) => {
                    certs::write_private(&std::path::absolute(file)?, render(&all).as_bytes())?
                }
                None => print!("{}", render(&all)),
            }
        }
        Command::Images { action } => {
            eprintln!("no images to {action}: the control plane is in this binary")
        }
    }
    Ok(())
}

pub fn render(documents: &[Value]) -> String {
    documents.iter().map(yaml).collect::<Vec<_>>().join("---\n")
}

/// Unlike kubeadm's, that of `init` has no well-known token, and works as it is.
pub fn example(role: Role) -> Vec<Value> {
    let config = Configuration::new(role);
    let mut node = config.node.clone();
    set(&mut node, "nodeRegistration.name", config.node_name().into());
    if role == Role::Join {
        node["discovery"] = json!({"bootstrapToken": {"apiServerEndpoint": "kube-apiserver:6443",
            "token": "abcdef.0123456789abcdef", "caCertHashes": [format!("sha256:{:064}", 0)]}});
        return vec![node];
    }
    node["localAPIEndpoint"] = json!({"advertiseAddress": "0.0.0.0", "bindPort": config.port()});
    node["bootstrapTokens"] =
        json!([{"groups": [DEFAULT_GROUP], "ttl": "24h0m0s", "usages": USAGES}]);
    vec![node, config.cluster]
}
