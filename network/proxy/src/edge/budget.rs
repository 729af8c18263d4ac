//! The memory that the regular expressions of all Ingresses and routes may take, and its division among namespaces.
//!
//! Each namespace has a reserve that nothing outside it can touch. The rest is shared: the namespace that has
//! used least is served next, so those that run short are the largest. Age counts only within a namespace,
//! because an old object can be edited to take everything.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, HashMap, VecDeque};
use std::sync::Arc;

use super::expression::{Expression, Refusal};

/// In bytes of compiled expressions. A usual one takes 2 KiB.
#[derive(Clone, Copy)]
struct Limits {
    object: usize,
    namespace: usize,
    /// The part of a namespace's use that does not count as shared.
    reserve: usize,
    shared: usize,
}

const LIMITS: Limits =
    Limits { object: 2 << 20, namespace: 8 << 20, reserve: 256 << 10, shared: 32 << 20 };

pub type Outcome = Result<Arc<Expression>, Refusal>;

/// The sources of the expressions of one Ingress or route.
pub struct Texts<'a> {
    pub namespace: &'a str,
    pub all: Vec<String>,
}

/// The expressions of one Ingress or route, by their text.
#[derive(Default)]
pub struct Expressions(HashMap<String, Outcome>);

impl Expressions {
    pub fn get(&self, text: &str) -> Outcome {
        self.0.get(text).cloned().unwrap_or(Err(Refusal::Invalid))
    }

    /// Those of an Ingress that is alone in its cluster.
    #[cfg(test)]
    pub fn of(ingress: &crate::ingress::Ingress) -> Self {
        Compiler::default().compile(vec![crate::ingress::build::texts(ingress)]).remove(0)
    }
}

/// Keeps the expressions of the latest pass with their costs, so that each is compiled once.
#[derive(Default)]
pub struct Compiler {
    known: HashMap<String, (Outcome, usize)>,
    #[cfg(test)]
    compilations: usize,
}

/// Bytes that have been used, as they stand for one object.
#[derive(Clone, Copy)]
struct Used {
    object: usize,
    namespace: usize,
    shared: usize,
}

impl Limits {
    fn check(self, used: Used) -> Result<(), Refusal> {
        if used.object > self.object {
            Err(Refusal::ObjectFull)
        } else if used.namespace > self.namespace {
            Err(Refusal::NamespaceFull)
        } else if used.namespace > self.reserve && used.shared > self.shared {
            Err(Refusal::ClusterFull)
        } else {
            Ok(())
        }
    }

    fn charge(self, used: Used, cost: usize) -> Used {
        let namespace = used.namespace + cost;
        let shared = used.shared + cost.min(namespace.saturating_sub(self.reserve));
        Used { object: used.object + cost, namespace, shared }
    }
}

impl Compiler {
    /// The expressions of each object. Within a namespace the earlier ones are preferred.
    pub fn compile(&mut self, objects: Vec<Texts<'_>>) -> Vec<Expressions> {
        self.compile_within(LIMITS, objects)
    }

    fn compile_within(&mut self, limits: Limits, objects: Vec<Texts<'_>>) -> Vec<Expressions> {
        let mut earlier = std::mem::take(&mut self.known);
        let mut all: Vec<_> = objects.iter().map(|_| (Expressions::default(), 0)).collect();
        let mut queues = by_namespace(objects);
        let mut turns: BinaryHeap<_> = (0..queues.len()).map(|at| Reverse((0, at))).collect();
        let mut shared = 0;
        while let Some(Reverse((namespace, queue))) = turns.pop() {
            let Some((owner, text)) = queues[queue].pop_front() else { continue };
            let (expressions, object) = &mut all[owner];
            let mut used = Used { object: *object, namespace, shared };
            // The expression that crosses a limit is paid for, so none after it is compiled.
            expressions.0.entry(text).or_insert_with_key(|text| {
                limits.check(used)?;
                let (outcome, cost) = self.recall_or_compile(text, &mut earlier);
                used = limits.charge(used, cost);
                outcome.and_then(|expression| limits.check(used).map(|()| expression))
            });
            (*object, shared) = (used.object, used.shared);
            turns.push(Reverse((used.namespace, queue)));
        }
        all.into_iter().map(|(expressions, _)| expressions).collect()
    }

