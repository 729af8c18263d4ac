//! Expressions of admission policies and webhooks. The API server compiles and evaluates them; the
//! controller manager compiles them again with the schemas of the matched kinds, for warnings.

mod compile;
mod declarations;
mod evaluation;
#[cfg(test)]
mod tests;

pub use compile::{Expression, Expressions, Fault, Mutation, Validation};
pub use evaluation::Evaluation;
