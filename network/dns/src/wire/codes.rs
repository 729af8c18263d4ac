//! Numbers of record types, classes and response codes, with their mnemonics.

use std::fmt;
use std::str::FromStr;

macro_rules! codes {
    ($type:ident, $what:literal, $prefix:literal, $($name:ident = $number:literal),+) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub struct $type(pub u16);

        impl $type {
            $(pub const $name: Self = Self($number);)+

            pub fn mnemonic(self) -> Option<&'static str> {
                match self {
                    $(Self::$name => Some(stringify!($name)),)+
                    _ => None,
                }
            }
        }

        impl FromStr for $type {
            type Err = String;

            fn from_str(text: &str) -> Result<Self, String> {
                match text.to_ascii_uppercase().as_str() {
                    $(stringify!($name) => Ok(Self::$name),)+
                    other => other
                        .strip_prefix($prefix)
                        .and_then(|number| number.parse().ok().map(Self))
                        .ok_or_else(|| format!("{text:?} is not a {}", $what)),
                }
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self.mnemonic() {
                    Some(name) => f.write_str(name),
                    None => write!(f, "{}{}", $prefix, self.0),
                }
            }
        }
    };
}

codes! {
    Type, "record type", "TYPE",
    A = 1, NS = 2, CNAME = 5, SOA = 6, PTR = 12, HINFO = 13, MX = 15, TXT = 16, AAAA = 28, SRV = 33,
    NAPTR = 35, DNAME = 39, OPT = 41, DS = 43, RRSIG = 46, NSEC = 47, DNSKEY = 48, NSEC3 = 50,
    SVCB = 64, HTTPS = 65, IXFR = 251, AXFR = 252, ANY = 255, CAA = 257
}
codes! { Class, "class", "CLASS", IN = 1, CH = 3, HS = 4, ANY = 255 }
codes! {
    Rcode, "response code", "",
    NOERROR = 0, FORMERR = 1, SERVFAIL = 2, NXDOMAIN = 3, NOTIMP = 4, REFUSED = 5, BADVERS = 16
}
