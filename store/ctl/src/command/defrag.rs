//! `defrag`: one endpoint after the other, so that at most one member is busy with it.

use std::time::Instant;

use base::duration;
use store_proto::etcdserverpb as pb;

use super::{Context, endpoint, within};
use crate::failure::AlreadyReported;
use crate::output::line;

pub async fn run(run: &Context, cluster: bool) -> anyhow::Result<()> {
    let mut failed = false;
    for endpoint in endpoint::endpoints(run, cluster).await? {
        let start = Instant::now();
        let answer = async {
            let mut client = run.target.only(&endpoint).await?.maintenance();
            within(run.timeout, client.defragment(pb::DefragmentRequest {})).await
        };
        let outcome = answer.await;
        let took = duration::format(start.elapsed());
        match outcome {
            Ok(_) => {
                line(format_args!("Finished defragmenting etcd member[{endpoint}]. took {took}"))?
            }
            Err(error) => {
                failed = true;
                eprintln!("Failed to defragment etcd member[{endpoint}]. took {took}. ({error:#})");
            }
        }
    }
    if failed { Err(AlreadyReported.into()) } else { Ok(()) }
}
