//! Kinds of which only some objects are cached. Each subset is a type, because caches go by type.

use std::ops::{Deref, DerefMut};

use client::light::{ConfigMap, Secret, ServiceAccount};
use serde::{Deserialize, Serialize};

use super::kind;
use crate::kit::Whole;

macro_rules! subset {
    ($name:ident of $view:ident, $kind:literal, $plural:literal: $namespace:expr, $fields:literal) => {
        #[derive(Clone, Debug, Deserialize, Serialize)]
        pub struct $name(pub $view);
        kind!($name in namespace: "", "v1", $kind, $plural; where $namespace, Some($fields));

        impl Deref for $name {
            type Target = $view;

            fn deref(&self) -> &$view {
                &self.0
            }
        }

        impl DerefMut for $name {
            fn deref_mut(&mut self) -> &mut $view {
                &mut self.0
            }
        }
    };
}

subset!(DefaultAccount of ServiceAccount, "ServiceAccount", "serviceaccounts":
    "", "metadata.name=default");
subset!(RootCa of ConfigMap, "ConfigMap", "configmaps":
    "", "metadata.name=kube-root-ca.crt");
subset!(ClusterInfo of ConfigMap, "ConfigMap", "configmaps":
    "kube-public", "metadata.name=cluster-info");
subset!(BootstrapToken of Secret, "Secret", "secrets":
    "kube-system", "type=bootstrap.kubernetes.io/token");
subset!(TokenSecret of Secret, "Secret", "secrets":
    "", "type=kubernetes.io/service-account-token");

impl Whole for RootCa {}
impl Whole for ClusterInfo {}
impl Whole for TokenSecret {}
