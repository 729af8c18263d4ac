//! The rules of a role in two allocations. Among thousands of roles a check costs what it misses in the
//! processor's caches, and lists of strings would be a miss for every list and string.

use super::Rule;
use super::rule::allows;
use crate::authz::Attributes;

pub struct CompiledRole {
    /// All items of all lists.
    text: Box<str>,
    /// For each list: its length, the offset of its first item in `text`, and the end of each item.
    layout: Box<[u32]>,
}

impl CompiledRole {
    pub fn new(rules: &[Rule]) -> Self {
        let (mut text, mut layout) = (String::new(), Vec::new());
        for list in rules.iter().flat_map(Rule::lists) {
            layout.extend([list.len() as u32, text.len() as u32]);
            for item in list {
                text.push_str(item);
                layout.push(text.len() as u32);
            }
        }
        Self { text: text.into(), layout: layout.into() }
    }

    pub fn allows(&self, attributes: &Attributes<'_>) -> bool {
        self.lists().any(|lists| allows(lists, attributes))
    }

    pub fn rules(&self) -> impl Iterator<Item = Rule> {
        self.lists().map(|lists| {
            let [verbs, groups, resources, names, paths] =
                lists.map(|list| list.map(str::to_owned).collect());
            Rule { verbs, groups, resources, names, paths }
        })
    }

    /// The lists of each rule.
    fn lists(&self) -> impl Iterator<Item = [impl ExactSizeIterator<Item = &str>; 5]> {
        let mut layout = &*self.layout;
        std::iter::from_fn(move || {
            (!layout.is_empty()).then(|| {
                std::array::from_fn(|_| {
                    let offsets;
                    (offsets, layout) = layout[1..].split_at(layout[0] as usize + 1);
                    offsets.windows(2).map(|item| &self.text[item[0] as usize..item[1] as usize])
                })
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_come_back_as_they_were() {
        let odd = Rule { names: vec![String::new(), "ä,\0".to_owned()], ..Rule::default() };
        for rules in [vec![], Rule::everything(), vec![Rule::default(), odd, Rule::default()]] {
            assert_eq!(Vec::from_iter(CompiledRole::new(&rules).rules()), rules);
        }
    }
}
