//! Addresses and blocks of them: `cidr('10.0.0.0/8').containsIP('10.1.2.3')`.

use std::net::IpAddr;
use std::sync::Arc;

use ipnet::IpNet;

use super::{Function, function, only_text};
use crate::failure::Failure;
use crate::value::{Outcome, Value};

pub const FUNCTIONS: &[Function] = &[
    function("ip", &["string_to_ip (string) IP", "cidr_ip CIDR.() IP"], ip),
    function("isIP", &["is_ip (string) bool"], |args| {
        Ok(Value::Bool(parse_ip(only_text(args)?).is_ok()))
    }),
    function("ip.isCanonical", &["ip_is_canonical (string) bool"], is_canonical),
    function("family", &["ip_family IP.() int"], family),
    function("isUnspecified", &["ip_is_unspecified IP.() bool"], |args| {
        test(args, IpAddr::is_unspecified)
    }),
    function("isLoopback", &["ip_is_loopback IP.() bool"], |args| test(args, IpAddr::is_loopback)),
    function("isLinkLocalMulticast", &["ip_is_link_local_multicast IP.() bool"], |args| {
        test(args, link_local_multicast)
    }),
    function("isLinkLocalUnicast", &["ip_is_link_local_unicast IP.() bool"], |args| {
        test(args, link_local_unicast)
    }),
    function("isGlobalUnicast", &["ip_is_global_unicast IP.() bool"], is_global_unicast),
    function("string", &["ip_to_string (IP) string", "cidr_to_string (CIDR) string"], to_string),
    function("cidr", &["string_to_cidr (string) CIDR"], |args| {
        Ok(Value::Cidr(Arc::new(parse_cidr(only_text(args)?)?)))
    }),
    function("isCIDR", &["is_cidr (string) bool"], |args| {
        Ok(Value::Bool(parse_cidr(only_text(args)?).is_ok()))
    }),
    function(
        "containsIP",
        &["cidr_contains_ip_string CIDR.(string) bool", "cidr_contains_ip_ip CIDR.(IP) bool"],
        contains_ip,
    ),
    function(
        "containsCIDR",
        &["cidr_contains_cidr_string CIDR.(string) bool", "cidr_contains_cidr CIDR.(CIDR) bool"],
        contains_cidr,
    ),
    function("prefixLength", &["cidr_prefix_length CIDR.() int"], prefix_length),
    function("masked", &["cidr_masked CIDR.() CIDR"], masked),
];

fn parse_ip(text: &str) -> Result<IpAddr, Failure> {
    if text.contains('%') {
        return Err(Failure::new(format!("IP address {text:?} with zone value is not allowed")));
    }
    match text.parse() {
        Ok(IpAddr::V6(address)) if address.to_ipv4_mapped().is_some() => {
            Err(Failure::new(format!("IPv4-mapped IPv6 address {text:?} is not allowed")))
        }
        Ok(address) => Ok(address),
        Err(_) => Err(Failure::new(format!(
            "IP Address {text:?} parse error during conversion from string: ParseAddr({text:?}): \
             unable to parse IP"
        ))),
    }
}

fn parse_cidr(text: &str) -> Result<IpNet, Failure> {
    let refuse = |what: String| {
        Failure::new(format!("network address parse error during conversion from string: {what}"))
    };
    // Go takes no sign and no leading zeros in the length of a prefix.
    let length = text.rsplit('/').next().unwrap_or_default();
    let plain = length == "0" || !length.starts_with(['0', '+']);
    match text.parse::<IpNet>().ok().filter(|_| plain) {
        Some(IpNet::V6(block)) if block.addr().to_ipv4_mapped().is_some() => {
            Err(refuse(format!("IPv4-mapped IPv6 address {text:?} is not allowed")))
        }
        Some(block) => Ok(block),
        None => Err(refuse(format!(
            "network address parse error during conversion from string: netip.ParsePrefix({text:?}): \
             no valid prefix"
        ))),
    }
}

fn ip<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::String(text)] => parse_ip(text).map(Value::Ip),
        [Value::Cidr(block)] => Ok(Value::Ip(block.addr())),
        _ => Err(Failure::NoOverload),
    }
}

fn is_canonical<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let text = only_text(args)?;
    Ok(Value::Bool(parse_ip(text)?.to_string() == text))
}

fn family<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Ip(address)] => Ok(Value::Int(if address.is_ipv4() { 4 } else { 6 })),
        _ => Err(Failure::NoOverload),
    }
}

fn test<'a>(args: &[Value<'a>], test: impl Fn(&IpAddr) -> bool) -> Outcome<'a> {
    match args {
        [Value::Ip(address)] => Ok(Value::Bool(test(address))),
        _ => Err(Failure::NoOverload),
    }
}

fn link_local_multicast(address: &IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => address.octets().starts_with(&[224, 0, 0]),
        IpAddr::V6(address) => address.segments()[0] & 0xff0f == 0xff02,
    }
}

fn link_local_unicast(address: &IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    }
}

/// As Go has it: private addresses are global.
fn is_global_unicast<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    test(args, |address| {
        let broadcast = matches!(address, IpAddr::V4(address) if address.is_broadcast());
        !broadcast
            && !address.is_unspecified()
            && !address.is_loopback()
            && !address.is_multicast()
            && !link_local_unicast(address)
    })
}

fn to_string<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [value @ (Value::Ip(_) | Value::Cidr(_))] => Ok(Value::string(value.to_string())),
        _ => Err(Failure::NoOverload),
    }
}

fn contains_ip<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let (block, address) = match args {
        [Value::Cidr(block), Value::Ip(address)] => (block, *address),
        [Value::Cidr(block), Value::String(text)] => (block, parse_ip(text)?),
        _ => return Err(Failure::NoOverload),
    };
    Ok(Value::Bool(block.contains(&address)))
}

fn contains_cidr<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let (block, other) = match args {
        [Value::Cidr(block), Value::Cidr(other)] => (block, **other),
        [Value::Cidr(block), Value::String(text)] => (block, parse_cidr(text)?),
        _ => return Err(Failure::NoOverload),
    };
    let within = block.contains(&other.addr()) && block.prefix_len() <= other.prefix_len();
    Ok(Value::Bool(within))
}

fn prefix_length<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Cidr(block)] => Ok(Value::Int(block.prefix_len().into())),
        _ => Err(Failure::NoOverload),
    }
}

fn masked<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Cidr(block)] => Ok(Value::Cidr(Arc::new(block.trunc()))),
        _ => Err(Failure::NoOverload),
    }
}