    fn recall_or_compile(
        &mut self,
        text: &str,
        earlier: &mut HashMap<String, (Outcome, usize)>,
    ) -> (Outcome, usize) {
        let known = self.known.get(text).cloned().or_else(|| earlier.remove(text));
        #[cfg(test)]
        {
            self.compilations += usize::from(known.is_none());
        }
        let entry = known.unwrap_or_else(|| {
            let (outcome, cost) = Expression::compile(text);
            (outcome.map(Arc::new), cost)
        });
        self.known.insert(text.to_owned(), entry.clone());
        entry
    }
}

/// For each namespace, its expressions with the index of their object.
fn by_namespace(objects: Vec<Texts<'_>>) -> Vec<VecDeque<(usize, String)>> {
    let mut queues = BTreeMap::<_, VecDeque<_>>::new();
    for (index, Texts { namespace, all }) in objects.into_iter().enumerate() {
        queues.entry(namespace).or_default().extend(all.into_iter().map(|text| (index, text)));
    }
    queues.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ingress::Ingress;
    use crate::ingress::build::texts;
    use crate::ingress::routes_test::{ingress, paths};

    /// An Ingress with expressions of equal cost.
    fn with(namespace: &str, count: usize) -> Arc<Ingress> {
        let all = (0..count).map(|number| format!("/{number:04}/(.*)"));
        ingress(namespace, "use-regex=true", paths(all))
    }

    fn served(expressions: &Expressions) -> usize {
        expressions.0.values().flatten().count()
    }

    fn of(all: &[Arc<Ingress>]) -> Vec<Texts<'_>> {
        all.iter().map(|ingress| texts(ingress)).collect()
    }

    #[test]
    fn those_that_run_short_are_the_largest_namespaces_whatever_their_age() {
        let unit = Expression::compile(&texts(&with("n", 1)).all[0]).1;
        let limits = Limits {
            object: 10 * unit,
            namespace: 15 * unit,
            reserve: 2 * unit,
            shared: 19 * unit,
        };
        let crowd: Vec<_> = (0..30).map(|number| (format!("c{number}"), 9)).collect();
        let crowd = crowd.iter().map(|(name, count)| (name.as_str(), *count));
        // The sizes of the Ingresses from the oldest on, and how much of the last ones is served.
        for (sizes, expected) in [
            (vec![("a", 50), ("a", 3)], vec![10, 3]),
            (vec![("a", 10), ("a", 10), ("a", 1), ("b", 5)], vec![10, 5, 0, 5]),
            (vec![("a", 10), ("b", 10), ("c", 10), ("z", 5)], vec![8, 7, 7, 5]),
            (crowd.chain([("z", 2)]).collect(), vec![2]),
        ] {
            let all: Vec<_> = sizes.iter().map(|(name, count)| with(name, *count)).collect();
            let found: Vec<_> =
                Compiler::default().compile_within(limits, of(&all)).iter().map(served).collect();
            assert!(found.ends_with(&expected), "{sizes:?}: {found:?}");
        }
    }

    #[test]
    fn expressions_that_fail_are_paid_for() {
        let all = (0..1500).map(|number| format!("/{number}/([a-z]{{200}}){{200}}"));
        let mut compiler = Compiler::default();
        let found =
            compiler.compile(of(&[ingress("n", "use-regex=true", paths(all)), with("n", 1)]));
        assert_eq!((served(&found[0]), served(&found[1])), (0, 1));
        assert_eq!(compiler.compilations, 9 + 1);
    }

    #[test]
    fn only_new_expressions_are_compiled_and_unused_ones_are_forgotten() {
        let mut compiler = Compiler::default();
        for (count, compilations) in [(100, 100), (100, 100), (101, 101), (1, 101)] {
            compiler.compile(of(&[with("n", count)]));
            assert_eq!((compiler.compilations, compiler.known.len()), (compilations, count));
        }
    }
}
