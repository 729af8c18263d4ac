//! `coracle version`: versions of the binary and of its APIs.

use local::output::{Format, OutputFlag};
use serde_json::json;

/// Arguments of `coracle version`. Its help text is in `cli.rs`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    format: OutputFlag,
}

pub const CORACLE: &str = env!("CARGO_PKG_VERSION");
/// The commit of the source, or `unknown`, from `build.rs`. Uncommitted changes do not show in it.
const COMMIT: &str = env!("SOURCE_COMMIT");

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let (kubernetes, etcd) = (apiserver::GIT_VERSION, store::ETCD_VERSION);
    match arguments.format.output {
        Format::Text => {
            println!("coracle {CORACLE}");
            println!("Kubernetes API {kubernetes}");
            println!("etcd API {etcd}");
            println!("commit {COMMIT}");
        }
        Format::Json => {
            let version = json!({
                "coracle": CORACLE,
                "commit": COMMIT,
                "kubernetes": kubernetes,
                "etcd": etcd,
                "platform": format!("{}/{}", std::env::consts::OS, std::env::consts::ARCH),
            });
            println!("{}", serde_json::to_string_pretty(&version)?);
        }
    }
    Ok(())
}
