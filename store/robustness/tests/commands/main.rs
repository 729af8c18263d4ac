//! Tests of the commands, run as programs.

mod chaos;
mod check_command;
mod power;
mod simulation;
