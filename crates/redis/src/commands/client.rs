//! The commands with which a client sets up its connection.

use ticketrail_proto::error::Reason;

use super::arguments::Arguments;
use super::plan::{Parsed, Plan};
use super::server::REDIS_VERSION;
use crate::error::{Error, quoted};
use crate::limits::{DATABASES, LABEL_BYTES_MAX};
use crate::reply::Reply;
use crate::session::{Login, Session};
use crate::wire::Version;

/// The user of a password without a name, as in Redis.
const DEFAULT_USER: &[u8] = b"default";

/// What a command changes about its connection, if its login succeeds.
#[derive(Default)]
pub(crate) struct Change {
    pub(crate) login: Option<Login>,
    /// Only `HELLO` sets it.
    pub(crate) version: Option<Version>,
    pub(crate) database: Option<u8>,
    name: Option<String>,
    library: Option<String>,
    library_version: Option<String>,
}

impl Change {
    /// Whether it does no more than name the client.
    pub(crate) fn only_names(&self) -> bool {
        self.login.is_none() && self.version.is_none() && self.database.is_none()
    }

    /// Applies the names, and tells whether there were any.
    pub(crate) fn rename(&mut self, session: &mut Session) -> bool {
        let mut is_renamed = false;
        for (new, known) in [
            (&mut self.name, &mut session.name),
            (&mut self.library, &mut session.library),
            (&mut self.library_version, &mut session.library_version),
        ] {
            if let Some(new) = new.take() {
                (*known, is_renamed) = (new, true);
            }
        }
        is_renamed
    }

    fn plan(self) -> Parsed {
        Ok(Plan::Change(Box::new(self)))
    }
}

pub(super) fn hello(arguments: &mut Arguments<'_>) -> Parsed {
    let sentence = "Protocol version is not an integer or out of range";
    let version = match arguments.has_more() {
        true => arguments.at_least(i64::MIN, sentence)?,
        false => arguments.session.version as i64,
    };
    let mut change = Change {
        version: Some(match version {
            2 => Version::Resp2,
            3 => Version::Resp3,
            _ => {
                let text = "NOPROTO unsupported protocol version";
                return Err(Error::fixed(text, Reason::InvalidField));
            }
        }),
        ..Change::default()
    };
    while arguments.has_more() {
        if arguments.option("auth", 2) {
            change.login = Some(login(arguments.word()?, arguments.word()?)?);
        } else if arguments.option("setname", 1) {
            change.name = Some(label(arguments, "Client names")?);
        } else {
            return Err(Error::invalid(format_args!(
                "Syntax error in HELLO option '{}'",
                quoted(arguments.word()?)
            )));
        }
    }
    change.plan()
}

pub(crate) fn hello_reply(session: &Session) -> Reply {
    Reply::Map(vec![
        ("server", Reply::text("redis")),
        ("version", Reply::text(REDIS_VERSION)),
        ("proto", Reply::Integer(session.version as i64)),
        ("id", Reply::count(session.id)),
        ("mode", Reply::text("standalone")),
        ("role", Reply::text("master")),
        ("modules", Reply::array([])),
    ])
}

pub(super) fn log_in(arguments: &mut Arguments<'_>) -> Parsed {
    let login = Some(match arguments.rest {
        [password] => login(DEFAULT_USER, password)?,
        [user, password] => login(user, password)?,
        _ => return Err(Error::SYNTAX),
    });
    let change = Change::default();
    Change { login, ..change }.plan()
}

pub(super) fn select(arguments: &mut Arguments<'_>) -> Parsed {
    let database = u8::try_from(arguments.integer()?).ok();
    let database @ Some(..DATABASES) = database else {
        return Err(Error::invalid("DB index is out of range"));
    };
    let change = Change::default();
    Change { database, ..change }.plan()
}

pub(super) fn set_name(arguments: &mut Arguments<'_>) -> Parsed {
    let (name, change) = (Some(label(arguments, "Client names")?), Change::default());
    Change { name, ..change }.plan()
}

pub(super) fn set_library(arguments: &mut Arguments<'_>) -> Parsed {
    let mut change = Change::default();
    if arguments.flag("lib-name") {
        change.library = Some(label(arguments, "lib-name")?);
    } else if arguments.flag("lib-ver") {
        change.library_version = Some(label(arguments, "lib-ver")?);
    } else {
        let word = quoted(arguments.word()?);
        return Err(Error::invalid(format_args!("Unrecognized option '{word}'")));
    }
    change.plan()
}

pub(super) fn name(arguments: &mut Arguments<'_>) -> Parsed {
    let name = arguments.session.name.clone();
    Plan::local(move || match name.is_empty() {
        true => Reply::Null,
        false => Reply::text(name.clone()),
    })
}

pub(super) fn id(arguments: &mut Arguments<'_>) -> Parsed {
    let id = arguments.session.id;
    Plan::local(move || Reply::count(id))
}

pub(super) fn describe(arguments: &mut Arguments<'_>) -> Parsed {
    let session = arguments.session;
    let line = format!(
        "id={} addr={} name={} db={} resp={} lib-name={} lib-ver={}\n",
        session.id,
        session.address.map(|it| it.to_string()).unwrap_or_default(),
        session.name,
        session.database,
        session.version as u8,
        session.library,
        session.library_version,
    );
    Plan::local(move || Reply::Verbatim(line.clone()))
}

fn login(user: &[u8], password: &[u8]) -> Result<Login, Error> {
    match [user, password].map(|word| str::from_utf8(word).map(str::to_owned)) {
        [Ok(user), Ok(password)] => Ok(Login { user, password }),
        _ => Err(Error::fixed(
            "WRONGPASS a user's name and password must be UTF-8",
            Reason::NotLoggedIn,
        )),
    }
}

/// A name of the client or its library.
fn label(arguments: &mut Arguments<'_>, what: &str) -> Result<String, Error> {
    let word = arguments.word()?;
    let cannot = match () {
        () if !word.iter().all(u8::is_ascii_graphic) => {
            "contain spaces, newlines or special characters".to_owned()
        }
        () if word.len() > LABEL_BYTES_MAX => format!("be longer than {LABEL_BYTES_MAX} bytes"),
        () => return Ok(String::from_utf8_lossy(word).into_owned()),
    };
    Err(Error::invalid(format_args!("{what} cannot {cannot}.")))
}
