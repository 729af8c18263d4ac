//! The setting for anonymous requests, which shares its file with the providers.

/// The paths on which a request without credentials is `system:anonymous`; on others it gets 401.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Anonymous {
    #[default]
    Everywhere,
    Only(Vec<String>),
}

impl Anonymous {
    pub fn includes(&self, path: &str) -> bool {
        match self {
            Self::Everywhere => true,
            Self::Only(paths) => paths.iter().any(|listed| listed == path),
        }
    }
}
