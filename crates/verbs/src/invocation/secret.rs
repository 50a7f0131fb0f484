//! Reads and writes passwords and tokens. They are never passed as an option's value, and never echoed when typed.

use std::fs;
use std::io::{self, BufRead, IsTerminal, Read, Write};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};
use ticketrail_client::Client;
use ticketrail_client::proto::NewSecret;
use ticketrail_client::proto::new_secret::Kind;
use ticketrail_tls::text::{self, Encoding};

use crate::contexts::Token;
use crate::failure::{Failure, Result};
use crate::file_set::{FileSet, Readers, folder_of, is_there, quoted_path};
use crate::process::signals;

/// The read limit for a secret, above the length of any password or token. The cluster checks the real bounds.
const LINE_BYTES_MAX: u64 = 4 << 10;

/// Refuses an unencrypted connection before a secret is typed. A node could refuse only after the secret has crossed the network.
pub(crate) fn check_private(client: &Client) -> Result {
    let exposed = client.endpoints().find(|endpoint| !is_private(endpoint));
    exposed.map_or(Ok(()), |endpoint| {
        Err(Failure::Usage(format!(
            "the connection to {endpoint} is not encrypted, so no credentials are sent: give the cluster's CA with --ca FILE, or run the \
             command on a node's machine with its loopback address"
        )))
    })
}

fn is_private(endpoint: &str) -> bool {
    let Some(address) = endpoint.strip_prefix("http://") else {
        return true;
    };
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let ip = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host == "localhost" || ip.is_ok_and(|ip| ip.is_loopback())
}

/// Reads a secret from a terminal prompt, or else as one line of standard input. `what` names it, as in "the password of `ada`".
pub(crate) async fn read(what: &str) -> Result<String> {
    let quiet = match io::stdin().is_terminal() {
        true => Some(EchoOff::begin(what)?),
        false => None,
    };
    let reading = tokio::task::spawn_blocking(|| line(io::stdin().lock()));
    let read = tokio::select! {
        // Catch stop signals, so that the terminal's echo is restored before the process exits.
        by = signals::stop_signal(), if quiet.is_some() => {
            let text = "stopped: nothing was changed".to_owned();
            return Err(Failure::Stopped { by, text });
        }
        read = reading => read.map_err(|error| Failure::local(what, error))?,
    };
    let text = read.map_err(|error| Failure::local(what, error))?;
    match text.is_empty() {
        true => Err(Failure::Usage(format!(
            "{what} is empty: type it at a terminal, or give it as one line of standard input"
        ))),
        false => Ok(text),
    }
}

/// Reads a new secret. A terminal asks twice, since a typo is invisible.
pub(crate) async fn read_new(what: &str) -> Result<String> {
    let first = read(what).await?;
    if io::stdin().is_terminal() && read("the password again").await? != first {
        let sentence = "the two passwords differ: nothing was changed";
        return Err(Failure::Refused(sentence.to_owned()));
    }
    Ok(first)
}

/// Reads one line, without its line end and byte order mark. Blanks are kept, since they may belong to a password.
fn line(input: impl BufRead) -> io::Result<String> {
    let (mut input, mut bytes) = (input.take(LINE_BYTES_MAX), Vec::new());
    input.read_until(b'\n', &mut bytes)?;
    // For UTF-16, read the rest of the input: the line feed byte was only half of a character.
    if bytes.contains(&0) || matches!(Encoding::marked(&bytes), Some((Encoding::Utf16(_), _))) {
        input.read_to_end(&mut bytes)?;
    }
    let text = text::decode(&bytes)?;
    Ok(text
        .lines()
        .next()
        .unwrap_or_default()
        .trim_end_matches('\r')
        .to_owned())
}

/// A guard that turns off the terminal's echo.
struct EchoOff(Termios);

impl EchoOff {
    fn begin(what: &str) -> io::Result<Self> {
        let before = tcgetattr(io::stdin())?;
        let mut without_echo = before.clone();
        without_echo.local_modes.remove(LocalModes::ECHO);
        tcsetattr(io::stdin(), OptionalActions::Now, &without_echo)?;
        let quiet = Self(before);
        write!(io::stderr().lock(), "{what}: ")?;
        Ok(quiet)
    }
}

