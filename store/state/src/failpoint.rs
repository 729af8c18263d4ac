//! Failpoints: deliberate bugs that the simulation can enable. Without the feature `simulation`
//! there are none.

/// True if the bug `Bug::$bug` is enabled; the constant `false` unless the calling crate has the feature `simulation`.
#[macro_export]
macro_rules! failpoint {
    ($bug:ident) => {{
        #[cfg(feature = "simulation")]
        let planted = $crate::bugs::is_enabled($crate::bugs::Bug::$bug);
        #[cfg(not(feature = "simulation"))]
        let planted = false;
        planted
    }};
}
