//! The paths in a cluster's settings, for the commands that save, move or spare them.

use std::path::{Path, PathBuf};

use local::data_dir::Entry;
use local::files;

use crate::kinds::Kind;
use crate::{Key, Record, Values, key, keys};

/// A path, and the item of a setting that names it.
#[derive(Clone, Debug)]
pub struct NamedInput {
    setting: String,
    pub index: usize,
    pub kind: Kind,
    pub path: PathBuf,
}

impl NamedInput {
    pub fn key(&self) -> Key<'_> {
        Key::unchecked(&self.setting)
    }
}

impl Values {
    /// The settings that have paths below `directory`, with those as `./PATH`.
    pub fn relative_to(&self, directory: &Path) -> Self {
        let is_directory = |path: &&Path| *path == directory || files::is_same(path, directory);
        let mut relative = self.clone().without_switched_off();
        relative.replace_paths(&|path| {
            let top = path.ancestors().skip(1).find(is_directory).filter(|_| path.is_absolute())?;
            let rest = path.strip_prefix(top).ok().filter(|rest| !rest.starts_with(".."))?;
            Some(Path::new(".").join(rest))
        });
        relative.by_name.retain(|name, value| self.by_name.get(name) != Some(value));
        relative
    }

    /// The reverse of [`Self::relative_to`].
    pub fn anchored_in(mut self, directory: &Path) -> Self {
        self.replace_paths(&|path| Some(directory.join(path.strip_prefix(".").ok()?)));
        self
    }

    fn replace_paths(&mut self, replacement: &dyn Fn(&Path) -> Option<PathBuf>) {
        for value in self.by_name.values_mut() {
            for item in &mut value.items {
                let start = match value.kind {
                    Kind::Plain | Kind::Secret => continue,
                    Kind::Program => item.find('=').map_or(0, |at| at + 1),
                    Kind::Input
                    | Kind::OptionalInput
                    | Kind::Output
                    | Kind::Directory
                    | Kind::Image => 0,
                };
                if let Some(path) = replacement(Path::new(&item[start..])) {
                    item.replace_range(start.., &path.to_string_lossy());
                }
            }
        }
    }
}

impl Record {
    /// The files and directories that the cluster reads.
    pub fn inputs(&self) -> Vec<NamedInput> {
        let mut all = Vec::new();
        for (name, value) in &self.values.by_name {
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
        let value = self.values.by_name.get_mut(&input.setting);
        if let Some(item) = value.and_then(|value| value.items.get_mut(input.index)) {
            *item = to.display().to_string();
        }
        let source = format!("{}:", input.path.display());
        let mounts = self
            .values
            .by_name
            .get_mut(key!("mount").name())
            .into_iter()
            .flat_map(|value| &mut value.items);
        for mount in mounts.filter(|mount| mount.starts_with(&source) && input.path.is_file()) {
            mount.replace_range(..source.len() - 1, &to.to_string_lossy());
        }
    }

    /// Removes one of [`Self::inputs`], and its setting with the last one.
    pub fn drop_input(&mut self, input: &NamedInput) {
        let Some(value) = self.values.by_name.get_mut(&input.setting) else { return };
        value.items.retain(|item| Path::new(item) != input.path);
        if value.items.is_empty() {
            self.values.take(input.key());
        }
    }

    /// Makes the paths below the data directory `from` those below `to`.
    pub fn rebase(&mut self, from: &Path, to: &Path) {
        let [old, new] = [from, to].map(|path| path.join("").display().to_string());
        for value in self.values.by_name.values_mut() {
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
        let is_own = |name: &str| keys!["data-dir", "volumes-dir"].contains(&Key::unchecked(name));
        self.values.by_name.iter().filter(move |(name, _)| !is_own(name)).flat_map(
            |(name, value)| {
                let needed = value.items.iter().filter(|item| match value.kind {
                    Kind::Directory | Kind::Program => !item.contains(Entry::Inputs.name()),
                    kind => kind == Kind::Image && !item.starts_with('/'),
                });
                needed.map(move |item| format!("--{name}={item}"))
            },
        )
    }
}
