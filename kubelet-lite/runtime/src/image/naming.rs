//! The rule that a name means the newest build, however that has come: by an import, a pull or a push.

use network::isolation::MACHINE_NAMES;
use runtime_contract::Reference;
use serde::{Deserialize, Serialize};

use super::error::Error;
use super::index::{ImageIndex, ImageRecord, Query};
use super::store::Store;

/// Pushes that an index remembers. Each matters only until the pods that wait for it have looked again.
const MAX_PUSHES: usize = 128;

/// The way in which images have come.
pub(super) enum Naming {
    Import,
    /// With the [stamp](Store::stamp) that its name had when the pull began.
    Pull(Reference, String),
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Push {
    pub repository: String,
    pub tag: Option<String>,
    pub digest: String,
}

impl Push {
    /// True if `name` may stand for what was pushed.
    fn concerns(&self, name: &Reference) -> bool {
        let is_version = match name.digest() {
            Some(digest) => digest == self.digest,
            None => name.tag() == self.tag.as_deref(),
        };
        is_version && name.repository() == self.repository && local_port(name).is_some()
    }
}

/// The port of the image's registry, if that is on this machine by any of the usual names.
pub fn local_port(image: &Reference) -> Option<u16> {
    let (host, port) = image.registry().rsplit_once(':')?;
    port.parse().ok().filter(|_| is_this_machine(host))
}

/// True for the names by which the machine, its nodes or its pods reach the machine's registry.
pub fn is_this_machine(host: &str) -> bool {
    http_client::is_loopback(host)
        || http_client::is_below_localhost(host)
        || MACHINE_NAMES.contains(&host)
}

/// True if an engine has only completed the name, as Podman makes `localhost/app:dev` of `app:dev`. An image may
/// also have been asked for by its id.
pub fn is_short_for(short: &Reference, full: &str) -> bool {
    let repository = short.repository().trim_start_matches("library/");
    short.digest().is_none()
        && short.tag().is_some_and(|tag| full.ends_with(&format!("/{repository}:{tag}")))
}

/// True if `short` is what a pod makes of the name that an engine has completed to `full`.
fn is_alias(short: &str, full: &str) -> bool {
    let is_short = |name: Reference| name.registry() == "docker.io" && is_short_for(&name, full);
    !full.starts_with("docker.io/") && Reference::parse(short).is_ok_and(is_short)
}

/// True for one tag of a registry on this machine, under two names of the machine.
fn is_same_on_this_machine(one: &str, other: &str) -> bool {
    let place = |name| {
        let name = Reference::parse(name).ok()?;
        Some((local_port(&name)?, name.repository().to_owned(), name.tag()?.to_owned()))
    };
    place(one).is_some_and(|found| place(other) == Some(found))
}

impl ImageIndex {
    pub(super) fn name(&mut self, image: ImageRecord, how: &Naming) -> Result<ImageRecord, Error> {
        let Naming::Pull(name, before) = how else {
            return Ok(self.add(self.with_aliases(image)));
        };
        let query = Query::Name(name.clone());
        let present = self.images.iter().find(|one| query.matches(one));
        let newest = self.pushes.iter().rfind(|push| push.concerns(name));
        let has_newest =
            newest.is_some_and(|push| image.digests.contains(&name.at(&push.digest).to_string()));
        let has_changed = self.stamp(&query) != *before;
        match present.filter(|present| present.id != image.id) {
            _ if query.is_exact() => Ok(self.add(image)),
            // A push takes the tag from an import, so one that still has it is the newer.
            Some(other) if other.is_imported && (has_changed || has_newest) => Ok(other.clone()),
            _ if !has_changed || has_newest => Ok(self.add(image)),
            None if newest.is_none() => Ok(self.add(image)),
            // Only the registry knows which of two pulls has the newer build.
            Some(_) | None => Err(Error::Moved { image: name.to_string() }),
        }
    }

