//! Kinds of which only some objects are cached. Each subset is a type, because caches go by type.

use std::ops::{Deref, DerefMut};

use client::light::{ConfigMap, Secret, ServiceAccount};
use kube::Api;
use serde::{Deserialize, Serialize};

use super::kind;
use crate::kit::Whole;

macro_rules! subset {
    ($name:ident of $view:ident, $kind:literal, $plural:literal: $api:expr, $fields:literal) => {
        #[derive(Clone, Debug, Deserialize, Serialize)]
        pub struct $name(pub $view);
        kind!($name in namespace: "", "v1", $kind, $plural; where $api, Some($fields));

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
    Api::all, "metadata.name=default");
subset!(RootCa of ConfigMap, "ConfigMap", "configmaps":
    Api::all, "metadata.name=kube-root-ca.crt");
subset!(ClusterInfo of ConfigMap, "ConfigMap", "configmaps":
    |client| Api::namespaced(client, "kube-public"), "metadata.name=cluster-info");
subset!(BootstrapToken of Secret, "Secret", "secrets":
    |client| Api::namespaced(client, "kube-system"), "type=bootstrap.kubernetes.io/token");
subset!(TokenSecret of Secret, "Secret", "secrets":
    Api::all, "type=kubernetes.io/service-account-token");

impl Whole for RootCa {}
impl Whole for ClusterInfo {}
impl Whole for TokenSecret {}
