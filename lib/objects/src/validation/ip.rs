//! IP addresses and CIDR blocks, with upstream's messages.
//!
//! Fields of older kinds take IPv6 in any spelling; those of newer kinds, and names, only the
//! canonical one.

use std::net::IpAddr;

use ipnet::IpNet;

const HOST_BITS: &str = "must not have bits set beyond the prefix length";

/// Checks an address in its canonical spelling.
pub fn canonical_address(text: &str) -> Vec<String> {
    let fault = match parse_address(text) {
        Err(fault) => fault.to_owned(),
        Ok(address) if address.to_string() == text => return Vec::new(),
        Ok(address) => not_canonical(&address.to_string()),
    };
    vec![fault]
}

/// Checks an address in any spelling.
pub fn address(text: &str) -> Vec<String> {
    parse_address(text).err().map(str::to_owned).into_iter().collect()
}

/// Checks a CIDR block in its canonical spelling.
pub fn canonical_cidr(text: &str) -> Vec<String> {
    let fault = match parse_cidr(text) {
        Err(fault) => fault.to_owned(),
        Ok(block) if block.to_string() == text => return Vec::new(),
        Ok(block) => not_canonical(&block.to_string()),
    };
    vec![fault]
}

/// Checks an address with the length of its network's prefix.
pub fn interface_address(text: &str) -> Vec<String> {
    const INVALID: &str =
        "must be a valid address in CIDR form, (e.g. 10.9.8.7/24 or 2001:db8::1/64)";
    text.parse::<IpNet>().err().map(|_| INVALID.to_owned()).into_iter().collect()
}

/// Parses a CIDR block in a field of an older kind, where earlier versions of Kubernetes ignore bits beyond the prefix.
pub fn parse_legacy_cidr(text: &str) -> Result<IpNet, &'static str> {
    match (parse_cidr(text), text.parse::<IpNet>()) {
        (Err(HOST_BITS), Ok(block)) if !kubernetes::is_enabled("StrictIPCIDRValidation") => {
            Ok(block.trunc())
        }
        (strict, _) => strict,
    }
}

/// True if the text is an address, even one that no field takes, such as `010.0.0.1`.
pub fn looks_like_address(text: &str) -> bool {
    text.parse::<IpAddr>().is_ok() || without_zeros(text).parse::<IpAddr>().is_ok()
}

fn not_canonical(canonical: &str) -> String {
    format!("must be in canonical form (\"{canonical}\")")
}

fn parse_address(text: &str) -> Result<IpAddr, &'static str> {
    match text.parse::<IpAddr>() {
        Ok(address) if is_mapped(address) => Err("must not be an IPv4-mapped IPv6 address"),
        Ok(address) => Ok(address),
        Err(_) if looks_like_address(text) => Err("must not have leading 0s"),
        Err(_) => Err("must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"),
    }
}

fn is_mapped(address: IpAddr) -> bool {
    matches!(address, IpAddr::V6(address) if address.to_ipv4_mapped().is_some())
}

/// The text without leading zeros in the bytes of an IPv4 address.
fn without_zeros(text: &str) -> String {
    let bytes = text.split('.').map(|byte| match byte.trim_start_matches('0') {
        "" if !byte.is_empty() => "0",
        trimmed => trimmed,
    });
    bytes.collect::<Vec<_>>().join(".")
}

/// Parses a CIDR block whose address has no bits beyond the prefix.
pub fn parse_cidr(text: &str) -> Result<IpNet, &'static str> {
    const INVALID: &str = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)";
    let (address, length) = text.split_once('/').ok_or(INVALID)?;
    let block = match text.parse::<IpNet>() {
        Ok(block) if block.prefix_len().to_string() == length => block,
        _ => {
            let length = match length.trim_start_matches('0') {
                "" if !length.is_empty() => "0",
                trimmed => trimmed,
            };
            let without_zeros = format!("{}/{length}", without_zeros(address));
            return Err(match without_zeros.parse::<IpNet>() {
                Ok(_) => "must not have leading 0s in IP or prefix length",
                Err(_) => INVALID,
            });
        }
    };
    if is_mapped(block.addr()) {
        Err("must not have an IPv4-mapped IPv6 address")
    } else if block.trunc() != block {
        Err(HOST_BITS)
    } else {
        Ok(block)
    }
}

/// Warning about an accepted address or block that is not in its canonical spelling.
pub fn spelling_warning(text: &str, path: &str) -> Option<String> {
    let (what, canonical) = match text.contains('/') {
        true => ("IPv6 CIDR value", parse_cidr(text).ok()?.to_string()),
        false => ("IPv6 address", parse_address(text).ok()?.to_string()),
    };
    (canonical != text).then(|| {
        format!(
            "{path}: {what} \"{text}\" should be in RFC 5952 canonical format (\"{canonical}\")"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses() {
        for good in ["10.0.0.1", "fd00::1"] {
            assert_eq!(canonical_address(good), Vec::<String>::new(), "{good}");
        }
        for (bad, wanted) in [
            ("web", "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"),
            ("10.096.50.1", "must not have leading 0s"),
            ("::ffff:10.0.0.1", "must not be an IPv4-mapped IPv6 address"),
            ("FD00::1", "must be in canonical form (\"fd00::1\")"),
        ] {
            assert_eq!(canonical_address(bad), [wanted], "{bad}");
        }
        assert_eq!(address("FD00:0::1"), Vec::<String>::new());
        assert_eq!(
            spelling_warning("FD00::1", "ip").as_deref(),
            Some(
                "ip: IPv6 address \"FD00::1\" should be in RFC 5952 canonical format (\"fd00::1\")"
            )
        );
        assert_eq!(spelling_warning("10.0.0.0/8", "cidr"), None);
    }

    #[test]
    fn blocks() {
        for good in ["10.0.0.0/8", "0.0.0.0/0", "::/0", "fd00::/112", "10.0.0.1/32"] {
            assert_eq!(canonical_cidr(good), Vec::<String>::new(), "{good}");
        }
        for (bad, wanted) in [
            ("10.0.0.1", "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)"),
            ("10.0.0.0/33", "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)"),
            ("10.0.0.0/08", "must not have leading 0s in IP or prefix length"),
            ("10.0.0.1/8", "must not have bits set beyond the prefix length"),
            ("FD00::/112", "must be in canonical form (\"fd00::/112\")"),
        ] {
            assert_eq!(canonical_cidr(bad), [wanted], "{bad}");
        }
    }
}
