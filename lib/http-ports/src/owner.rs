//! The fact itself, and its words.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Label of the objects of a Traefik that may not be ready. The built-in proxy serves its class meanwhile.
pub const AWAITS: &str = "coracle.io/awaits-ingress";
/// Label of the IngressClass and of the Service of a Traefik that takes requests.
pub const REPLACES: &str = "coracle.io/replaces-ingress";
/// Annotation of that IngressClass: an [`Owner`] as JSON. Without it, Traefik has the ports.
pub const ANNOTATION: &str = "coracle.io/http-ports";

/// The program that answers at the servers' ports 80 and 443.
///
/// Traefik gets them only while nothing needs the built-in proxy. Otherwise both serve, unless Traefik's own values rule
/// that out. Then one of them goes without, and a [`Conflict`] says how to choose.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
#[serde(tag = "owner")]
pub enum Owner {
    /// No packaged Traefik is ready. The built-in proxy has the ports if it is on.
    #[default]
    BuiltIn,
    /// With a conflict, something needs the built-in proxy and is not served.
    Traefik { conflict: Option<Conflict> },
    /// The built-in proxy has the ports, and both serve.
    Shared(Sharing),
    /// The built-in proxy has the ports, and Traefik gets no requests from there.
    Held(Conflict),
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Conflict {
    /// The flags, or an Ingress, that need the built-in proxy.
    pub need: String,
    /// The value of Traefik's chart with which it cannot stand behind that proxy.
    pub obstacle: String,
    /// True if Traefik guards all its routes. Its Ingresses are then closed while it is held back.
    #[serde(default)]
    pub guards_all_routes: bool,
}

/// The division of the work between the built-in proxy and Traefik.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
#[serde(default)]
pub struct Sharing {
    /// The flags, or an Ingress, that need the built-in proxy.
    pub need: String,
    /// True if that proxy passes requests on. Otherwise Traefik is reached only at addresses or ports of its own.
    pub is_in_front: bool,
    /// The flags that have no effect on Traefik's routes.
    pub flags: Vec<String>,
    /// The Ingresses of Traefik's class, or of none, that the built-in proxy serves, as `NAMESPACE/NAME`.
    pub ingresses: BTreeSet<String>,
    /// The hosts that Traefik's routes name. No wildcard and no rule for all hosts takes them.
    pub hosts: BTreeSet<String>,
    /// Hosts of `ingresses` whose plain HTTP stays Traefik's, which refuses or redirects it.
    pub secure_hosts: BTreeSet<String>,
    /// The hosts of Traefik that an Ingress of the built-in proxy has too.
    pub contested: BTreeSet<String>,
    /// Traefik's objects and options for many hosts, such as guards and defaults for TLS, which do not reach `ingresses`.
    pub defaults: BTreeSet<String>,
}

impl Owner {
    /// The owner once Traefik is ready, by the value of [`ANNOTATION`].
    pub fn from_annotation(text: Option<&str>) -> Self {
        let decided = text.and_then(|text| serde_json::from_str(text).ok());
        decided.unwrap_or(Self::Traefik { conflict: None })
    }

    /// The present owner, by all IngressClasses.
    pub fn from_classes<'a>(classes: impl IntoIterator<Item = &'a Value>) -> Self {
        let mut all = classes.into_iter().map(|class| &class["metadata"]);
        all.find(|metadata| metadata["labels"][REPLACES].is_string())
            .map_or(Self::BuiltIn, |metadata| {
                Self::from_annotation(metadata["annotations"][ANNOTATION].as_str())
            })
    }

    /// The value of [`ANNOTATION`].
    pub fn annotation(&self) -> Option<String> {
        serde_json::to_string(self).ok().filter(|_| *self != Self::Traefik { conflict: None })
    }

    pub fn is_traefik(&self) -> bool {
        matches!(self, Self::Traefik { .. })
    }

    /// True if the built-in proxy serves this Ingress, which has Traefik's class or none, although Traefik is ready.
    pub fn takes(&self, namespace: &str, name: &str) -> bool {
        match self {
            Self::BuiltIn | Self::Traefik { .. } => false,
            Self::Shared(sharing) => sharing.ingresses.contains(&format!("{namespace}/{name}")),
            Self::Held(conflict) => !conflict.guards_all_routes,
        }
    }

    /// The loss that a conflict causes, with the ways out.
    pub fn problem(&self) -> Option<String> {
        let (loss, Conflict { need, obstacle, .. }) = match self {
            Self::Traefik { conflict: Some(conflict) } => {
                ("Traefik has the ports 80 and 443, so the built-in proxy serves nothing", conflict)
            }
            Self::Held(conflict) if conflict.guards_all_routes => (
                "Traefik's routes are not served at the ports 80 and 443, nor are the Ingresses that it guards",
                conflict,
            ),
            Self::Held(conflict) => {
                ("Traefik's routes are not served at the ports 80 and 443", conflict)
            }
            Self::BuiltIn | Self::Shared(_) | Self::Traefik { conflict: None } => return None,
        };
        Some(format!(
            "{loss}; Traefik's {obstacle} rules out the built-in proxy for {need}; remove one of the two"
        ))
    }
}

impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::BuiltIn => f.write_str("the built-in proxy"),
            Self::Traefik { .. } => f.write_str("Traefik (Service kube-system/traefik)"),
            Self::Shared(Sharing { need, is_in_front: true, .. }) => {
                write!(f, "the built-in proxy, for {need}; it passes other hosts on to Traefik")
            }
            Self::Shared(Sharing { need, .. }) => {
                write!(
                    f,
                    "the built-in proxy, for {need}; Traefik is at the addresses of its Service"
                )
            }
            Self::Held(Conflict { need, .. }) => {
                write!(f, "the built-in proxy, for {need}; Traefik gets no requests from it")
            }
        }
    }
}
