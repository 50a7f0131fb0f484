//! The tokens of PLAIN (RFC 4616), OAUTHBEARER (RFC 7628) and SCRAM (RFC 5802). As in Kafka, names and passwords are UTF-8 without normalisation.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ticketrail_broker::{Credentials, ScramChallenge};

/// A connection keeps its tokens. The longest JWT fits.
const TOKEN_BYTES_MAX: usize = 16 << 10;

/// What a refused token must do or be.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Malformed(pub(super) &'static str);

/// What the only token of PLAIN or OAUTHBEARER contains.
pub(super) struct Secret {
    /// OAUTHBEARER has none.
    user: Option<String>,
    pub(super) text: String,
}

/// The first token of SCRAM.
pub(super) struct ClientFirst<'a> {
    pub(super) user: String,
    /// The GS2 header, which the last token repeats.
    header: &'a str,
    /// All that follows the header.
    bare: &'a str,
    nonce: &'a str,
}

/// A SCRAM exchange that waits for the client's proof.
pub(super) struct Challenged {
    pub(super) user: String,
    encoded_header: String,
    client_nonce: String,
    /// The client's nonce, followed by the server's.
    nonce: String,
    /// The first two tokens, as the proof covers them.
    exchanged: String,
}

impl Secret {
    pub(super) fn plain(token: &[u8]) -> Result<Self, Malformed> {
        let parts: Vec<_> = text(token)?.split('\0').collect();
        let [acts_as, user, password] = parts[..] else {
            return Err(Malformed("have the three parts of PLAIN"));
        };
        check_acts_as(acts_as, user)?;
        let (user, text) = (Some(user.to_owned()), password.to_owned());
        Ok(Self { user, text })
    }

    /// As in Kafka, extensions are ignored.
    pub(super) fn bearer(token: &[u8]) -> Result<Self, Malformed> {
        let mut parts = text(token)?.split('\x01');
        if !matches!(parts.next(), Some("n,," | "y,,")) {
            return Err(Malformed("begin with `n,,`, without an authorization id"));
        }
        let auth = parts.find_map(|it| it.strip_prefix("auth=")?.split_once(' '));
        let auth = auth.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
        let (_, text) = auth.ok_or(Malformed("have `auth=Bearer TOKEN`"))?;
        let (user, text) = (None, text.trim().to_owned());
        Ok(Self { user, text })
    }

    pub(super) fn credentials(&self) -> Credentials<'_> {
        match (&self.user, &self.text) {
            (Some(user), password) => Credentials::Password { user, password },
            (None, token) => Credentials::Token(token),
        }
    }
}

impl<'a> ClientFirst<'a> {
    pub(super) fn read(token: &'a [u8]) -> Result<Self, Malformed> {
        const FORM: Malformed = Malformed("have the form `n,,n=USER,r=NONCE`");
        let token = text(token)?;
        let (binding, rest) = token.split_once(',').ok_or(FORM)?;
        let (acts_as, bare) = rest.split_once(',').ok_or(FORM)?;
        // With `y`, the client could bind to the channel, and has seen that the server does not offer it.
        if !["n", "y"].contains(&binding) {
            return Err(Malformed("not ask for channel binding"));
        }
        let mut attributes = bare.split(',');
        let user = unescaped(value(attributes.next(), "n=").ok_or(FORM)?)?;
        let nonce = value(attributes.next(), "r=").ok_or(FORM)?;
        if !acts_as.is_empty() {
            check_acts_as(&unescaped(value(Some(acts_as), "a=").ok_or(FORM)?)?, &user)?;
        }
        // The RFC has a server ignore the extensions that it does not know.
        if attributes.any(|extension| extension == "tokenauth=true") {
            return Err(Malformed(
                "not set `tokenauth`, since Kafka's delegation tokens are not supported",
            ));
        }
        let header = &token[..token.len() - bare.len()];
        Ok(Self {
            user,
            header,
            bare,
            nonce,
        })
    }

    /// The rest of the exchange, and the server's first token.
    pub(super) fn answer(self, challenge: &ScramChallenge) -> (Challenged, String) {
        let nonce = format!("{}{}", self.nonce, challenge.nonce);
        let salt = STANDARD.encode(challenge.salt);
        let answer = format!("r={nonce},s={salt},i={}", challenge.iterations);
        let challenged = Challenged {
            user: self.user,
            encoded_header: STANDARD.encode(self.header),
            client_nonce: self.nonce.to_owned(),
            nonce,
            exchanged: format!("{},{answer}", self.bare),
        };
        (challenged, answer)
    }
}

impl Challenged {
    /// Reads the client's last token. Returns the RFC's `AuthMessage` and `ClientProof`.
    pub(super) fn read_final(&self, token: &[u8]) -> Result<(String, Vec<u8>), Malformed> {
        const FORM: Malformed = Malformed("have the form `c=HEADER,r=NONCE,p=PROOF`");
        let (covered, proof) = text(token)?.rsplit_once(",p=").ok_or(FORM)?;
        let mut attributes = covered.split(',');
        if value(attributes.next(), "c=").ok_or(FORM)? != self.encoded_header {
            return Err(Malformed("repeat the header of the first message"));
        }
        let nonce = value(attributes.next(), "r=").ok_or(FORM)?;
        // librdkafka before 2.6.1 sends its own nonce once more in front.
        if nonce != self.nonce && nonce.strip_prefix(&self.client_nonce) != Some(&self.nonce) {
            return Err(Malformed("repeat the server's nonce"));
        }
        let proof = STANDARD.decode(proof).map_err(|_| FORM)?;
        Ok((format!("{},{covered}", self.exchanged), proof))
    }
}

