//! The replacement of a member whose files are damaged.
//!
//! Such a member may have lost its vote, or entries that it has acknowledged. Under its old id it could vote twice
//! in a term, or help to elect a leader that lacks a committed entry. It therefore never runs again: the others
//! remove it, which takes a quorum without it, and the server joins as a learner with a new id.

use anyhow::Context;
use run::up::directory::DataDir;
use store::OpenError;

use crate::protocol::Applicant;
use crate::{join, member};

/// True for damage that other members can make up for. An only member, such as the winner at a witness, has none.
pub fn is_damage(error: &anyhow::Error) -> bool {
    let error = error.downcast_ref::<OpenError>();
    error.is_some_and(|error| error.is_damage() && !matches!(error, OpenError::NeedsSalvage { .. }))
}

/// Has the others remove the damaged member, and only then sets its store aside: until a quorum has answered, the
/// store may have the only copy of a write. Can be repeated after a crash.
pub async fn give_up_member(
    data_dir: &DataDir,
    own: &Applicant,
    others: &[String],
) -> anyhow::Result<()> {
    store::set_aside::check_movable(&data_dir.store())?;
    let kubeconfig = data_dir.kubeconfig();
    join::retry(others, async |server| join::apply(server, &kubeconfig, own).await).await.context(
        "it is rebuilt only while a majority of the servers runs without it; start them and then \
         this one, or see `coracle server recover --help`",
    )?;
    member::set_aside(data_dir.path(), "the store is damaged")?;
    tokio::time::sleep(join::RETRY_PAUSE).await;
    Ok(())
}
