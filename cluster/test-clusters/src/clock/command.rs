//! The commands `coracle test clock …`, and the flag `--clock-start`.

use jiff::SignedDuration;
use local::output::{self, Format};

use super::protocol::{Advance, Distance, MAX_OFFSET_SECONDS, MAX_OFFSET_YEARS, Reading};
use crate::ControlClient;

#[derive(Debug, clap::Args)]
pub struct ClockArguments {
    /// Output format
    #[arg(short, long, global = true, value_name = "FORMAT", value_enum, default_value_t)]
    output: Format,
    #[command(subcommand)]
    command: Option<ClockCommand>,
}

#[derive(Debug, clap::Subcommand)]
enum ClockCommand {
    /// Move the clock forward, and print the new time
    Advance {
        /// A duration such as 90s or 24h, or `now` for real time
        #[arg(value_name = "DURATION|now", allow_hyphen_values = true, value_parser = distance)]
        by: String,
        /// Stop at each timer on the way until the cluster is quiet, so that a CronJob misses no run
        #[arg(long)]
        step: bool,
    },
}

impl ClockArguments {
    pub fn run(&self, client: &ControlClient) -> anyhow::Result<()> {
        let reading: Reading = match &self.command {
            None => client.get("/clock")?,
            Some(ClockCommand::Advance { by, step }) => {
                client.post("/clock/advance", &Advance { by: by.clone(), step: *step })?
            }
        };
        match self.output {
            Format::Json => output::json(&reading)?,
            Format::Text => println!("{}", reading.text()),
        }
        Ok(())
    }
}

fn distance(text: &str) -> Result<String, base::duration::Error> {
    text.parse::<Distance>().map(|_| text.to_owned())
}

/// The value parser of `--clock-start`.
pub fn parse_start(text: &str) -> Result<SignedDuration, String> {
    let nanos = base::duration::parse_nanos(text).map_err(|error| error.to_string())?;
    let start = SignedDuration::from_nanos(nanos);
    if start.as_secs().abs() > MAX_OFFSET_SECONDS {
        return Err(format!("the clock stays within {MAX_OFFSET_YEARS} years of real time"));
    }
    Ok(start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_is_a_duration_of_either_sign_within_the_limit() {
        assert_eq!(parse_start("-24h"), Ok(SignedDuration::from_hours(-24)));
        assert!(parse_start("-1d").is_err_and(|error| error.contains("units")));
        assert!(parse_start("-500000h").is_err_and(|error| error.contains("50 years")));
    }
}