pub(super) fn server_final(signature: &[u8]) -> String {
    format!("v={}", STANDARD.encode(signature))
}

fn text(token: &[u8]) -> Result<&str, Malformed> {
    let text = (token.len() <= TOKEN_BYTES_MAX).then(|| str::from_utf8(token).ok());
    text.flatten().ok_or(Malformed("be up to 16 KiB of UTF-8"))
}

fn value<'a>(attribute: Option<&'a str>, key: &str) -> Option<&'a str> {
    attribute?
        .strip_prefix(key)
        .filter(|value| !value.is_empty())
}

fn unescaped(name: &str) -> Result<String, Malformed> {
    let mut escapes = name.split('=').skip(1);
    match escapes.all(|rest| rest.starts_with("2C") || rest.starts_with("3D")) {
        true => Ok(name.replace("=2C", ",").replace("=3D", "=")),
        false => Err(Malformed("write `=` in a name as `=3D`")),
    }
}

fn check_acts_as(acts_as: &str, user: &str) -> Result<(), Malformed> {
    match acts_as.is_empty() || acts_as == user {
        true => Ok(()),
        false => Err(Malformed("have no authorization id but the user's name")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // The example of RFC 7677, section 3.
    const CLIENT: &str = "rOprNGfwEbeRWgbNEkqO";
    const SERVER: &str = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
    const SALT: &str = "W22ZaJ0SNY7soEsUEjb6gQ==";
    const PROOF: &str = "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";

    fn challenged() -> (Challenged, String) {
        let first = format!("n,,n=user,r={CLIENT}");
        ClientFirst::read(first.as_bytes())
            .unwrap()
            .answer(&ScramChallenge {
                nonce: SERVER.to_owned(),
                salt: STANDARD.decode(SALT).unwrap().try_into().unwrap(),
                iterations: 4_096,
            })
    }

    #[test]
    fn the_exchange_of_rfc_7677() {
        let (challenged, answer) = challenged();
        assert_eq!(answer, format!("r={CLIENT}{SERVER},s={SALT},i=4096"));
        let last = format!("c=biws,r={CLIENT}{SERVER},p={PROOF}");
        let message = format!("n=user,r={CLIENT},{answer},c=biws,r={CLIENT}{SERVER}");
        let proof = STANDARD.decode(PROOF).unwrap();
        assert_eq!(challenged.read_final(last.as_bytes()), Ok((message, proof)));
    }

    #[test]
    fn the_last_token_must_belong_to_its_exchange() {
        for (last, is_read) in [
            (format!("c=biws,r={CLIENT}{CLIENT}{SERVER},p={PROOF}"), true),
            (format!("c=biws,r={CLIENT}{SERVER},x=1,p={PROOF}"), true),
            (format!("c=biws,r=x{CLIENT}{SERVER},p={PROOF}"), false),
            (format!("c=biws,r={CLIENT},p={PROOF}"), false),
            (format!("c=eSws,r={CLIENT}{SERVER},p={PROOF}"), false),
            (format!("c=biws,r={CLIENT}{SERVER},p=!"), false),
            (format!("c=biws,r={CLIENT}{SERVER}"), false),
        ] {
            let read = challenged().0.read_final(last.as_bytes());
            assert_eq!(read.is_ok(), is_read, "{last}");
        }
    }

    #[test]
    fn the_first_token_names_one_user() {
        for (first, user) in [
            ("y,,n=zoë,r=1", Some("zoë")),
            ("n,,n=a=2Cb=3D2C,r=1", Some("a,b=2C")),
            ("n,a=a=3Db,n=a=3Db,r=1", Some("a=b")),
            ("n,,n=ada,r=1,tokenauth=false,x=y", Some("ada")),
            ("n,,n=ada,r=1,tokenauth=true", None),
            ("n,a=admin,n=ada,r=1", None),
            ("n,,n=a=b,r=1", None),
            ("n,,m=must,n=ada,r=1", None),
            ("p=tls-unique,,n=ada,r=1", None),
            ("n,,n=ada,r=", None),
            ("", None),
            (&format!("n,,n=ada,r={}", "1".repeat(TOKEN_BYTES_MAX)), None),
        ] {
            let read = ClientFirst::read(first.as_bytes()).map(|first| first.user);
            assert_eq!(read.ok().as_deref(), user, "{first}");
        }
    }

    #[test]
    fn oauthbearer_has_a_token_and_acts_as_nobody_else() {
        for (token, text) in [
            ("n,,\x01auth=Bearer a.b\x01\x01", Some("a.b")),
            ("n,,\x01host=h\x01auth=bearer  a\x01x=y\x01\x01", Some("a")),
            ("n,a=admin,\x01auth=Bearer a\x01\x01", None),
            ("n,,\x01auth=Basic a\x01\x01", None),
            ("\x01", None),
        ] {
            let read = Secret::bearer(token.as_bytes()).map(|it| it.text);
            assert_eq!(read.ok().as_deref(), text, "{token:?}");
        }
    }

    #[test]
    fn plain_acts_only_as_its_own_user() {
        let read = |token: &[u8]| {
            Secret::plain(token)
                .map(|it| [it.user.unwrap(), it.text])
                .ok()
        };
        assert_eq!(read(b"\0ada\0secret").unwrap(), ["ada", "secret"]);
        assert_eq!(read(b"ada\0ada\0secret").unwrap(), ["ada", "secret"]);
        for token in [
            &b"admin\0ada\0secret"[..],
            b"ada\0secret",
            b"\0a\0b\0",
            b"\0a\0\xff",
        ] {
            assert_eq!(read(token), None);
        }
    }
}
