//! `ocsprefresh`: signs an OCSP response for each certificate in the database and stores it there.

use anyhow::Context;
use certs::x509::{Responder, Serial};
use time::{Duration, OffsetDateTime};

use super::ResponderFiles;
use super::source::{hex, prepare};
use crate::command::{Call, Command, Group};
use crate::database::{Database, Filter};
use crate::failure::Usage;
use crate::flag::catalog;
use crate::log;
use crate::runtime::block_on;

pub(crate) const COMMAND: Command = Command {
    name: "ocsprefresh",
    group: Group::Revoke,
    summary: "Sign OCSP responses for all unexpired certificates of the database and store them there",
    usage: &["-db-config FILE -ca CERT -responder CERT -responder-key KEY [-interval DURATION]"],
    help: "Run it more often than the interval: `ocspserve -db-config` serves the last stored responses.\n\
           `ocspserve` with -ca, -responder and -responder-key does not need this.\n\n\
           Example:\n  {name} ocsprefresh -db-config db.json -ca ca.pem -responder ocsp.pem \\\n\
           \x20     -responder-key ocsp-key.pem",
    flags: &[
        catalog::DB_CONFIG,
        catalog::CA,
        catalog::RESPONDER,
        catalog::RESPONDER_KEY,
        catalog::KEY,
        catalog::INTERVAL,
    ],
    run,
};

fn run(call: &Call<'_>) -> anyhow::Result<()> {
    call.no_arguments()?;
    let responder = ResponderFiles::from_flags(&call.flags).map_err(Usage::error)?.read()?;
    let interval = call.flags.duration(catalog::INTERVAL).expect("the flag has a default");
    let stored = block_on(async {
        let database = call.database().await?;
        refresh(&*database, &responder, interval, OffsetDateTime::now_utc()).await
    })?;
    log::info!("stored {stored} OCSP responses");
    Ok(())
}

/// Returns the number of responses, one per certificate of the responder's issuer.
async fn refresh(
    database: &dyn Database,
    responder: &Responder,
    interval: Duration,
    now: OffsetDateTime,
) -> anyhow::Result<usize> {
    let aki = hex(responder.issuer().subject_key_id().unwrap_or_default());
    let records = database.list(Filter { unexpired_at: now, revoked_only: false }).await?;
    let mut stored = 0;
    for record in records.iter().filter(|record| record.key.aki == aki) {
        let serial: Serial =
            record.key.serial.parse().context("a serial number in the database")?;
        database.put_response(prepare(responder, record, serial, interval, now)?).await?;
        stored += 1;
    }
    Ok(stored)
}
