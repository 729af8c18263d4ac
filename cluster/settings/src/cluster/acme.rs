//! The settings of certificates by ACME.

use local::exit::Usage;
use proxy::https::acme::{self, parse_directory, parse_email};

use crate::declaration::Declared;
use crate::kinds::Input;

#[derive(Clone, Debug, Declared)]
#[setting(topic = Network)]
pub struct AcmeOptions {
    /// Get and renew certificates for Ingresses and Gateways from Let's Encrypt, with this contact; accepts its terms
    #[arg(long, value_name = "EMAIL", requires = "edge", value_parser = parse_email)]
    #[setting(scope = FirstNode, file = One("addons.acme"), for_other_hosts, ignored_in_tests)]
    pub acme: Option<String>,
    /// Directory of another ACME authority, or `staging` for Let's Encrypt's test service
    #[arg(long, value_name = "URL", requires = "acme", value_parser = parse_directory)]
    #[setting(scope = FirstNode, file = One("addons.acmeDirectory"), ignored_in_tests)]
    pub acme_directory: Option<String>,
    /// Certificates by which --acme-directory is verified [default: those of the system]
    #[arg(long, value_name = "FILE", requires = "acme_directory")]
    #[setting(scope = FirstNode, file = One("addons.acmeCAFile"), ignored_in_tests)]
    pub acme_ca_file: Option<Input>,
}

impl AcmeOptions {
    /// Reads the file that the flags name. `None` without `--acme`.
    pub fn load(&self) -> Result<Option<acme::Settings>, Usage> {
        let Some(email) = self.acme.clone() else { return Ok(None) };
        let roots = self.acme_ca_file.as_ref().map(read_roots).transpose()?;
        Ok(Some(acme::Settings { email, directory: self.acme_directory.clone(), roots }))
    }
}

fn read_roots(file: &Input) -> Result<String, Usage> {
    let refusal = |why: &str| Usage(format!("--acme-ca-file {}: {why}", file.display()));
    let pem = std::fs::read_to_string(&file.0).map_err(|error| refusal(&error.to_string()))?;
    match certs::roots(&pem) {
        Ok(roots) if !roots.is_empty() => Ok(pem),
        _ => Err(refusal("a file with PEM certificates is expected")),
    }
}
