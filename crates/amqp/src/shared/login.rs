//! The credentials of a connection, from the SASL response in `connection.start-ok`.

use bytes::Bytes;
use ticketrail_broker::Credentials;

use crate::exception::{Code, Exception};
use crate::wire::{Value, read_bare_table};

/// The mechanisms that a node offers.
pub(crate) const MECHANISMS: &str = "PLAIN AMQPLAIN EXTERNAL";

/// Does not implement `Debug`, since it holds a secret.
pub(crate) enum Login {
    /// A token may take the place of the password.
    Password { user: String, password: String },
    /// The client's certificate, if it has one.
    External,
}

impl Login {
    pub(crate) fn read(mechanism: &str, response: &Bytes) -> Result<Self, Exception> {
        let login = match mechanism {
            "PLAIN" => Self::plain(response),
            "AMQPLAIN" => Self::amq_plain(response),
            "EXTERNAL" => Some(Self::External),
            _ => {
                let text = format!(
                    "unknown authentication mechanism `{mechanism}`; use one of {MECHANISMS}"
                );
                return Err(Exception::new(Code::CommandInvalid, text));
            }
        };
        login.ok_or_else(|| {
            let text =
                format!("the {mechanism} response must have a user name and a password in UTF-8");
            Exception::new(Code::AccessRefused, text)
        })
    }

    /// The name that came with the password.
    pub(crate) fn user(&self) -> Option<&str> {
        match self {
            Self::Password { user, .. } => Some(user),
            Self::External => None,
        }
    }

    pub(crate) fn credentials(&self) -> Credentials<'_> {
        match self {
            Self::Password { user, password } => Credentials::Password { user, password },
            Self::External => Credentials::None,
        }
    }

    /// RFC 4616. RabbitMQ ignores the first part, the identity to act as.
    fn plain(response: &[u8]) -> Option<Self> {
        let (_, rest) = str::from_utf8(response).ok()?.split_once('\0')?;
        let (user, password) = rest.split_once('\0')?;
        Some(Self::Password {
            user: user.to_owned(),
            password: password.to_owned(),
        })
    }

    fn amq_plain(response: &[u8]) -> Option<Self> {
        let table = read_bare_table(response).ok()?;
        let text = |name: &str| match table.iter().find(|(key, _)| key.bytes() == name)?.1 {
            Value::String(bytes) | Value::Bytes(bytes) => String::from_utf8(bytes.to_vec()).ok(),
            _ => None,
        };
        Some(Self::Password {
            user: text("LOGIN")?,
            password: text("PASSWORD")?,
        })
    }
}
