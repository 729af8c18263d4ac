//! The entries of a data directory, and for each whether a backup holds it and whether `rm` may delete it.

use std::path::{Path, PathBuf};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InBackup {
    Always,
    /// As a snapshot, in the manifest, or on request.
    Otherwise,
    Never,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnRemoval {
    /// Deleted unless it is a directory.
    File,
    /// A directory that is deleted with its content.
    Tree,
    /// A directory whose name a project may have too. Only the entries with these patterns are deleted. One
    /// that ends in a slash names a directory in which the same holds.
    Only(&'static [&'static str]),
    /// Deleted if the other entry is there, without which the cluster makes none of this name.
    Beside(Entry),
    /// A directory with entries of this table.
    Nested,
    Keep,
}

macro_rules! entries {
    ($($entry:ident $name:literal $backup:ident $removal:expr;)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Entry { $($entry,)* }

        impl Entry {
            pub const ALL: &[Self] = &[$(Self::$entry,)*];

            /// A pattern for the few entries whose names vary; see [`matches()`].
            pub const fn name(self) -> &'static str {
                match self { $(Self::$entry => $name,)* }
            }

            pub fn in_backup(self) -> InBackup {
                match self { $(Self::$entry => InBackup::$backup,)* }
            }

            pub fn on_removal(self) -> OnRemoval {
                use OnRemoval::*;
                match self { $(Self::$entry => $removal,)* }
            }
        }
    };
}

entries! {
    // Every role.
    Format                  "format"                    Always      File;
    Lock                    "lock"                      Never       File;
    Origin                  "last-place"                Never       File;
    Lineage                 "copied-from.json"          Never       File;
    Takeover                "took-over.json"            Never       File;
    Settings                "settings.json"             Otherwise   File;
    Unfinished              ".new-#-#"                  Never       File;
    KnownServers            "*.kubeconfig.servers"      Never       File;
    KnownServersOfConf      "*.conf.servers"            Never       File;
    // A control plane.
    Identity                "cluster-id"                Always      File;
    Store                   "store"                     Otherwise   Tree;
    ServiceRanges           "service-ranges"            Always      File;
    Run                     "run.json"                  Never       File;
    Reserve                 "reserve"                   Never       File;
    Temporary               "temporary"                 Never       File;
    StatusSocket            "status.sock"               Never       File;
    Audit                   "audit"                     Never       Only(&["audit.log", "audit-#-*.log"]);
    Registry                "registry"                  Otherwise   Only(&["blobs", "former-ports", "port", "repositories", "uploads"]);
    Manifests               "manifests.json"            Never       File;
    // Certificates.
    Pki                     "pki"                       Always      Only(KEYS);
    Kubeconfig              "admin.kubeconfig"          Always      File;
    AdminConf               "admin.conf"                Always      File;
    SuperAdminConf          "super-admin.conf"          Always      File;
    KubeletConf             "kubelet.conf"              Always      File;
    ControllerManagerConf   "controller-manager.conf"   Always      File;
    SchedulerConf           "scheduler.conf"            Always      File;
    Request                 "*.conf.csr"                Never       File;
    // Nodes.
    NodeName                "node-name"                 Otherwise   File;
    Runtime                 "runtime"                   Otherwise   Tree;
    Volumes                 "volumes"                   Otherwise   Only(&["pvc-*-*-*-*-*", ".bin", ".coracle-kept", ".coracle-users", ".coracle-volumes", "restoring", "replaced-#-#-#"]);
    Kubelet                 "kubelet"                   Never       Tree;
    Roster                  "nodes.json"                Always      File;
    Nodes                   "nodes"                     Never       Beside(Self::Roster);
    VolumeOrigin            "volumes.json"              Never       File;
    // Servers and witnesses.
    Server                  "server.json"               Never       File;
    ServerToken             "server-token"              Always      File;
    NextServerToken         "server-token.next"         Never       File;
    AgentToken              "agent-token"               Never       File;
    WitnessToken            "witness-token"             Never       File;
    UnjoinedStore           "store.unjoined"            Never       Tree;
    OutvotedStore           "store.outvoted"            Never       Tree;
    DamagedStore            "store.damaged"             Never       Tree;
    Witness                 "witness.json"              Never       File;
    // An agent, whose data directory is also its kubelet's.
    Bootstrap               "bootstrap.kubeconfig"      Never       File;
    AgentKubeconfig         "kubelet.kubeconfig"        Never       File;
    KubeletConfig           "kubelet.yaml"              Never       Beside(Self::Bootstrap);
    ClusterDns              "cluster-dns"               Never       Beside(Self::Bootstrap);
    Pods                    "pods"                      Never       Beside(Self::Bootstrap);
    PodLogs                 "logs"                      Never       Beside(Self::Bootstrap);
    Plugins                 "plugins"                   Never       Beside(Self::Bootstrap);
    PluginRegistry          "plugins_registry"          Never       Beside(Self::Bootstrap);
    DevicePlugins           "device-plugins"            Never       Beside(Self::Bootstrap);
    PodResources            "pod-resources"             Never       Beside(Self::Bootstrap);
    PullRecords             "image_manager"             Never       Beside(Self::Bootstrap);
    // Commands.
    Saved                   "cluster.json"              Never       File;
    Log                     "coracle.log"               Never       File;
    FormerLog               "coracle.log.1"             Never       File;
    Imported                "imported.yaml"             Never       File;
    ImportBaseline          "imported-ready.json"       Never       File;
    LastBackup              "last-backup.json"          Never       File;
    Links                   "links"                     Never       File;
    Snapshots               "backup"                    Never       Only(&["snapshot.db", "snapshot_#-#-#.db"]);
    Config                  "config"                    Otherwise   Only(FORMER_INPUTS);
    Inputs                  "restored-inputs"           Otherwise   Tree;
    Staging                 "restoring"                 Never       Tree;
    Replaced                "replaced-#-#-#"            Never       Nested;
    Exchange                "exchange.json"             Never       File;
    RestoredFrom            "restored-from"             Never       File;
    SecretSettings          "secret-settings.json"      Never       File;
    EtcdSnapshot            "etcd-snapshot.db"          Never       File;
    Upgrade                 "upgrade"                   Never       Only(BEFORE_UPGRADE);
    NextUpgrade             "upgrade.next"              Never       Tree;
    // Made by others.
    Seccomp                 "seccomp"                   Never       Keep;
    DockerConfig            "config.json"               Never       Keep;
    OldDockerConfig         ".dockercfg"                Never       Keep;
    LostAndFound            "lost+found"                Never       Keep;
}

