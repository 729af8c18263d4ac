//! `ocspdump`: prints the OCSP responses of the database in the format of `ocspserve -responses`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use time::OffsetDateTime;

use crate::command::{Call, Command, Group};
use crate::flag::catalog;
use crate::runtime::block_on;

pub(crate) const COMMAND: Command = Command {
    name: "ocspdump",
    group: Group::Revoke,
    summary: "Print all unexpired OCSP responses of the database",
    usage: &["-db-config FILE"],
    help: "One response per line, DER in base64.\n\n\
           Example:\n  {name} ocspdump -db-config db.json > responses",
    flags: &[catalog::DB_CONFIG],
    run,
};

fn run(call: &Call<'_>) -> anyhow::Result<()> {
    call.no_arguments()?;
    let records = block_on(async {
        let database = call.database().await?;
        anyhow::Ok(database.list_responses(OffsetDateTime::now_utc()).await?)
    })?;
    for record in records {
        println!("{}", STANDARD.encode(record.body));
    }
    Ok(())
}
