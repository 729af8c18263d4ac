//! The way in which messages write a command of kubectl.

/// `kubectl` if the user's PATH has one, and else `coracle kubectl`, which fetches it.
pub fn command() -> &'static str {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let has_one = std::env::split_paths(&path).any(|directory| directory.join("kubectl").is_file());
    if has_one { "kubectl" } else { "coracle kubectl" }
}
