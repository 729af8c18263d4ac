//! Errors of authentication and authorization, with etcd's texts.

/// An auth error. Clients match the texts exactly.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("etcdserver: root user does not exist")]
    RootUserNotExist,
    #[error("etcdserver: root user does not have root role")]
    RootRoleNotExist,
    #[error("etcdserver: user name already exists")]
    UserExists,
    /// Also the error for a request without a token.
    #[error("etcdserver: user name is empty")]
    UserEmpty,
    #[error("etcdserver: user name not found")]
    UserNotFound,
    #[error("etcdserver: role name already exists")]
    RoleExists,
    #[error("etcdserver: role name not found")]
    RoleNotFound,
    #[error("etcdserver: role name is empty")]
    RoleEmpty,
    #[error("etcdserver: authentication failed, invalid user ID or password")]
    AuthFailed,
    #[error("etcdserver: permission not given")]
    PermissionNotGiven,
    #[error("etcdserver: permission denied")]
    PermissionDenied,
    #[error("etcdserver: role is not granted to the user")]
    RoleNotGranted,
    #[error("etcdserver: permission is not granted to the role")]
    PermissionNotGranted,
    #[error("etcdserver: authentication is not enabled")]
    NotEnabled,
    #[error("etcdserver: invalid auth token")]
    InvalidToken,
    #[error("etcdserver: invalid auth management")]
    InvalidManagement,
    /// Users or roles changed since the token was made, or since the request was permitted.
    #[error("etcdserver: revision of auth store is old")]
    OldRevision,
    /// A password for a user without one. As in etcd, it has no status code of its own.
    #[error("auth: authentication failed, password was given for no password user")]
    NoPasswordUser,
    #[error("bcrypt: password length exceeds 72 bytes")]
    PasswordTooLong,
    /// The member has only a public key, so it cannot create tokens.
    #[error("auth: token signing attempted with verify-only key")]
    VerifyOnly,
}

impl Refusal {
    /// Every error with a status code of its own in etcd.
    pub const WITH_STATUS: [Refusal; 17] = [
        Refusal::RootUserNotExist,
        Refusal::RootRoleNotExist,
        Refusal::UserExists,
        Refusal::UserEmpty,
        Refusal::UserNotFound,
        Refusal::RoleExists,
        Refusal::RoleNotFound,
        Refusal::RoleEmpty,
        Refusal::AuthFailed,
        Refusal::PermissionNotGiven,
        Refusal::PermissionDenied,
        Refusal::RoleNotGranted,
        Refusal::PermissionNotGranted,
        Refusal::NotEnabled,
        Refusal::InvalidToken,
        Refusal::InvalidManagement,
        Refusal::OldRevision,
    ];

    /// The refusal that a server has sent, as the message of a status or as the reason for cancelling a watch.
    /// etcd's protocol tells refusals apart by nothing but their texts.
    pub fn from_message(message: &str) -> Option<Self> {
        // A reason is a status as Go prints it: `rpc error: code = … desc = …`.
        let text = message.split_once(" desc = ").map_or(message, |(_, text)| text);
        Self::WITH_STATUS.into_iter().find(|refusal| refusal.to_string() == text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_text_is_a_refusal() {
        for refusal in Refusal::WITH_STATUS {
            assert_eq!(Refusal::from_message(&refusal.to_string()), Some(refusal));
            let reason = format!("rpc error: code = Unauthenticated desc = {refusal}");
            assert_eq!(Refusal::from_message(&reason), Some(refusal));
        }
        assert_eq!(Refusal::from_message("cannot connect: permission denied"), None);
    }
}