    /// The image with the other spellings of its tags that earlier images have, so that none stays with an old build.
    pub(super) fn with_aliases(&self, mut image: ImageRecord) -> ImageRecord {
        let mut aliases = Vec::new();
        for earlier in self.images.iter().filter(|earlier| !earlier.is_pulled) {
            for name in &image.references {
                let belongs = |short: &str, full: &str| {
                    // A name of another registry is the same only where one image has had both.
                    is_alias(short, full)
                        && (full.starts_with("localhost/") || earlier.references.contains(name))
                };
                let others = earlier.references.iter();
                aliases.extend(others.filter(|other| belongs(name, other) || belongs(other, name)));
            }
        }
        for name in &image.references {
            let others = self.images.iter().flat_map(|earlier| &earlier.references);
            aliases.extend(others.filter(|other| is_same_on_this_machine(name, other)));
        }
        for alias in aliases {
            if !image.references.contains(alias) {
                image.references.push(alias.clone());
            }
        }
        image
    }

    fn stamp(&self, query: &Query) -> String {
        let image = self.images.iter().find(|image| query.matches(image));
        let push = match query {
            Query::Name(name) => self.pushes.iter().rfind(|push| push.concerns(name)),
            Query::Id(_) => None,
        };
        let parts = [image.map(|image| image.id.as_str()), push.map(|push| push.digest.as_str())];
        parts.map(Option::unwrap_or_default).join(" ")
    }

    /// Takes the pushed tag from every other build, so that the next pod pulls it. `ports` are the registry's.
    fn note_push(&mut self, push: Push, ports: &[u16]) {
        for image in &mut self.images {
            let ImageRecord { references, digests, .. } = image;
            references.retain(|name| {
                !Reference::parse(name).is_ok_and(|name| {
                    push.concerns(&name)
                        && local_port(&name).is_some_and(|port| ports.contains(&port))
                        && !digests.contains(&name.at(&push.digest).to_string())
                })
            });
        }
        self.images.retain(ImageRecord::has_name);
        self.pushes.retain(|earlier| *earlier != push);
        self.pushes.push(push);
        self.pushes.drain(..self.pushes.len().saturating_sub(MAX_PUSHES));
    }
}

impl Store {
    /// A text that changes when the name comes to stand for another image, or when one is pushed under it.
    pub fn stamp(&self, name: &str) -> Result<String, Error> {
        Ok(self.read_index()?.stamp(&Query::parse(name)?))
    }

    /// Tells the store of a manifest that the built-in registry has got. `ports` are those that its names have.
    pub fn note_push(&self, push: Push, ports: &[u16]) -> Result<(), Error> {
        let lock = self.lock()?;
        let mut index = self.read_index()?;
        index.note_push(push, ports);
        self.write_index(&index, &lock)
    }

    /// Names images whose content is in the shared store.
    pub(super) fn adopt(
        &self,
        images: Vec<ImageRecord>,
        how: &Naming,
    ) -> Result<Vec<ImageRecord>, Error> {
        let lock = self.lock()?;
        let mut index = self.read_index()?;
        let named = images.into_iter().map(|image| index.name(image, how));
        let named = named.collect::<Result<_, _>>()?;
        self.write_index(&index, &lock)?;
        self.sweep(&index, &lock)?;
        Ok(named)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn image(id: &str, names: &[&str], is_pulled: bool) -> ImageRecord {
        let full = |name: &&str| Reference::parse(name).unwrap().to_string();
        ImageRecord {
            id: id.to_owned(),
            references: names.iter().map(full).collect(),
            digests: vec![],
            size_bytes: 0,
            manifest: String::new(),
            layers: vec![],
            is_replaceable: true,
            is_pulled,
            is_imported: !is_pulled,
            is_linked: true,
        }
    }

    fn holder<'a>(index: &'a ImageIndex, name: &str) -> Option<&'a str> {
        let query = Query::parse(name).unwrap();
        index.images.iter().find(|image| query.matches(image)).map(|image| image.id.as_str())
    }

