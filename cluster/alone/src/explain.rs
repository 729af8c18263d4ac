//! `coracle explain`: the scheduler's verdict on each node for a pod, or the route of a `url`.

mod access;
mod problems;
#[cfg(feature = "node")]
mod url;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, anyhow};
use axum::http::{Method, Uri};
use client::light::Pod;
use diagnosis::read::FORBIDDEN;
use diagnosis::{Kind, Reference, Unchecked};
use kube::Api;
use local::choice::ClusterChoice;
use local::output::OutputFlag;
use run_process::host::runtime::block_on;
use scheduler::verdict::Verdict;
use settings::flags::object_name;
use settings::scheduler::SchedulerSettings;

use self::access::Access;
use self::problems::Relevant;

/// Time for listing the cluster.
const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, clap::Args)]
#[command(mut_arg("scheduler_config", |flag| flag.long("config")))]
pub struct Arguments {
    /// The word pod, or a URL that an Ingress or a Gateway should serve
    #[arg(value_name = "pod|URL", value_parser = subject)]
    subject: Subject,
    /// Name of the pod
    #[arg(value_parser = object_name, required_if_eq("subject", "pod"))]
    name: Option<String>,
    /// Method of the request for the URL
    #[arg(short = 'X', long, default_value = "GET", conflicts_with = "name")]
    method: Method,
    /// Header of that request, as in 'Name: value'; may be repeated
    #[arg(short = 'H', long, conflicts_with = "name")]
    header: Vec<String>,
    /// Namespace of the pod
    #[arg(short, long, default_value = "default", value_parser = object_name)]
    namespace: String,
    /// Kubeconfig of a user who may list what the scheduler or the proxy reads [default: kubectl's, or the
    /// administrator's]
    #[arg(long, value_name = "FILE", conflicts_with_all = ["cluster", "data_dir"])]
    kubeconfig: Option<PathBuf>,
    #[command(flatten)]
    choice: ClusterChoice,
    #[command(flatten)]
    scheduler: SchedulerSettings,
    #[command(flatten)]
    format: OutputFlag,
}

#[derive(Clone, Debug)]
enum Subject {
    Pod,
    Url(Uri),
}

fn subject(text: &str) -> Result<Subject, &'static str> {
    let is_whole = |url: &Uri| matches!(url.scheme_str(), Some("http" | "https"));
    match text {
        "pod" => Ok(Subject::Pod),
        _ => text
            .parse()
            .ok()
            .filter(is_whole)
            .map(Subject::Url)
            .ok_or("write `pod NAME`, or a URL with http:// or https://"),
    }
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    match (&arguments.subject, &arguments.name) {
        (Subject::Pod, Some(name)) => pod(arguments, name),
        #[cfg(feature = "node")]
        (Subject::Url(url), None) => url::explain(arguments, url),
        #[cfg(not(feature = "node"))]
        (Subject::Url(url), None) => anyhow::bail!("only the build for Linux can explain {url}"),
        _ => Err(local::exit::Usage("write `pod NAME`, or one URL".to_owned()).into()),
    }
}

fn listing<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    block_on(async {
        let answer = tokio::time::timeout(TIMEOUT, work).await;
        answer.context("cannot list the cluster; --log-level debug shows the requests that fail")?
    })
}

fn pod(arguments: &Arguments, name: &str) -> anyhow::Result<()> {
    let access = Access::choose(arguments.kubeconfig.as_deref(), &arguments.choice)?;
    let home = &arguments.namespace;
    let mut relevant =
        Relevant::read(&access, home, |_| vec![Reference::new(Kind::Pod, home, name)]);
    let (node, verdicts) = listing(judge(arguments, name, &access, relevant.is_confined))?;
    if relevant.is_confined {
        let what = "the pods of other namespaces, which decide where it fits";
        relevant.unchecked.push(Unchecked::new(what, FORBIDDEN));
    }
    if arguments.format.is_json() {
        println!(
            "{:#}",
            relevant.added_to(serde_json::json!({"nodeName": node, "nodes": verdicts}))
        );
        return Ok(());
    }
    let place = node.map_or("has no node".to_owned(), |node| format!("is on {node}"));
    if relevant.is_confined {
        println!("pod {name} {place}");
        relevant.print();
        return Ok(());
    }
    let (fitting, all) =
        (verdicts.iter().filter(|verdict| verdict.total.is_some()).count(), verdicts.len());
    println!("pod {name} {place}; it fits on {fitting} of {all} nodes now");
    let width = verdicts.iter().map(|verdict| verdict.node.len()).fold("NODE".len(), usize::max);
    println!("{:width$}  SCORE  REASONS", "NODE");
    for Verdict { node, rejections, scores, total } in verdicts {
        let reasons = rejections.iter().map(|(plugin, reason)| format!("{plugin}: {reason}"));
        let reasons: Vec<String> = reasons
            .chain(scores.iter().map(|(plugin, score)| format!("{plugin} {score}")))
            .collect();
        let total = total.map_or("-".to_owned(), |total| total.to_string());
        println!("{node:width$}  {total:>5}  {}", reasons.join("; "));
    }
    relevant.print();
    Ok(())
}

async fn judge(
    arguments: &Arguments,
    name: &str,
    access: &Access,
    is_confined: bool,
) -> anyhow::Result<(Option<Box<str>>, Vec<Verdict>)> {
    let namespace = &arguments.namespace;
    let configuration = arguments.scheduler.read()?;
    let client = access.client();
    let pod = Api::<Pod>::namespaced(client.clone(), namespace)
        .get_opt(name)
        .await
        .context("cannot read the pod")?;
    let pod = pod.with_context(|| {
        format!("there is no pod {name} in namespace {namespace}; choose another with -n")
    })?;
    let node = pod.spec.node_name.clone();
    if is_confined {
        // The scheduler's caches would never be filled.
        return Ok((node, Vec::new()));
    }
    let verdicts = scheduler::explain(client, &configuration.profiles, pod).await;
    Ok((node, verdicts.map_err(|fault| anyhow!("pod {name}: {fault}"))?))
}
