//! Several kubeconfigs, merged as kubectl does: the first file that has an entry wins.

use std::path::{Path, PathBuf};

use anyhow::Context;
use serde_json::Value;

use crate::kubernetes::{elements, text};
use crate::{files, kubeconfig};

/// The content of a list of kubeconfigs. It has keys and tokens, so it is not `Debug`.
#[derive(Clone, Default)]
pub struct Kubeconfigs(Vec<(PathBuf, Value)>);

/// A context, a cluster or a user.
pub(crate) struct Entry<'a> {
    pub fields: &'a Value,
    /// The directory of its file, to which its paths are relative.
    pub folder: &'a Path,
}

impl Kubeconfigs {
    /// Missing files are left out. A pipe is read too, as in `--kubeconfig <(…)`.
    pub fn read(paths: &[PathBuf]) -> anyhow::Result<Self> {
        let existing = paths.iter().filter(|path| path.exists());
        let read = |path: &PathBuf| Ok((path.clone(), kubeconfig::read_once(path)?));
        existing.map(read).collect::<anyhow::Result<_>>().map(Self)
    }

    /// Leaves out the files that cannot be read, and uses up no pipe. kubectl reports what is wrong with them.
    pub fn peek(paths: &[PathBuf]) -> Self {
        let read = |path: &PathBuf| Some((path.clone(), kubeconfig::read(path).ok()?));
        Self(paths.iter().filter_map(read).collect())
    }

    /// Reads the files again, since a restart or a rotation may have changed them. A pipe keeps its content.
    pub fn reread(&self) -> anyhow::Result<Self> {
        let read = |(path, former): &(PathBuf, Value)| {
            let config = if path.is_file() { kubeconfig::read(path)? } else { former.clone() };
            Ok((path.clone(), config))
        };
        self.0.iter().map(read).collect::<anyhow::Result<_>>().map(Self)
    }

    pub fn paths(&self) -> Vec<PathBuf> {
        self.0.iter().map(|(path, _)| path.clone()).collect()
    }

    pub fn current_context(&self) -> Option<&str> {
        let mut names = self.0.iter().map(|(_, config)| text(config, "/current-context"));
        names.find(|name| !name.is_empty())
    }

    pub fn has_several_contexts(&self) -> bool {
        self.0.iter().flat_map(|(_, config)| elements(&config["contexts"])).count() > 1
    }

    pub fn namespace(&self, context: &str) -> Option<&str> {
        self.find("context", context)?.get("namespace")
    }

    /// `kind` is `context`, `cluster` or `user`.
    pub(crate) fn find(&self, kind: &str, name: &str) -> Option<Entry<'_>> {
        self.0.iter().find_map(|(path, config)| {
            let list = elements(&config[format!("{kind}s")]);
            let entry = list.iter().find(|entry| entry["name"] == name)?;
            Some(Entry { fields: &entry[kind], folder: files::parent(path) })
        })
    }

    pub(crate) fn require(&self, kind: &str, name: &str) -> anyhow::Result<Entry<'_>> {
        self.find(kind, name).with_context(|| {
            format!(
                "the kubeconfig has no {kind} {name:?}; `kubectl config get-{kind}s` lists them"
            )
        })
    }
}

impl<'a> Entry<'a> {
    /// An empty text counts as none.
    pub fn get(&self, field: &str) -> Option<&'a str> {
        self.fields.get(field)?.as_str().filter(|text| !text.is_empty())
    }

    /// The content of the file that a field names.
    pub fn file(&self, field: &str) -> anyhow::Result<Option<String>> {
        let read = self.get(field).map(|path| base::textfile::read(&self.folder.join(path)));
        read.transpose().with_context(|| format!("the kubeconfig's {field}"))
    }

    /// The PEM of `FIELD-data`, or else of the file `FIELD`.
    pub fn pem(&self, field: &str) -> anyhow::Result<Option<String>> {
        let inline = format!("{field}-data");
        let Some(data) = self.get(&inline) else { return self.file(field) };
        certs::kubeconfig::decode_pem(&inline, data).map(Some).map_err(anyhow::Error::msg)
    }
}