    fn push(tag: &str) -> Push {
        let digest = crate::image::digest_of(b"pushed");
        Push { repository: "app".to_owned(), tag: Some(tag.to_owned()), digest }
    }

    #[test]
    fn a_completed_name_is_told_from_an_id() {
        for (wanted, saved, expected) in [
            ("app:dev", "localhost/app:dev", true),
            ("app", "localhost/app:latest", true),
            ("team/app:dev", "quay.io/team/app:dev", true),
            ("3fa8b2", "localhost/app:latest", false),
            ("app:dev", "localhost/webapp:dev", false),
        ] {
            let name = Reference::parse(wanted).unwrap();
            assert_eq!(is_short_for(&name, saved), expected, "{wanted}");
        }
    }

    #[test]
    fn an_import_moves_the_other_spellings_of_its_tag() {
        for (earlier, is_pulled, imported, asked, expected) in [
            (&["app:dev", "localhost/app:dev"][..], false, "localhost/app:dev", "app:dev", "new"),
            (&["app:dev"], false, "localhost/app:dev", "app:dev", "new"),
            (&["localhost/app:dev"], false, "app:dev", "localhost/app:dev", "new"),
            (&["t/app:1", "quay.io/t/app:1"], false, "quay.io/t/app:1", "t/app:1", "new"),
            (&["t/app:1"], false, "quay.io/t/app:1", "t/app:1", "old"),
            (&["app:dev"], true, "localhost/app:dev", "app:dev", "old"),
            (&["127.0.0.1:5001/a:1"], true, "localhost:5001/a:1", "127.0.0.1:5001/a:1", "new"),
            (&["127.0.0.1:5002/a:1"], true, "localhost:5001/a:1", "127.0.0.1:5002/a:1", "old"),
            (&["app:1", "app:dev"], false, "app:dev", "app:1", "old"),
        ] {
            let mut index = ImageIndex::default();
            index.add(image("old", earlier, is_pulled));
            index.name(image("new", &[imported], false), &Naming::Import).unwrap();
            assert_eq!(holder(&index, asked), Some(expected), "{earlier:?} {imported}");
        }
    }

    #[test]
    fn a_push_takes_its_tag_from_older_builds_under_each_of_the_registrys_names() {
        for (name, stays) in [
            ("localhost:5001/app:1", false),
            ("registry.localhost:5001/app:1", false),
            ("host.coracle.internal:5001/app:1", false),
            ("localhost:5002/app:1", true),
            ("localhost:5001/app:2", true),
            ("registry.test:5001/app:1", true),
        ] {
            let mut index = ImageIndex::default();
            index.add(image("old", &[name], true));
            index.note_push(push("1"), &[5001]);
            assert_eq!(holder(&index, name).is_some(), stays, "{name}");
        }
    }

    #[test]
    fn a_pull_leaves_the_tag_to_a_newer_build() {
        let name = "localhost:5001/app:1";
        let begin = |index: &ImageIndex| {
            Naming::Pull(Reference::parse(name).unwrap(), index.stamp(&Query::parse(name).unwrap()))
        };
        let mut index = ImageIndex::default();
        let pull = begin(&index);
        index.add(image("imported", &[name], false));
        assert_eq!(index.name(image("old", &[name], true), &pull).unwrap().id, "imported");
        let pull = begin(&index);
        index.note_push(push("1"), &[5001]);
        assert!(matches!(index.name(image("old", &[name], true), &pull), Err(Error::Moved { .. })));
        let pull = begin(&index);
        let digests = vec![format!("localhost:5001/app@{}", push("1").digest)];
        let pushed = ImageRecord { digests, ..image("pushed", &[name], true) };
        assert_eq!(index.name(pushed.clone(), &pull).unwrap().id, "pushed");
        assert!(matches!(index.name(image("old", &[name], true), &pull), Err(Error::Moved { .. })));

        index.add(image("built", &[name], false));
        assert_eq!(index.name(pushed, &begin(&index)).unwrap().id, "built");
    }
}
