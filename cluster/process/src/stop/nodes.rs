//! The nodes whose pods a stop ends.

use std::path::PathBuf;
use std::sync::Arc;

use kubelet_lite::checkpoint::blocking;
use kubelet_lite::shutdown::{Halt, Remaining, Stage};

use crate::endpoint::{self, HaltRequest};

pub enum Node {
    /// This process has its runtime.
    Own(Arc<Halt>),
    /// A further or isolated node, whose process has its socket in `directory`.
    Separate { name: String, directory: PathBuf },
}

impl Node {
    /// A node that does not tell is waited for, unless it has no process that could.
    pub async fn advance(&self, stage: Stage) -> Remaining {
        let answer = match self {
            Self::Own(halt) => Box::pin(halt.advance(stage)).await.map_err(anyhow::Error::from),
            Self::Separate { name, directory } => {
                let request = HaltRequest { node: name.clone(), stage };
                let directory = directory.clone();
                blocking(move || endpoint::halt(&directory, &request)).await
            }
        };
        answer.unwrap_or_else(|error| Remaining {
            running: vec![format!("unknown pods ({error:#})")],
            ..Remaining::default()
        })
    }

    /// A separate node does this itself when its process stops.
    pub(super) async fn finish(&self) {
        if let Self::Own(halt) = self
            && let Err(error) = Box::pin(halt.finish()).await
        {
            tracing::warn!(%error, "the results of tasks are not saved");
        }
    }
}