impl Drop for EchoOff {
    fn drop(&mut self) {
        // If this fails, the terminal is gone.
        let _ = tcsetattr(io::stdin(), OptionalActions::Now, &self.0);
        crate::show::remark("");
    }
}

/// The file of --write-token. It is checked before the cluster is asked, which returns a token only once.
pub(crate) struct TokenFile(PathBuf);

impl TokenFile {
    /// Checks the path for a new user's token. An existing file is refused, since it may hold another user's token.
    pub(crate) fn new(path: &Path) -> Result<Self> {
        if is_there(path) {
            return Err(Failure::Refused(format!(
                "`{}` already exists, and nothing was done: remove it, or name another file",
                path.display()
            )));
        }
        Self::writable(path)
    }

    /// A token file that may already exist, provided that it contains a token.
    pub(crate) fn replacing(path: &Path) -> Result<Self> {
        if is_there(path) && !(path.is_file() && Token::of_file(path).is_ok()) {
            return Err(Failure::Refused(format!(
                "`{}` is not a token file, so it is not replaced, and nothing was done: name another file",
                path.display()
            )));
        }
        Self::writable(path)
    }

    fn writable(path: &Path) -> Result<Self> {
        let real = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        let folder = folder_of(&real);
        let probe = folder.join(format!(".ticketrail-{:016x}.tmp", rand::random::<u64>()));
        let tried = fs::File::create_new(&probe).and_then(|_| fs::remove_file(&probe));
        tried.map_err(|error| {
            let what = format!(
                "`{}` cannot be written, and nothing was done",
                path.display()
            );
            Failure::local(what, error)
        })?;
        Ok(Self(path.to_owned()))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    /// Writes the token atomically: a concurrent reader sees either the old token or the new one.
    pub(crate) fn write(&self, token: &str) -> Result {
        let (mut files, text) = (FileSet::default(), format!("{token}\n"));
        let written = match is_there(&self.0) {
            true => files.replace(&self.0, text),
            false => {
                files.create(&self.0, text, Readers::Owner);
                Ok(())
            }
        };
        written.and_then(|()| files.write()).map_err(|failure| {
            let why = failure.lines().join("\n");
            Failure::Local(format!(
                "{}\n  \
                 the cluster issued a token, but it could not be written to {} and is lost: create another with `ticketrail user rotate`",
                why.trim_start_matches("error: "),
                quoted_path(&self.0)
            ))
        })
    }
}

pub(crate) fn new_secret(kind: Kind, valid_for: Option<Duration>) -> NewSecret {
    NewSecret {
        kind: Some(kind),
        valid_for: valid_for.map(wire),
    }
}

pub(crate) fn wire(duration: Duration) -> prost_types::Duration {
    let wire = duration.try_into();
    wire.expect("the milliseconds of a duration that was typed fit into 64 bits")
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;

    #[test]
    fn a_secret_goes_in_plain_only_to_this_machine() {
        let private = [
            "https://a:1",
            "http://127.0.0.2:1",
            "http://[::1]:1",
            "unix:admin.sock",
        ];
        assert!(private.into_iter().all(is_private));
        assert!(!is_private("http://a:1") && !is_private("http://127.example:1"));
    }

    #[test]
    fn a_password_keeps_its_blanks_and_loses_its_line_end() {
        assert_eq!(line(&b"\xff\xfe\x0a\x4ea\0\r\0\n\0"[..]).unwrap(), "上a");
        let read = line("\u{feff} open sesame \r\nnext".as_bytes());
        assert_eq!(read.unwrap(), " open sesame ");
    }

    #[test]
    fn only_a_token_is_replaced_by_a_token() {
        let folder = tempfile::tempdir().unwrap();
        let [token, other] = ["token", "other"].map(|name| folder.path().join(name));
        TokenFile::new(&token).unwrap().write("trk1_a").unwrap();
        assert!(TokenFile::new(&token).is_err());
        TokenFile::replacing(&token)
            .unwrap()
            .write("trk1_b")
            .unwrap();
        assert_eq!(fs::read_to_string(&token).unwrap(), "trk1_b\n");
        assert_eq!(token.metadata().unwrap().mode() & 0o777, 0o600);
        fs::write(&other, "my notes").unwrap();
        assert!(TokenFile::replacing(&other).is_err());
        assert!(TokenFile::new(&folder.path().join("no/token")).is_err());
    }
}
