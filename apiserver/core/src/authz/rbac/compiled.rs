//! The rules of a role as one run of bytes. Among thousands of roles a check costs what it misses in the
//! processor's caches, and lists of strings would be a miss for every list and string.

use smallvec::SmallVec;

use crate::permission::rule::{Rule, allows};
use crate::request::{Attributes, Path};

/// A length of one byte that says that four more have the length.
const LONG: u8 = u8::MAX;

/// A role of one or two rules needs no allocation.
type Buffer = SmallVec<u8, 64>;

pub struct CompiledRole {
    resources: ResourceBits,
    /// Five lists for each rule. Lists and their items are pieces: a length, and that many bytes.
    lists: Buffer,
}

/// A Bloom filter of resources. Every user has half a dozen roles that are about other things than the request.
#[derive(Clone, Copy)]
pub struct ResourceBits(u64);

impl ResourceBits {
    /// None for a path that is no resource, so that every role is read.
    pub fn of_request(attributes: &Attributes<'_>) -> Self {
        match attributes.path {
            Path::Resource(path) => Self(bit(&path.plural)),
            Path::Other => Self(0),
        }
    }

    fn of_rules(rules: &[Rule]) -> Self {
        let patterns = rules.iter().flat_map(|rule| &rule.resources);
        Self(
            patterns
                .fold(0, |bits, item| bits | if item.starts_with('*') { !0 } else { bit(item) }),
        )
    }
}

/// Subresources have the bit of their resource.
fn bit(resource: &str) -> u64 {
    let name = resource.bytes().take_while(|byte| *byte != b'/');
    1 << (name.fold(0_u8, |hash, byte| hash.wrapping_mul(31).wrapping_add(byte)) % 64)
}

impl CompiledRole {
    pub fn new(rules: &[Rule]) -> Self {
        let mut lists = Buffer::new();
        for list in rules.iter().flat_map(Rule::lists) {
            let mut items = Buffer::new();
            list.iter().for_each(|item| push_piece(&mut items, item.as_bytes()));
            push_piece(&mut lists, &items);
        }
        lists.shrink_to_fit();
        Self { resources: ResourceBits::of_rules(rules), lists }
    }

    /// `asked` are the bits of the request.
    #[inline]
    pub fn allows(&self, attributes: &Attributes<'_>, asked: ResourceBits) -> bool {
        self.resources.0 & asked.0 == asked.0 && self.lists().any(|lists| allows(lists, attributes))
    }

    pub fn rules(&self) -> impl Iterator<Item = Rule> {
        self.lists().map(|lists| {
            let [verbs, groups, resources, names, paths] =
                lists.map(|list| list.map(|item| String::from_utf8_lossy(item).into()).collect());
            Rule { verbs, groups, resources, names, paths }
        })
    }

    /// The lists of each rule.
    fn lists(&self) -> impl Iterator<Item = [Pieces<'_>; 5]> {
        let mut lists = Pieces(&self.lists);
        let mut next = move || lists.next().map(Pieces);
        std::iter::from_fn(move || Some([next()?, next()?, next()?, next()?, next()?]))
    }
}

fn push_piece(out: &mut Buffer, piece: &[u8]) {
    match u8::try_from(piece.len()) {
        Ok(length) if length < LONG => out.push(length),
        _ => out.extend([LONG].into_iter().chain((piece.len() as u32).to_le_bytes())),
    }
    out.extend(piece);
}

struct Pieces<'a>(&'a [u8]);

impl<'a> Iterator for Pieces<'a> {
    type Item = &'a [u8];

    fn next(&mut self) -> Option<&'a [u8]> {
        let (length, rest) = match self.0.split_first()? {
            (&LONG, rest) => {
                let (length, rest) = rest.split_first_chunk()?;
                (u32::from_le_bytes(*length) as usize, rest)
            }
            (length, rest) => (usize::from(*length), rest),
        };
        let piece;
        (piece, self.0) = rest.split_at(length);
        Some(piece)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_come_back_as_they_were() {
        let names = [0, 254, 255, 256, 70_000].map(|length| "n".repeat(length)).into();
        let odd = Rule { names, paths: vec!["ä,\0".to_owned()], ..Rule::default() };
        for rules in [vec![], Rule::everything(), vec![Rule::default(), odd, Rule::default()]] {
            assert_eq!(Vec::from_iter(CompiledRole::new(&rules).rules()), rules);
        }
    }
}
