//! Default strategy, for kinds whose rows say everything.

use super::Strategy;

pub struct Plain;

impl Strategy for Plain {}
