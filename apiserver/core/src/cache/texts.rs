//! The short texts of an object's index in two allocations.
//!
//! A pod has some fifteen. With an allocation for each, pointers and rounding took more than the texts.

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Texts {
    joined: Box<str>,
    /// The position after each text. The store's limit of a value is far below 4 GiB.
    ends: Box<[u32]>,
}

impl Texts {
    pub fn new(texts: &[&str]) -> Self {
        let mut end = 0;
        let ends = texts.iter().map(|text| {
            end += text.len() as u32;
            end
        });
        Self { joined: texts.concat().into(), ends: ends.collect() }
    }

    pub fn get(&self, at: usize) -> Option<&str> {
        let end = *self.ends.get(at)?;
        let start = at.checked_sub(1).map_or(0, |before| self.ends[before]);
        self.joined.get(start as usize..end as usize)
    }

    pub fn heap_bytes(&self) -> usize {
        self.joined.len() + size_of_val(&*self.ends)
    }
}
