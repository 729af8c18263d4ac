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
    Delete,
    Keep,
}

macro_rules! entries {
    ($($entry:ident $name:literal $backup:ident $removal:ident;)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Entry { $($entry,)* }

        impl Entry {
            pub const ALL: &[Self] = &[$(Self::$entry,)*];

            pub const fn name(self) -> &'static str {
                match self { $(Self::$entry => $name,)* }
            }

            pub fn in_backup(self) -> InBackup {
                match self { $(Self::$entry => InBackup::$backup,)* }
            }

            pub fn on_removal(self) -> OnRemoval {
                match self { $(Self::$entry => OnRemoval::$removal,)* }
            }
        }
    };
}

entries! {
    Format                  "format"                    Always      Delete;
    Identity                "cluster-id"                Always      Delete;
    Settings                "settings.json"             Otherwise   Delete;
    Config                  "config"                    Always      Delete;
    Pki                     "pki"                       Always      Delete;
    Kubeconfig              "admin.kubeconfig"          Always      Delete;
    AdminConf               "admin.conf"                Always      Delete;
    SuperAdminConf          "super-admin.conf"          Always      Delete;
    KubeletConf             "kubelet.conf"              Always      Delete;
    ControllerManagerConf   "controller-manager.conf"   Always      Delete;
    SchedulerConf           "scheduler.conf"            Always      Delete;
    ServerToken             "server-token"              Always      Delete;
    ServiceRanges           "service-ranges"            Always      Delete;
    Roster                  "nodes.json"                Always      Delete;
    Store                   "store"                     Otherwise   Delete;
    Volumes                 "volumes"                   Otherwise   Delete;
    Runtime                 "runtime"                   Otherwise   Delete;
    LostAndFound            "lost+found"                Never       Keep;
}

impl Entry {
    /// `None` for a name that is not the cluster's.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|entry| entry.name() == name)
    }

    pub fn at(self, data_dir: &Path) -> PathBuf {
        data_dir.join(self.name())
    }
}