/// The backups of earlier releases have these input files, under the names of their flags.
#[rustfmt::skip]
const FORMER_INPUTS: &[&str] = &[
    "admission-control-config-file", "audit-policy-file", "*-webhook-config-file", "authentication-config",
    "authorization-config", "bgp-password-file", "config", "encryption-provider-config", "etcd-*file",
    "image-credential-provider-config", "kubelet-config", "oidc-ca-file", "private-registry", "resolv-conf",
    "scheduler-config", "token-auth-file", "token-file",
];
const KEYS: &[&str] = &[
    "{ca,front-proxy-ca,etcd/ca}.{crt,key,next.crt,next.key,rollover}",
    "{apiserver,apiserver-etcd-client,apiserver-kubelet-client,front-proxy-client}.{crt,key,csr}",
    "{etcd/server,etcd/peer,etcd/healthcheck-client,kubelet,kubelet-server}.{crt,key,csr}",
    "kubelet-{client,server}-{current,#-#-#-#-#-#}.pem",
    ".kubelet-{client,server}-current.#",
    "sa.{key,pub,next.key}",
    "{.lock,crl.pem,encryption.yaml,encryption.yaml.last-good,host.key,moved.json,etcd/}",
    "{replaced/,replaced/*}",
];
const BEFORE_UPGRADE: &[&str] =
    &["coracle", "store.db", "format", "instance.json", "report.json", "unit"];

impl Entry {
    /// Files that an administrator puts into a kubelet's directory.
    pub const KUBELET_INPUTS: [Self; 3] =
        [Self::Seccomp, Self::DockerConfig, Self::OldDockerConfig];

    /// `None` for a name that is not the cluster's.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|entry| matches(entry.name(), name))
    }

    /// As [`Self::named`], in the directory of a named cluster, which has the data directory in it.
    pub fn beside_data(name: &str) -> Option<Self> {
        let shared = [Self::Saved, Self::Snapshots, Self::Unfinished, Self::LostAndFound];
        match name {
            "log" => Some(Self::Log),
            "log.1" => Some(Self::FormerLog),
            _ => Self::named(name).filter(|entry| shared.contains(entry)),
        }
    }

    pub fn at(self, data_dir: &Path) -> PathBuf {
        data_dir.join(self.name())
    }
}

/// True if a path such as `pki/ca.crt`, below an entry with [`OnRemoval::Only`], is the cluster's.
pub fn is_own(path: &str) -> bool {
    let Some((top, rest)) = path.split_once('/') else { return false };
    let Some(OnRemoval::Only(patterns)) = Entry::named(top).map(Entry::on_removal) else {
        return false;
    };
    patterns.iter().any(|pattern| matches(pattern, rest) || matches(pattern, &format!("{rest}/")))
}

/// In a pattern, `#` stands for a number, `*` for any text, and `{a,b}` for one of these.
pub fn matches(pattern: &str, name: &str) -> bool {
    if let Some((before, rest)) = pattern.split_once('{')
        && let Some((choices, after)) = rest.split_once('}')
    {
        return choices.split(',').any(|choice| matches(&[before, choice, after].concat(), name));
    }
    let Some(at) = pattern.find(['#', '*']) else { return pattern == name };
    let Some(name) = name.strip_prefix(&pattern[..at]) else { return false };
    let fits =
        |(_, letter): &(usize, char)| pattern[at..].starts_with('*') || letter.is_ascii_digit();
    let mut taken = name.char_indices().take_while(fits);
    taken.any(|(last, letter)| matches(&pattern[at + 1..], &name[last + letter.len_utf8()..]))
}
