//! `coracle trust`: the ways to trust a cluster's authority for `localhost` names. It changes nothing itself.

use anyhow::{Context, bail, ensure};
use certs::x509::Certificate;
use data_encoding::{BASE64, HEXLOWER};
use local::choice::{ClusterChoice, Intent, LocalCluster};
use local::command_line::CommandLine;
use local::kubernetes::{Api, is_not_found, text};
use proxy::https::SECRETS_PATH;
use proxy::https::local::{SECRET, is_limited};

#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    choice: ClusterChoice,
    /// Print only the authority's certificate
    #[arg(long)]
    pem: bool,
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let cluster = arguments.choice.running(Intent::Use)?;
    let authority = read_authority(&cluster)?;
    // Whoever may write the Secret must not get the machine's trust for other sites.
    ensure!(
        is_limited(&authority),
        "the authority in Secret kube-system/{SECRET} is not limited to localhost names; \
         delete the Secret to get one that is"
    );
    if arguments.pem {
        print!("{}", authority.to_pem());
        return Ok(());
    }
    let digest = HEXLOWER.encode(&authority.sha256());
    print!(
        include_str!("trust.txt"),
        digest = digest,
        export = export_command(&cluster),
        name = format_args!("coracle-{}", &digest[..8]),
    );
    Ok(())
}

fn read_authority(cluster: &LocalCluster) -> anyhow::Result<Certificate> {
    let secret = match Api::of_server(&cluster.data_dir)?.get(&format!("{SECRETS_PATH}/{SECRET}")) {
        Err(error) if is_not_found(&error) => {
            bail!(
                "{cluster} has no authority for localhost names; it needs --ingress or --gateway: run `{} -- --ingress`",
                cluster.set_command()
            )
        }
        outcome => outcome?,
    };
    let pem = BASE64.decode(text(&secret, "/data/tls.crt").as_bytes())?;
    Certificate::from_pem(&String::from_utf8_lossy(&pem)).with_context(|| {
        format!("Secret kube-system/{SECRET} has no certificate; delete it to get a new one")
    })
}

fn export_command(cluster: &LocalCluster) -> String {
    let choice = match &cluster.name {
        Some(name) => vec!["--cluster".to_owned(), name.clone()],
        None => vec!["--data-dir".to_owned(), cluster.data_dir.display().to_string()],
    };
    let sudo = if local::sudo::SudoUser::of_process().is_some() { "sudo " } else { "" };
    format!("{sudo}coracle trust {} --pem", CommandLine(choice))
}
