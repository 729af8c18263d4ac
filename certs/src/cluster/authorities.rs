//! The three authorities of a cluster, by kubeadm's names.

/// One of the cluster's authorities. Each is trusted for one purpose only.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum AuthorityKind {
    /// Signs servers and clients of the Kubernetes API, and kubelets.
    Kubernetes,
    /// Signs servers and clients of the store.
    Etcd,
    /// Signs the apiserver's client certificate for calls to extension apiservers on behalf of users.
    FrontProxy,
}

impl AuthorityKind {
    /// In the order of `check-expiration`.
    pub const ALL: [Self; 3] = [Self::Kubernetes, Self::Etcd, Self::FrontProxy];

    /// As kubeadm's `check-expiration` calls it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Kubernetes => "ca",
            Self::Etcd => "etcd-ca",
            Self::FrontProxy => "front-proxy-ca",
        }
    }

    /// Its files under the PKI directory, without `.crt` and `.key`.
    pub fn path(self) -> &'static str {
        match self {
            Self::Kubernetes => "ca",
            Self::Etcd => "etcd/ca",
            Self::FrontProxy => "front-proxy-ca",
        }
    }

    /// Subject of an authority that is made here.
    pub fn common_name(self) -> &'static str {
        match self {
            Self::Kubernetes => "kubernetes",
            Self::Etcd => "etcd-ca",
            Self::FrontProxy => "front-proxy-ca",
        }
    }
}
