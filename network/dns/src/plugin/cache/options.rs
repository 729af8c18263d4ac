//! Options of `cache`.

use std::time::Duration;

use crate::corefile::{Directive, Fault, Zones};

const FORMS: &str = "success|denial CAPACITY [TTL [MINTTL]], prefetch AMOUNT [DURATION [PERCENTAGE%]], \
                     serve_stale [DURATION [immediate|verify]], servfail DURATION, \
                     disable success|denial [ZONES…] or keepttl";

#[derive(Clone)]
pub struct Options {
    pub zones: Zones,
    pub success: Bounds,
    pub denial: Bounds,
    pub servfail: Duration,
    pub prefetch: Option<Prefetch>,
    /// Time for which an expired response may be served.
    pub stale: Duration,
    /// True if that happens only after a failed attempt to refresh it.
    pub verify_stale: bool,
    pub keep_ttl: bool,
}

#[derive(Clone)]
pub struct Bounds {
    pub capacity: usize,
    pub max_ttl: u32,
    pub min_ttl: u32,
    pub disabled: Zones,
}

/// Refresh of a response that had `hits` hits, at most `gap` apart, once `percentage` of its TTL is left.
#[derive(Clone, Copy)]
pub struct Prefetch {
    pub hits: u32,
    pub gap: Duration,
    pub percentage: u8,
}

impl Options {
    pub fn parse(directive: &Directive, zones: &Zones) -> Result<Self, Fault> {
        let mut words = directive.arguments();
        let ttl = match words.first().is_some_and(|first| first.parse::<i64>().is_ok()) {
            true => Some(directive.value::<std::num::NonZeroU32>(words.remove(0))?.get()),
            false => None,
        };
        let bounds = |default| Bounds {
            capacity: 9984,
            max_ttl: ttl.unwrap_or(default),
            min_ttl: 5,
            disabled: Zones::default(),
        };
        let mut options = Self {
            zones: directive.zones(&words, zones)?,
            success: bounds(3600),
            denial: bounds(1800),
            servfail: Duration::from_secs(5),
            prefetch: None,
            stale: Duration::ZERO,
            verify_stale: false,
            keep_ttl: false,
        };
        directive.block.iter().try_for_each(|option| options.read(option))?;
        Ok(options)
    }

    fn read(&mut self, option: &Directive) -> Result<(), Fault> {
        match &option.words()[..] {
            [class @ ("success" | "denial"), capacity, ttls @ ..] if ttls.len() <= 2 => {
                let bounds = self.bounds(class);
                bounds.capacity = option.value(capacity)?;
                for (ttl, word) in [&mut bounds.max_ttl, &mut bounds.min_ttl].into_iter().zip(ttls)
                {
                    *ttl = option.value(word)?;
                }
            }
            ["disable", class @ ("success" | "denial"), zones @ ..] => {
                self.bounds(class).disabled.0.extend(option.zones(zones, &Zones::all())?.0);
            }
            ["prefetch", hits, rest @ ..] if rest.len() <= 2 => {
                self.prefetch = Some(Prefetch {
                    hits: option.value(hits)?,
                    gap: option.duration(rest.first().unwrap_or(&"1m"))?,
                    percentage: option
                        .value(rest.get(1).unwrap_or(&"10%").trim_end_matches('%'))?,
                });
            }
            ["serve_stale"] => self.stale = Duration::from_secs(3600),
            ["serve_stale", time] | ["serve_stale", time, "immediate"] => {
                self.stale = option.duration(time)?
            }
            ["serve_stale", time, "verify"] => {
                (self.stale, self.verify_stale) = (option.duration(time)?, true)
            }
            ["servfail", time] => self.servfail = option.duration(time)?,
            ["keepttl"] => self.keep_ttl = true,
            _ => return Err(option.expected(FORMS)),
        }
        Ok(())
    }

    fn bounds(&mut self, class: &str) -> &mut Bounds {
        if class == "success" { &mut self.success } else { &mut self.denial }
    }
}
