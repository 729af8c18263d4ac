//! `kubeconfig user`: prints a kubeconfig for an additional user.

use anyhow::{Context, bail};
use certs::cluster::{AuthorityKind, ClusterAuthority, Layout, LeafSpec};
use certs::x509::Certificate;
use certs::{Credentials, Embedded, Kubeconfig};
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;

use super::directories::{CERT_DIR, CLUSTER, DATA_DIR, KUBECONFIG_DIR, existing};
use super::{KEY_ALGORITHM, SERVER, VALIDITY_PERIOD, settings};
use crate::Effect;
use crate::command::{Call, Command, Group};
use crate::failure::Usage;
use crate::flag::{Flag, Kind};
use crate::output::print_line;

const CLIENT_NAME: Flag = Flag::text("client-name", "name of the user: the certificate's CN");
const ORG: Flag = Flag::text(
    "org",
    "group of the user, the certificate's O; several with commas, \
                                     or the flag again",
)
.of_kind(Kind::List);
const TOKEN: Flag = Flag::text("token", "bearer token, instead of a certificate");

pub(super) const COMMAND: Command = Command {
    name: "kubeconfig",
    group: Group::Cluster,
    summary: "Print a kubeconfig for an additional user",
    usage: &["user --client-name NAME [--org GROUP,…] [--validity-period 24h] [--token TOKEN]"],
    help: "The cluster's CA signs a certificate for NAME with the groups; permissions are granted\n\
           by RBAC. The server is that of the administrator's kubeconfig unless --server is given.\n\n\
           Example:\n  {name} kubeconfig user --client-name developer --org developers > dev.kubeconfig",
    flags: &[
        CLIENT_NAME,
        ORG,
        VALIDITY_PERIOD,
        TOKEN,
        SERVER,
        KEY_ALGORITHM,
        CLUSTER,
        DATA_DIR,
        CERT_DIR,
        KUBECONFIG_DIR,
    ],
    run,
};

fn run(call: &Call<'_>) -> anyhow::Result<()> {
    match call.arguments.as_slice() {
        [word] if word == "user" => {}
        _ => return Err(Usage::error("the only subcommand is user: `kubeconfig user`")),
    }
    let name = call.flags.text(CLIENT_NAME);
    let name = name.ok_or_else(|| Usage::error("--client-name NAME is needed"))?;
    let token = call.flags.text(TOKEN);
    if token.is_some() && call.flags.is_given(ORG) {
        return Err(Usage::error("--org is for certificates and cannot be used with --token"));
    }
    let layout = existing(call, Effect::Keeps)?;
    let settings = settings(call)?;
    let authority = ClusterAuthority::read(&layout.pki, AuthorityKind::Kubernetes, &settings)?
        .with_context(|| format!("there is no ca.crt in {}", layout.pki.display()))?;
    let server = match call.flags.text(SERVER) {
        Some(server) => server.to_owned(),
        None => server_of(&layout)?,
    };
    let pair = match token {
        Some(_) => None,
        None => {
            let organizations: Vec<&str> = call.flags.list(ORG).collect();
            Some(authority.issue_client(name, &organizations)?)
        }
    };
    let credentials = match (&pair, token) {
        (Some(pair), _) => Credentials::Certificate(pair),
        (None, Some(token)) => Credentials::Token(token),
        (None, None) => bail!("--token is empty"),
    };
    let kubeconfig = Kubeconfig {
        cluster: &settings.cluster_name,
        user: name,
        context: &format!("{name}@{}", settings.cluster_name),
        server: &server,
        authorities: authority.roots_pem(),
        credentials,
    };
    if let Some(host) = call.flags.text(SERVER).and_then(|url| uncertified_host(&layout, url)) {
        eprintln!(
            "warning: the API server's certificate lacks the name {host}, so clients will refuse it; \
             start the cluster with --tls-san {host}"
        );
    }
    base::file::make_output_private()?;
    print_line(kubeconfig.render().trim_end())
}

/// The host of `url`, if the API server's certificate is here and is not valid for it.
fn uncertified_host(layout: &Layout, url: &str) -> Option<String> {
    let url: http::Uri = url.parse().ok()?;
    let host = url.host()?.trim_matches(['[', ']']);
    let text = base::textfile::read(&layout.pki.join("apiserver.crt")).ok()?;
    let certificate = Certificate::from_pem(&text).ok()?;
    let der = CertificateDer::from(certificate.der());
    let parsed = ParsedCertificate::try_from(&der).ok()?;
    let name = ServerName::try_from(host).ok()?;
    rustls::client::verify_server_name(&parsed, &name).is_err().then(|| host.to_owned())
}

/// The server in the administrator's kubeconfig.
fn server_of(layout: &Layout) -> anyhow::Result<String> {
    let path = layout.kubeconfig(LeafSpec::admin().name);
    let needed = || format!("no server found in {}: use --server URL", path.display());
    let text = base::textfile::read(&path).with_context(needed)?;
    let embedded = Embedded::parse(&text).map_err(anyhow::Error::msg).with_context(needed)?;
    Ok(embedded.server)
}
