//! `init`: the first server of a cluster.

use ::objects::fields::{flag, items, text};
use client::https::Kubeconfig;
use local::exit::Usage;
use serde_json::Value;

use super::config::{Configuration, Role, texts};
use super::host::Host;
use super::phases::{self, Phase};
use super::{arguments, certificates, join_command, objects, process, translate};

const WITHHELD: &str = "<value withheld>";

pub const PHASES: &[Phase<Init>] = &[
    ("preflight", "Check the data directory and the API's port", |init| {
        init.host.preflight(&init.config)
    }),
    ("certs", "Create the certificates", |init| init.host.complete_pki(&init.config).map(drop)),
    ("kubeconfig", "Write the administrator's kubeconfig", |init| {
        init.host.write_kubeconfig(&init.config)
    }),
    ("control-plane", "Start the server, or restart it with this configuration", |init| {
        process::start_server(&init.host, &init.config, &init.command)
    }),
    ("upload-config", "Publish the configuration for joining nodes", |init| {
        init.host.cluster(&init.config)?.apply_all(&objects::configuration(&init.config))
    }),
    ("upload-certs", "Upload the encrypted CAs, if --upload-certs is given", Init::upload_certs),
    ("mark-control-plane", "Label and taint the node", |init| {
        init.host.mark_control_plane(&init.config)
    }),
    ("bootstrap-token", "Create the tokens and cluster-info", Init::create_tokens),
    ("show-join-command", "Print the next steps", Init::show_join_command),
];

pub struct Init {
    host: Host,
    config: Configuration,
    command: Vec<String>,
    token_secrets: Vec<Value>,
    shown_token: String,
    /// Set for an upload.
    certificate_key: Option<String>,
    hides_key: bool,
}

pub fn run(arguments: &arguments::Init) -> anyhow::Result<()> {
    let (only, _) = phases::split(&arguments.words, 0)?;
    let config = arguments.configuration()?;
    let chosen = phases::select(PHASES, only, &texts(&config.node, "skipPhases"))?;
    if only == Some("upload-certs") && !arguments.upload_certs {
        return Err(Usage("this phase needs --upload-certs".to_owned()).into());
    }
    let init = Init::new(arguments, config)?;
    let is_dry = flag(&init.config.node, "dryRun");
    if is_dry || arguments.common.verbosity > 0 {
        println!("{}", process::shown(&init.host, &init.command));
    }
    if is_dry {
        phases::describe(&chosen);
        return Ok(());
    }
    phases::run(&chosen, &init)
}

impl Init {
    fn new(arguments: &arguments::Init, config: Configuration) -> anyhow::Result<Self> {
        let tokens = items(&config.node, "bootstrapTokens").iter().map(objects::token);
        let (tokens, token_secrets): (Vec<_>, Vec<_>) = tokens.collect::<anyhow::Result<_>>()?;
        let shown_token = tokens.first().filter(|_| !arguments.skip_token_print);
        let key = match text(&config.node, "certificateKey") {
            "" => certs::cluster::certificate_key()?,
            key => key.to_owned(),
        };
        let host = Host::new(arguments.common.data_dir.as_ref())?;
        Ok(Self {
            command: translate::command_on(&host, &config, &arguments.common.flags)?,
            host,
            config,
            token_secrets,
            shown_token: shown_token
                .map_or_else(|| WITHHELD.to_owned(), run_admin::bootstrap_token::Token::reveal),
            certificate_key: arguments.upload_certs.then_some(key),
            hides_key: arguments.skip_certificate_key_print,
        })
    }

    fn upload_certs(&self) -> anyhow::Result<()> {
        let Some(key) = &self.certificate_key else { return Ok(()) };
        let cluster = self.host.cluster(&self.config)?;
        // Joining servers look for the files of the published configuration, also if this phase runs alone.
        let published = cluster.document("kubeadm-config", "ClusterConfiguration")?;
        let config = Configuration { cluster: published, ..Configuration::new(Role::Init) };
        certificates::upload(&cluster, &config, &self.host.pki(), key)?;
        if !self.hides_key {
            println!("[upload-certs] Using certificate key:\n{key}");
        }
        Ok(())
    }

    fn create_tokens(&self) -> anyhow::Result<()> {
        let cluster = self.host.cluster(&self.config)?;
        let authorities = Kubeconfig::read(&self.host.local_admin())?.authority_pem()?;
        // The address of the first run stays, if this phase runs alone without its flags.
        let server = Kubeconfig::read(&self.host.remote_admin())
            .map_or_else(|_| self.config.server(), |file| file.server);
        cluster.apply_all(&self.token_secrets)?;
        cluster.apply_all(&objects::node_readers())?;
        cluster.apply_all(&objects::cluster_info(&server, &authorities))?;
        println!("[bootstrap-token] Using token: {}", self.shown_token);
        Ok(())
    }

    fn show_join_command(&self) -> anyhow::Result<()> {
        println!("\nThe control plane runs, with DNS and a pod network. To use it:\n");
        println!("  export KUBECONFIG={}", self.host.remote_admin().display());
        if texts(&self.config.node, "skipPhases").contains(&"bootstrap-token") {
            return Ok(());
        }
        let admin = Kubeconfig::read(&self.host.local_admin())?;
        if let Some(key) = &self.certificate_key {
            let command = join_command(
                &admin,
                &self.shown_token,
                Some(if self.hides_key { WITHHELD } else { key }),
            )?;
            println!("\nTo add a server, within two hours:\n\n  {command}");
        }
        println!("\nTo add a worker:\n\n{}", join_command(&admin, &self.shown_token, None)?);
        Ok(())
    }
}
