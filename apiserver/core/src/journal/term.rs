//! Search terms: hashes of what a record is about. They only narrow a search, since two can be equal.

use flate2::Crc;

use super::record::Record;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Term(pub(super) [u8; 4]);

impl Term {
    /// The letters and the hash are part of the format.
    fn of(letter: u8, parts: &[&[u8]]) -> Self {
        let mut crc = Crc::new();
        for part in parts {
            crc.update(&[letter]);
            crc.update(part);
        }
        Self(crc.sum().to_be_bytes())
    }

    /// Objects of any kind with this name.
    pub fn object(namespace: &str, name: &str) -> Self {
        Self::of(b'o', &[namespace.as_bytes(), name.as_bytes()])
    }

    /// A namespace and its objects.
    pub fn namespace(name: &str) -> Self {
        Self::of(b'n', &[name.as_bytes()])
    }

    /// A user, also as an impersonator.
    pub fn user(name: &str) -> Self {
        Self::of(b'u', &[name.as_bytes()])
    }

    /// The creations and deletions of an object.
    pub fn life(uid: &str) -> Self {
        Self::of(b'l', &[uid.as_bytes()])
    }

    pub fn cause(uid: &str) -> Self {
        Self::of(b'c', &[uid.as_bytes()])
    }

    pub fn batch(batch: u64) -> Self {
        Self::of(b'b', &[&batch.to_be_bytes()])
    }

    pub fn release(release: &str) -> Self {
        Self::of(b'r', &[release.as_bytes()])
    }

    /// All records of which [`Record::is_by_client`] holds.
    pub fn by_client() -> Self {
        Self::of(b'p', &[&[]])
    }
}

impl Record {
    pub(super) fn terms(&self) -> impl Iterator<Item = Term> {
        let named = |text: &str, term: fn(&str) -> Term| (!text.is_empty()).then(|| term(text));
        let is_of_life = self.action() == super::Action::Created || self.begins_deletion();
        let single = [
            Some(Term::object(&self.namespace, &self.name)),
            named(self.scope(), Term::namespace),
            named(&self.user, Term::user),
            named(&self.impersonator, Term::user),
            named(&self.release, Term::release),
            is_of_life.then(|| Term::life(&self.uid)),
            (self.batch != 0).then(|| Term::batch(self.batch)),
            self.is_by_client().then(Term::by_client),
        ];
        single.into_iter().flatten().chain(self.causes.iter().map(|uid| Term::cause(uid)))
    }
}

/// True if sorted terms, as a pack has them, include one of the sorted `wanted`.
pub(super) fn has_any(stored: &[u8], wanted: &[Term]) -> bool {
    let (stored, _) = stored.as_chunks::<4>();
    if wanted.len() < stored.len() {
        wanted.iter().any(|term| stored.binary_search(&term.0).is_ok())
    } else {
        stored.iter().any(|term| wanted.binary_search(&Term(*term)).is_ok())
    }
}
