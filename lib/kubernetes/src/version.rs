//! The version of Kubernetes, in each form that components report.

/// The minor version, from which all other forms derive. A macro, so that `concat!` accepts it.
#[macro_export]
macro_rules! minor {
    () => {
        37
    };
}

pub const MAJOR: &str = "1";
pub const MINOR: &str = concat!(minor!());
pub const VERSION: &str = concat!("v1.", minor!(), ".0");
pub const GIT_VERSION: &str = concat!("v1.", minor!(), ".0+coracle");
