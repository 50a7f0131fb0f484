//! The names of the rights, for every crate that shows or reads one; and `Debug` for the messages that carry a secret.

use std::fmt;

use crate::v1::new_secret::Kind;
use crate::v1::{
    AddSecretResponse, CreateUserResponse, NewSecret, PasswordHash, PasswordHashAlgorithm, Right,
};

/// The name of the user who makes the calls that have no login.
pub const ANONYMOUS: &str = "anonymous";

impl Right {
    /// All rights that the proto file has, except `Unspecified`.
    pub fn all() -> impl Iterator<Item = Self> {
        (1..=u8::MAX).filter_map(|number| Self::try_from(i32::from(number)).ok())
    }

    /// The name on the command line, in a file of users and in JSON: `publish`.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Unspecified => "unknown",
            Self::Watch => "watch",
            Self::Publish => "publish",
            Self::Consume => "consume",
            Self::Peek => "peek",
            Self::Configure => "configure",
            Self::Operate => "operate",
            Self::Admin => "admin",
            Self::Redrive => "redrive",
            Self::Pause => "pause",
            Self::Backup => "backup",
            Self::Audit => "audit",
            Self::Impersonate => "impersonate",
        }
    }

    /// The right that has this [`word`](Self::word).
    #[must_use]
    pub fn from_word(word: &str) -> Option<Self> {
        Self::all().find(|right| right.word() == word)
    }

    /// Whether this right applies to the whole cluster, and therefore takes no name pattern.
    #[must_use]
    pub const fn is_cluster_wide(self) -> bool {
        matches!(
            self,
            Self::Admin | Self::Backup | Self::Audit | Self::Impersonate
        )
    }

    /// Whether this right can be restricted to particular consumer groups.
    #[must_use]
    pub const fn takes_groups(self) -> bool {
        matches!(
            self,
            Self::Consume | Self::Operate | Self::Redrive | Self::Pause
        )
    }

    /// Whether a user with this right also has the other one, on the same names.
    #[must_use]
    pub fn includes(self, other: Self) -> bool {
        match (self, other) {
            (Self::Admin, _) | (Self::Operate, Self::Redrive | Self::Pause) => true,
            (_, Self::Watch) => !self.is_cluster_wide(),
            _ => self == other,
        }
    }
}

impl PasswordHashAlgorithm {
    /// The name in JSON and in the audit log, such as `rabbitmq_sha256`; `None` for `Unspecified`.
    #[must_use]
    pub const fn word(self) -> Option<&'static str> {
        match self {
            Self::Unspecified => None,
            Self::RabbitmqSha256 => Some("rabbitmq_sha256"),
            Self::RabbitmqSha512 => Some("rabbitmq_sha512"),
            Self::RabbitmqMd5 => Some("rabbitmq_md5"),
        }
    }
}

impl fmt::Debug for PasswordHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PasswordHash")
            .field("algorithm", &self.algorithm())
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for NewSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = self.kind.as_ref().map(|kind| match kind {
            Kind::Token(_) => "token",
            Kind::Password(_) | Kind::ScramPassword(_) => "password",
            Kind::PasswordHash(_) => "password hash",
            Kind::CertificateName(_) => "certificate",
            Kind::AccessKey(_) => "access key",
        });
        f.debug_struct("NewSecret")
            .field("kind", &kind)
            .field("valid_for", &self.valid_for)
            .finish()
    }
}

impl fmt::Debug for CreateUserResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CreateUserResponse")
            .field("user", &self.user)
            .field("position", &self.position)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for AddSecretResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AddSecretResponse")
            .field("user", &self.user)
            .field("secret_id", &self.secret_id)
            .field("position", &self.position)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_shows_no_secret() {
        let secret = NewSecret {
            kind: Some(Kind::Password("hunter22".to_owned())),
            valid_for: None,
        };
        let created = CreateUserResponse {
            token: "hunter22".to_owned(),
            secret_access_key: "hunter22".to_owned(),
            ..Default::default()
        };
        let added = AddSecretResponse {
            token: "hunter22".to_owned(),
            secret_access_key: "hunter22".to_owned(),
            ..Default::default()
        };
        let hash = PasswordHash {
            hash: "hunter22".into(),
            ..Default::default()
        };
        let shown = format!("{secret:?} {created:?} {added:?} {hash:?}");
        assert!(!shown.contains("hunter22"), "{shown}");
    }
}
