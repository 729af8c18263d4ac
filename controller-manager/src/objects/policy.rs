//! Kinds that limit other objects. Their spec and status stay JSON, on which the rules that the API
//! server shares with their controllers work.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::{ClusterResourceScope, NamespaceResourceScope};
use serde::Deserialize;
use serde_json::Value;

use super::kind::resource;

macro_rules! untyped {
    ($name:ident, $group:literal, $kind:literal, $plural:literal, $scope:ty) => {
        #[derive(Clone, Debug, Default, Deserialize)]
        #[serde(default)]
        pub struct $name {
            /// Whole, so that the object can be written back.
            pub metadata: ObjectMeta,
            pub spec: Value,
            pub status: Value,
        }

        resource!($name, $group, "v1", $kind, $plural, $scope);
    };
}

untyped!(Quota, "", "ResourceQuota", "resourcequotas", NamespaceResourceScope);
untyped!(Budget, "policy", "PodDisruptionBudget", "poddisruptionbudgets", NamespaceResourceScope);
untyped!(ServiceCidr, "networking.k8s.io", "ServiceCIDR", "servicecidrs", ClusterResourceScope);
untyped!(
    ValidatingPolicy,
    "admissionregistration.k8s.io",
    "ValidatingAdmissionPolicy",
    "validatingadmissionpolicies",
    ClusterResourceScope
);
