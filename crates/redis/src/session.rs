//! The settings of the port, and what a client has chosen for its connection.

use std::net::SocketAddr;
use std::sync::Arc;

use ticketrail_broker::{Caller, Credentials};

use crate::wire::Version;

/// The settings of the port for Redis's clients.
#[derive(Clone, Debug)]
pub struct RedisSettings {
    /// The namespace of database 0, for users without a home. Database N is the namespace `dbN`.
    pub namespace: String,
    /// Whether `FLUSHDB` and `FLUSHALL` may delete the lists and streams that Redis's clients have created.
    pub allow_flush: bool,
}

impl RedisSettings {
    pub(crate) fn database(&self, number: u8) -> Database {
        match number {
            0 => Database::First(self.namespace.clone()),
            _ => Database::Numbered(format!("db{number}")),
        }
    }
}

/// A database, with the name of its namespace.
pub(crate) enum Database {
    /// A user's home takes its place.
    First(String),
    Numbered(String),
}

impl Database {
    pub(crate) fn namespace<'a>(&'a self, caller: &'a Caller) -> &'a str {
        match self {
            Self::First(of_port) => caller.namespace_or(of_port),
            Self::Numbered(name) => name,
        }
    }

    pub(crate) fn is_created_by_push(&self) -> bool {
        matches!(self, Self::Numbered(_))
    }
}

/// What commands may know of their connection.
pub(crate) struct Session {
    pub(crate) settings: Arc<RedisSettings>,
    pub(crate) id: u64,
    pub(crate) address: Option<SocketAddr>,
    pub(crate) version: Version,
    pub(crate) database: u8,
    pub(crate) name: String,
    pub(crate) library: String,
    pub(crate) library_version: String,
}

impl Session {
    pub(crate) fn new(settings: Arc<RedisSettings>, id: u64, address: Option<SocketAddr>) -> Self {
        Self {
            settings,
            id,
            address,
            version: Version::default(),
            database: 0,
            name: String::new(),
            library: String::new(),
            library_version: String::new(),
        }
    }

    /// The client's program, in the form of a user agent.
    pub(crate) fn program(&self) -> String {
        let program = format!("{} {}/{}", self.name, self.library, self.library_version);
        program.trim_matches([' ', '/']).to_owned()
    }
}

/// What a client has sent with `AUTH`. Does not implement `Debug`, since it holds a secret.
pub(crate) struct Login {
    pub(crate) user: String,
    /// A token may take the place of the password.
    pub(crate) password: String,
}

impl Login {
    pub(crate) fn credentials(&self) -> Credentials<'_> {
        let Self { user, password } = self;
        Credentials::Password { user, password }
    }
}
