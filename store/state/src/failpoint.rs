//! Failpoints: deliberate bugs that the simulation can enable. Without the feature `simulation`
//! there are none.

/// True if the bug `store::simulation::Bug::$bug` is enabled; the constant `false` in the product.
macro_rules! failpoint {
    ($bug:ident) => {{
        #[cfg(feature = "simulation")]
        let planted = crate::simulation::bugs::is_enabled(crate::simulation::Bug::$bug);
        #[cfg(not(feature = "simulation"))]
        let planted = false;
        planted
    }};
}
