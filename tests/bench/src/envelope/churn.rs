//! Steady churn with timed writes, and timed lists beside it.
//!
//! Steps are due at fixed times, and the first write of each counts from then. So a server that stalls has
//! the stall in all the steps that it has held up.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::objects::{self, Deployment, SMALL};
use super::server::{Server, write};

const WRITERS: u32 = 16;
const LIST_INTERVAL: Duration = Duration::from_secs(10);
const APPLY: &str = "fieldManager=churn&force=true";

#[derive(Clone)]
pub struct Churn {
    pub server: Server,
    /// Not empty.
    pub deployments: Arc<[Deployment]>,
    pub begun: Instant,
    pub duration: Duration,
    pub pods_per_second: u32,
}

impl Churn {
    /// The durations of all writes, and of all lists.
    pub async fn run(self) -> anyhow::Result<(Vec<Duration>, Vec<Duration>)> {
        let mut writers: JoinSet<_> = (0..WRITERS).map(|first| self.clone().write(first)).collect();
        let lists = self.list().await?;
        let mut writes = Vec::new();
        while let Some(ended) = writers.join_next().await {
            writes.extend(ended??);
        }
        Ok((writes, lists))
    }

    /// A step creates a pod, changes it, and deletes that of the writer's step before. As many pods again
    /// are replaced by rolling updates of small Deployments.
    async fn write(self, first: u32) -> anyhow::Result<Vec<Duration>> {
        let mut client = self.server.connect().await?;
        let small: Vec<_> = self.deployments.iter().filter(|one| one.replicas <= SMALL).collect();
        let interval = Duration::from_secs(2) / self.pods_per_second;
        let steps = (first..).step_by(WRITERS as usize);
        let steps: Vec<u32> = steps.take_while(|step| interval * *step < self.duration).collect();
        let (mut times, mut previous) = (Vec::new(), None::<String>);
        for step in steps {
            // A prime, so that neighbouring steps go to different namespaces.
            let deployment = small[step as usize * 7919 % small.len()];
            let (pods, name) = (objects::pods_path(&deployment.namespace), format!("churn-{step}"));
            let path = format!("{pods}/{name}");
            let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": objects::pod_spec()});
            let change = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"changed": "yes"}}});
            let mut requests =
                vec![("POST", pods, pod), ("PATCH", format!("{path}?{APPLY}"), change)];
            requests.extend(previous.replace(path).map(|path| ("DELETE", path, json!({}))));
            if (step as usize).is_multiple_of(SMALL) {
                requests.push((
                    "PATCH",
                    format!("{}?{APPLY}", deployment.path()),
                    deployment.update(step),
                ));
            }
            let mut since = self.begun + interval * step;
            sleep_until(since).await;
            for (method, path, body) in requests {
                write(&mut client, method, &path, &body).await?;
                times.push(since.elapsed());
                since = Instant::now();
            }
        }
        if let Some(path) = previous {
            write(&mut client, "DELETE", &path, &json!({})).await?;
        }
        Ok(times)
    }

    /// Each list is whole, without pages.
    async fn list(&self) -> anyhow::Result<Vec<Duration>> {
        let namespace = objects::pods_path(&self.deployments[0].namespace);
        let paths = [
            "/api/v1/pods",
            "/api/v1/pods?labelSelector=name%3Dapp-1",
            "/api/v1/nodes",
            &namespace,
        ];
        let (mut times, mut due) = (Vec::new(), self.begun);
        while due < self.begun + self.duration {
            sleep_until(due).await;
            let mut client = self.server.connect().await?;
            for path in paths {
                let begun = Instant::now();
                client.request("GET", path, Bytes::new()).await?;
                times.push(begun.elapsed());
            }
            due = Instant::now().max(due + LIST_INTERVAL);
        }
        sleep_until(self.begun + self.duration).await;
        Ok(times)
    }
}
