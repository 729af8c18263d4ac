//! Plug-ins that see no queries: `bind`, `health`, `ready` and `reload`.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use super::Setup;
use crate::corefile::{Directive, Fault};
use crate::server::{Page, Reload};

const RELOAD: Reload =
    Reload { interval: Duration::from_secs(30), jitter: Duration::from_secs(15) };
const MIN_RELOAD_INTERVAL: Duration = Duration::from_secs(2);

pub fn bind(directive: &Directive, setup: &mut Setup<'_>) -> Result<(), Fault> {
    directive.without_block()?;
    if directive.arguments().is_empty() {
        return Err(directive.expected("bind ADDRESS…"));
    }
    for word in directive.arguments() {
        let address = setup.environment.address(Some(directive.value(word)?));
        setup.addresses.push(address.map_err(|reason| directive.fault(reason))?);
    }
    Ok(())
}

pub fn health(directive: &Directive, setup: &mut Setup<'_>) -> Result<(), Fault> {
    for option in &directive.block {
        match option.words()[..] {
            ["lameduck", time] => setup.settings.lameduck = option.duration(time)?,
            _ => return Err(option.expected("lameduck DURATION")),
        }
    }
    serve_page(directive, setup, Page::Health, ":8080")
}

pub fn ready(directive: &Directive, setup: &mut Setup<'_>) -> Result<(), Fault> {
    directive.without_block()?;
    serve_page(directive, setup, Page::Ready, ":8181")
}

pub fn reload(directive: &Directive, setup: &mut Setup<'_>) -> Result<(), Fault> {
    directive.without_block()?;
    let (interval, jitter) = match directive.arguments()[..] {
        [] => (RELOAD.interval, RELOAD.jitter),
        [interval] => (directive.duration(interval)?, RELOAD.jitter),
        [interval, jitter] => (directive.duration(interval)?, directive.duration(jitter)?),
        _ => return Err(directive.expected("reload [INTERVAL [JITTER]]")),
    };
    if interval < MIN_RELOAD_INTERVAL {
        return Err(
            directive.fault(format_args!("the interval is {MIN_RELOAD_INTERVAL:?} at least"))
        );
    }
    setup.settings.reload = Some(Reload { interval, jitter: jitter.min(interval / 2) });
    Ok(())
}

/// Serves a page over HTTP at the directive's argument.
pub fn serve_page(
    directive: &Directive,
    setup: &mut Setup<'_>,
    page: Page,
    default: &str,
) -> Result<(), Fault> {
    let parts = match directive.arguments()[..] {
        [] => default.rsplit_once(':'),
        [address] => address.rsplit_once(':'),
        _ => None,
    };
    let (host, port) = parts.ok_or_else(|| directive.expected("one argument, [ADDRESS]:PORT"))?;
    let host = match host {
        "" => None,
        "localhost" => Some(Ipv4Addr::LOCALHOST.into()),
        _ => Some(directive.value(host.trim_matches(['[', ']']))?),
    };
    let host = setup.environment.address(host).map_err(|reason| directive.fault(reason))?;
    let address = SocketAddr::new(host, directive.value(port)?);
    setup.settings.pages.entry((address, page)).or_insert(directive.line);
    Ok(())
}
