//! Authenticated user of a request.

use std::collections::BTreeMap;

/// An authenticated user. The apiserver reads it from a client certificate (CN and O), from a token
/// or, for components in the same process, from the request's extensions, where no socket can put it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Identity {
    pub user: String,
    /// Of a service account; else usually empty.
    pub uid: String,
    pub groups: Vec<String>,
    /// Further attributes, such as the credential's id or the pod that has the token.
    pub extra: BTreeMap<String, Vec<String>>,
}

/// Key in `extra` of the id of the certificate or token.
pub const CREDENTIAL_ID: &str = "authentication.kubernetes.io/credential-id";

impl Identity {
    pub fn new(user: impl Into<String>, groups: &[&str]) -> Self {
        let groups = groups.iter().map(|group| (*group).to_owned()).collect();
        Self { user: user.into(), groups, ..Self::default() }
    }

    /// Identity of a controller: a service account in kube-system, as upstream.
    pub fn controller(name: &str) -> Self {
        Self::service_account("kube-system", name)
    }

    pub fn service_account(namespace: &str, name: &str) -> Self {
        let of_namespace = format!("system:serviceaccounts:{namespace}");
        Self::new(
            format!("system:serviceaccount:{namespace}:{name}"),
            &["system:serviceaccounts", &of_namespace, "system:authenticated"],
        )
    }

    /// Identity of a node's kubelet.
    pub fn node(name: &str) -> Self {
        Self::new(format!("system:node:{name}"), &["system:nodes", "system:authenticated"])
    }

    /// Adds what is known of the user under `key`.
    pub fn with(mut self, key: &str, value: impl Into<String>) -> Self {
        self.extra.insert(key.to_owned(), vec![value.into()]);
        self
    }

    pub fn is_in(&self, group: &str) -> bool {
        self.groups.iter().any(|member| member == group)
    }
}
