//! Flags that kubeadm or kind gives anyway, and that files repeat. The cluster has its own keys and certificates.

const FLAGS: [(&str, &str); 20] = [
    ("client-ca-file", "/etc/kubernetes/pki/ca.crt"),
    ("cluster-signing-cert-file", "/etc/kubernetes/pki/ca.crt"),
    ("cluster-signing-key-file", "/etc/kubernetes/pki/ca.key"),
    ("enable-hostpath-provisioner", "true"),
    ("etcd-cafile", "/etc/kubernetes/pki/etcd/ca.crt"),
    ("etcd-certfile", "/etc/kubernetes/pki/apiserver-etcd-client.crt"),
    ("etcd-keyfile", "/etc/kubernetes/pki/apiserver-etcd-client.key"),
    ("kubelet-certificate-authority", "/etc/kubernetes/pki/ca.crt"),
    ("kubelet-client-certificate", "/etc/kubernetes/pki/apiserver-kubelet-client.crt"),
    ("kubelet-client-key", "/etc/kubernetes/pki/apiserver-kubelet-client.key"),
    ("proxy-client-cert-file", "/etc/kubernetes/pki/front-proxy-client.crt"),
    ("proxy-client-key-file", "/etc/kubernetes/pki/front-proxy-client.key"),
    ("requestheader-client-ca-file", "/etc/kubernetes/pki/front-proxy-ca.crt"),
    ("root-ca-file", "/etc/kubernetes/pki/ca.crt"),
    ("service-account-key-file", "/etc/kubernetes/pki/sa.key"),
    ("service-account-key-file", "/etc/kubernetes/pki/sa.pub"),
    ("service-account-private-key-file", "/etc/kubernetes/pki/sa.key"),
    ("service-account-signing-key-file", "/etc/kubernetes/pki/sa.key"),
    ("tls-cert-file", "/etc/kubernetes/pki/apiserver.crt"),
    ("tls-private-key-file", "/etc/kubernetes/pki/apiserver.key"),
];

pub(super) fn is_default(name: &str, value: &str) -> bool {
    FLAGS.contains(&(name, value))
}
