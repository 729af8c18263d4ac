//! The paths in a cluster's settings, for the commands that save, move or spare them.

use std::path::{Path, PathBuf};

use local::data_dir::Entry;

use crate::Record;
use crate::kinds::Kind;

/// A path, and the item of a setting that names it.
#[derive(Clone, Debug)]
pub struct NamedInput {
    pub setting: String,
    pub index: usize,
    pub kind: Kind,
    pub path: PathBuf,
}

impl Record {
    /// The files and directories that the cluster reads.
    pub fn inputs(&self) -> Vec<NamedInput> {
        let mut all = Vec::new();
        for (name, value) in &self.values.0 {
            let is_input = matches!(value.kind, Kind::Input | Kind::OptionalInput | Kind::Image);
            let paths = value
                .items
                .iter()
                .enumerate()
                .filter(|(_, item)| is_input && item.starts_with('/'));
            let (setting, kind) = (name, value.kind);
            all.extend(paths.map(|(index, path)| NamedInput {
                setting: setting.clone(),
                index,
                kind,
                path: path.into(),
            }));
        }
        all
    }

    /// Gives one of [`Self::inputs`] another path. A mount of that file follows: kind's files have one for each input.
    pub fn move_input(&mut self, input: &NamedInput, to: &Path) {
        let value = self.values.0.get_mut(&input.setting);
        if let Some(item) = value.and_then(|value| value.items.get_mut(input.index)) {
            *item = to.display().to_string();
        }
        let source = format!("{}:", input.path.display());
        let mounts = self.values.0.get_mut("mount").into_iter().flat_map(|value| &mut value.items);
        for mount in mounts.filter(|mount| mount.starts_with(&source) && input.path.is_file()) {
            mount.replace_range(..source.len() - 1, &to.to_string_lossy());
        }
    }

    /// Removes one of [`Self::inputs`], and its setting with the last one.
    pub fn drop_input(&mut self, input: &NamedInput) {
        let Some(value) = self.values.0.get_mut(&input.setting) else { return };
        value.items.retain(|item| Path::new(item) != input.path);
        if value.items.is_empty() {
            self.values.take(&input.setting);
        }
    }

    /// Makes the paths below the data directory `from` those below `to`.
    pub fn rebase(&mut self, from: &Path, to: &Path) {
        let [old, new] = [from, to].map(|path| path.join("").display().to_string());
        for value in self.values.0.values_mut() {
            for item in value.items.iter_mut().filter(|item| item.starts_with(&old)) {
                let entry = item[old.len()..].split(['/', ':']).next().and_then(Entry::named);
                let moves = match value.kind {
                    // A user's directory beside the cluster's files is in no backup.
                    Kind::Directory => {
                        matches!(entry, Some(Entry::Inputs | Entry::Volumes | Entry::Pki))
                    }
                    kind => kind.is_path() || kind == Kind::Image,
                };
                if moves {
                    item.replace_range(..old.len(), &new);
                }
            }
        }
    }

    /// The flags that name directories, programs and images which no backup holds.
    pub fn needs_of_host(&self) -> impl Iterator<Item = String> {
        self.values.0.iter().filter(|(name, _)| *name != "data-dir").flat_map(|(name, value)| {
            let needed = value.items.iter().filter(|item| match value.kind {
                Kind::Directory | Kind::Program => !item.contains(Entry::Inputs.name()),
                kind => kind == Kind::Image && !item.starts_with('/'),
            });
            needed.map(move |item| format!("--{name}={item}"))
        })
    }
}
