//! Typed access to settings. Errors name the value, its source and what is expected.

use std::fmt::Display;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use base::text::parse_bool;

use crate::flags::{self, Support};
use crate::sources::{Given, Origin, Raw};
use crate::urls::{Url, UrlError, parse_list};

/// Errors in settings.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum SettingsError {
    #[error("invalid value {text:?} for {source_name}: {reason}")]
    Invalid { text: String, source_name: String, reason: String },
    #[error(transparent)]
    Refused(#[from] findings::Refusals),
    /// Conflicting settings.
    #[error("{0}")]
    Conflict(String),
    #[error("--{0} and --{1} must be given together: --{2} is missing")]
    HalfPair(&'static str, &'static str, &'static str),
}

/// Reads settings by flag name; the defaults are those of the table of flags.
pub struct Reader<'a>(pub &'a Raw);

impl<'a> Reader<'a> {
    pub fn given(&self, name: &str) -> Option<&'a Given> {
        debug_assert!(flags::find(name).is_some_and(|flag| flag.name == name), "{name}");
        self.0.given.get(name)
    }

    /// An empty value counts as not given, as in etcd.
    pub fn text(&self, name: &str) -> Option<&'a str> {
        self.given(name).map(|given| given.text.as_str()).filter(|text| !text.is_empty())
    }

    /// The text, or else the flag's default.
    pub fn value(&self, name: &str) -> &'a str {
        self.text(name).unwrap_or_else(|| flags::find(name).expect("it is in the table").default)
    }

    pub fn path(&self, name: &str) -> Option<PathBuf> {
        self.text(name).map(PathBuf::from)
    }

    /// Splits at commas.
    pub fn list(&self, name: &str) -> Vec<String> {
        let items = self.text(name).into_iter().flat_map(|text| text.split(','));
        items.map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect()
    }

    pub fn switch(&self, name: &str) -> Result<bool, SettingsError> {
        self.parse(name, "true or false is expected", parse_bool)
    }

    pub fn number<T: FromStr>(&self, name: &str) -> Result<T, SettingsError> {
        self.parse(name, "a number in range is expected", |text| text.parse().ok())
    }

    /// A Go duration, or an integer of nanoseconds in a file.
    pub fn duration(&self, name: &str) -> Result<Duration, SettingsError> {
        let from_file =
            self.given(name).is_some_and(|given| matches!(given.origin, Origin::File { .. }));
        self.parse(name, "a duration such as 5m, 90s or 100ms is expected", |text| {
            match text.parse::<u64>() {
                Ok(nanoseconds) if from_file => Some(Duration::from_nanos(nanoseconds)),
                Ok(_) | Err(_) => base::duration::parse(text).ok(),
            }
        })
    }

    /// URLs to listen on.
    pub fn listen_urls(&self, name: &str) -> Result<Option<Vec<Url>>, SettingsError> {
        self.checked_urls(name, |url| url.bind().map(drop))
    }

    /// URLs to advertise.
    pub fn advertised_urls(&self, name: &str) -> Result<Option<Vec<Url>>, SettingsError> {
        self.checked_urls(name, Url::check_host)
    }

    fn checked_urls(
        &self,
        name: &str,
        check: impl Fn(&Url) -> Result<(), UrlError>,
    ) -> Result<Option<Vec<Url>>, SettingsError> {
        let checked = |urls: Vec<Url>| urls.iter().try_for_each(check).map(|()| urls);
        let urls = self.text(name).map(|text| parse_list(text).and_then(checked));
        urls.transpose().map_err(|error| self.invalid(name, error))
    }

    fn parse<T>(
        &self,
        name: &str,
        expected: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<T, SettingsError> {
        parse(self.value(name)).ok_or_else(|| self.invalid(name, expected))
    }

    /// The refusal of a value that was given.
    pub fn invalid(&self, name: &str, reason: impl Display) -> SettingsError {
        let given = self.given(name).expect("a default is never refused");
        let (text, source_name) = (given.text.clone(), given.to_string());
        SettingsError::Invalid { text, source_name, reason: reason.to_string() }
    }

    /// Refuses unsupported settings; returns the warning about those without effect.
    pub fn unsupported(&self) -> Result<Option<String>, SettingsError> {
        let mut findings = self.0.findings.clone();
        for (name, given) in &self.0.given {
            let Some(flag) = flags::find(name) else { continue };
            if is_default(flag.default, &given.text) {
                continue;
            }
            match flag.support {
                Support::Works | Support::Retired => {}
                Support::Idle(why) => findings.ignore(format!("{given} ({why})")),
                Support::Refused(why) => {
                    findings.refuse("", format!("{given}={} is not supported: {why}", given.text));
                }
            }
        }
        Ok(findings.finish()?.warning())
    }
}

/// True if a value equals the default.
fn is_default(default: &str, text: &str) -> bool {
    text.is_empty()
        || text == default
        || (parse_bool(text).is_some() && parse_bool(text) == parse_bool(default))
}

pub fn conflict<T>(reason: impl Into<String>) -> Result<T, SettingsError> {
    Err(SettingsError::Conflict(reason.into()))
}
