//! Upstream's own list of flags.

use base::text::parse_bool;

const LIST: &str = include_str!("flags.txt");

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    Kubelet,
    ApiServer,
    Controllers,
    Scheduler,
    Proxy,
    Store,
}

/// A line of `flags.txt`.
#[derive(Clone, Copy, Debug)]
pub struct Flag {
    pub name: &'static str,
    pub default: &'static str,
    /// True if the name alone means `true`, so that the next word is not its value.
    pub is_bool: bool,
    /// True if a later text replaces an earlier one. The values of a list add up.
    pub is_text: bool,
}

impl Part {
    fn program(self) -> &'static str {
        match self {
            Self::Kubelet => "kubelet",
            Self::ApiServer => "kube-apiserver",
            Self::Controllers => "kube-controller-manager",
            Self::Scheduler => "kube-scheduler",
            Self::Proxy => "kube-proxy",
            Self::Store => "etcd",
        }
    }

    /// The flags in the help of upstream's program. Those of etcd are in the crate `store-flags`.
    pub fn flags(self) -> impl Iterator<Item = Flag> {
        LIST.lines().filter_map(move |line| {
            let mut columns = line.strip_prefix(self.program())?.strip_prefix(' ')?.splitn(3, ' ');
            let name = columns.next()?;
            let kind = columns.next()?;
            let is_text = kind == "string" || kind.ends_with("Mode");
            Some(Flag {
                name,
                is_bool: kind == "bool",
                is_text,
                default: columns.next().unwrap_or_default(),
            })
        })
    }

    pub(crate) fn flag(self, name: &str) -> Option<Flag> {
        self.flags().find(|flag| flag.name == name)
    }

    pub(crate) fn is_default(self, name: &str, value: &str) -> bool {
        self.flag(name).is_some_and(|flag| is_same(flag.default, value))
    }

    /// True for `--name=` where that is the default. It is Go's way to leave a flag out.
    pub(crate) fn is_unset(self, name: &str, value: &str) -> bool {
        value.is_empty() && self.is_default(name, value)
    }
}

/// Compares by value, so `60s` is `1m0s`, `20.0` is `20` and `True` is `true`.
pub(super) fn is_same(known: &str, given: &str) -> bool {
    if let Ok(switch) = known.parse::<bool>() {
        parse_bool(given) == Some(switch)
    } else if let Ok(number) = known.parse::<f64>() {
        given.parse() == Ok(number)
    } else if let Ok(duration) = base::duration::parse(known) {
        base::duration::parse(given).is_ok_and(|given| given == duration)
    } else {
        known == given
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_is_that_of_this_version() {
        let header = format!("# The flags of Kubernetes v{}.", kubernetes::Minor::NEWEST);
        assert!(LIST.starts_with(&header), "renew it as lib/kubernetes/README.md tells");
    }
}
