//! The settings that a start keeps although it is not given them. A protection ends only when the user names it.

use crate::{Key, Values, key};

impl Values {
    /// The protections among these settings that `next` does not name. One that only narrows another setting, as a
    /// required claim does a provider of tokens, ends with that setting. To give a setting that
    /// excludes a protection is to name it.
    pub fn protections_omitted_by(&self, next: &Self) -> Self {
        let mut omitted = self.clone().without_switched_off();
        omitted.retain(|key| self.protects(key) && !next.is_decided(key) && !next.excludes(key));
        omitted.yield_to_items_of(next);
        let candidates = omitted.clone();
        let is_met = |id: &str| {
            let mut all = next.names().chain(candidates.names()).filter_map(Key::declaration);
            all.any(|setting| setting.satisfies(id))
        };
        omitted.retain(|key| {
            key.declaration().is_some_and(|setting| setting.requirements().all(is_met))
        });
        omitted
    }

    fn excludes(&self, key: Key) -> bool {
        let mut given = self.names().filter_map(Key::declaration);
        key.declaration().is_some_and(|setting| given.any(|other| other.conflicts_with(setting)))
    }

    /// Ends the protections that `next` names in the value of another setting.
    fn yield_to_items_of(&mut self, next: &Self) {
        let items = |key: Key| next.by_name.get(key.name()).map(|value| &value.items);
        if items(key!("authorization-mode"))
            .is_some_and(|modes| modes.iter().all(|mode| mode != "Webhook"))
        {
            self.take(key!("authorization-webhook-config-file"));
            self.take(key!("authorization-webhook-version"));
        }
        let plugins = key!("enable-admission-plugins");
        if let Some(disabled) = items(key!("disable-admission-plugins"))
            && let Some(enabled) = self.by_name.get_mut(plugins.name())
        {
            enabled.items.retain(|plugin| !disabled.contains(plugin));
            if enabled.items.is_empty() {
                self.take(plugins);
            }
        }
    }

    fn protects(&self, key: Key) -> bool {
        let protection = key.declaration().and_then(|setting| setting.protection);
        protection.zip(self.by_name.get(key.name())).is_some_and(|(protection, value)| {
            value.items.iter().all(|item| !protection.open_values.contains(&item.as_str()))
        })
    }
}

#[cfg(all(test, feature = "node"))]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::Role;

    fn values(line: &str) -> Values {
        let words: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        Values::read(&Role::Up.command(), &words, Path::new("/")).expect(line)
    }

    #[test]
    fn a_protection_stays_until_it_is_named() {
        let provider = "--oidc-issuer-url=https://a --oidc-client-id=b";
        let narrowed = &*format!("{provider} --oidc-required-claim=a=b");
        let audit = "--audit-log-path=/log --audit-policy-file=/policy";
        for (last, next, expected) in [
            (
                "--hardened --bind-address=::1 --registry",
                "--ingress",
                "--hardened --bind-address=::1",
            ),
            ("--hardened --bind-address=::1", "--hardened=false", "--bind-address=::1"),
            ("--hardened --bind-address=::1", "--bind-address=0.0.0.0", "--hardened"),
            ("--no-etcd-listener", "--no-etcd-listener=false", ""),
            ("--anonymous-auth=0", "--ingress", "--anonymous-auth=false"),
            (audit, "--ingress", audit),
            (narrowed, provider, "--oidc-required-claim=a=b"),
            (narrowed, "--ingress", ""),
            (&format!("{provider} --oidc-groups-prefix=o:"), provider, "--oidc-groups-prefix=o:"),
            // Another setting names it.
            ("--authorization-mode=RBAC", "--authorization-config=/file", ""),
            ("--authentication-config=/file", provider, ""),
            ("--scheduler-bind-address=::1", "--no-scheduler", ""),
            (
                "--authorization-mode=Webhook --authorization-webhook-config-file=/file",
                "--authorization-mode=RBAC",
                "",
            ),
            ("--enable-admission-plugins=A", "--disable-admission-plugins=A", ""),
            (
                "--enable-admission-plugins=A,B",
                "--disable-admission-plugins=A",
                "--enable-admission-plugins=B",
            ),
            // Settings that open the cluster are not kept.
            ("--bind-address=0.0.0.0 --anonymous-auth --hardened=false", "--ingress", ""),
            ("--authorization-mode=RBAC,AlwaysAllow --insecure-port=1", "--ingress", ""),
        ] {
            let omitted = values(last).protections_omitted_by(&values(next));
            assert_eq!(omitted, values(expected), "{last}, then {next}");
        }
    }
}
