//! Development tasks of this repository that are not part of the product.

mod layers;
mod schema;
mod sizes;

use clap::{Parser, Subcommand};

#[derive(Parser)]
#[command(about = "Chores of the Coracle repository")]
struct Arguments {
    #[command(subcommand)]
    chore: Chore,
}

#[derive(Subcommand)]
enum Chore {
    /// Check that no crate depends on one that it must not use
    Layers,
    /// Print the schema table of lib/kubernetes, generated from upstream's Go modules
    Schema(schema::Arguments),
    /// Build the release profile, and print each crate's code size
    Sizes(sizes::Arguments),
}

fn main() -> anyhow::Result<()> {
    match Arguments::parse().chore {
        Chore::Layers => layers::run(),
        Chore::Schema(arguments) => schema::run(&arguments),
        Chore::Sizes(arguments) => sizes::run(&arguments),
    }
}
