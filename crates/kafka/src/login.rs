//! The login of one connection: the SASL exchange, and the credentials that each later call presents to the gateway.
//!
//! `SaslHandshake` is [`Login::begin`]. Each token is a [`Login::step`]: it comes in `SaslAuthenticate`, or as a bare frame after
//! version 0 of the handshake. A connection without SASL is the user of its certificate, or `anonymous`.

mod tokens;

use std::time::Duration;

use ticketrail_broker::{CallKind, Credentials, ScramHash, ScramProof};
use ticketrail_gateway::listen::Connection;
use ticketrail_gateway::runtime::patiently_for;
use ticketrail_gateway::{Call, Gateway, Route};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use self::tokens::{Challenged, ClientFirst, Malformed, Plain};

/// The names of the mechanisms, for the answer to `SaslHandshake`.
pub(crate) const MECHANISMS: [&str; 3] = [PLAIN, SCRAM_SHA_256, SCRAM_SHA_512];
const PLAIN: &str = "PLAIN";
const SCRAM_SHA_256: &str = "SCRAM-SHA-256";
const SCRAM_SHA_512: &str = "SCRAM-SHA-512";

/// How long one step may wait for a leader, or for its turn. The Java client gives a new connection at least 8 s.
const STEP_WAIT_MAX: Duration = Duration::from_secs(5);

/// How far a connection has come with its login. It has no `Debug`, since it holds secrets.
#[derive(Default)]
pub(crate) struct Login(State);

#[derive(Default)]
enum State {
    #[default]
    WithoutSasl,
    AwaitsPlain,
    AwaitsClientFirst(ScramHash),
    AwaitsClientFinal(ScramHash, Challenged),
    Plain(Plain),
    Scram(ScramProof),
    Failed,
}

/// Why a login has failed. The connection ends afterwards.
#[derive(Debug)]
pub(crate) enum Refusal {
    /// Kafka's `UNSUPPORTED_SASL_MECHANISM`.
    UnsupportedMechanism,
    /// Kafka's `ILLEGAL_SASL_STATE`.
    OutOfOrder,
    /// Kafka's `SASL_AUTHENTICATION_FAILED`, with the problem's message.
    Denied(Problem),
    /// This node cannot judge the login now. It gets no answer: clients take any error as final, but they connect again.
    Undecided(Problem),
}

impl Login {
    /// Begins the exchange of a mechanism. A connection logs in once, since its session has no lifetime.
    pub(crate) fn begin(&mut self, mechanism: &str) -> Result<(), Refusal> {
        let State::WithoutSasl = self.take() else {
            return Err(Refusal::OutOfOrder);
        };
        self.0 = match mechanism {
            PLAIN => State::AwaitsPlain,
            SCRAM_SHA_256 => State::AwaitsClientFirst(ScramHash::Sha256),
            SCRAM_SHA_512 => State::AwaitsClientFirst(ScramHash::Sha512),
            _ => return Err(Refusal::UnsupportedMechanism),
        };
        Ok(())
    }

    /// Takes the client's next token, and returns the server's.
    pub(crate) async fn step(
        &mut self,
        gateway: &Gateway,
        connection: &Connection,
        token: &[u8],
    ) -> Result<Vec<u8>, Refusal> {
        let (next, answer) = match self.take() {
            State::AwaitsPlain => {
                let plain = Plain::read(token)?;
                log_in(gateway, connection, plain.credentials()).await?;
                (State::Plain(plain), String::new())
            }
            State::AwaitsClientFirst(hash) => {
                let (first, call) = (ClientFirst::read(token)?, call(Credentials::None));
                let challenge = gateway.scram_challenge(connection, &call, &first.user);
                let challenge = challenge.await?;
                let (challenged, answer) = first.answer(&challenge);
                (State::AwaitsClientFinal(hash, challenged), answer)
            }
            State::AwaitsClientFinal(hash, challenged) => {
                let (message, proof) = challenged.read_final(token)?;
                let proof = ScramProof::new(hash, challenged.user, message, proof);
                log_in(gateway, connection, Credentials::Scram(&proof)).await?;
                let signature = proof.server_signature().ok_or(Refusal::OutOfOrder)?;
                let answer = tokens::server_final(signature);
                (State::Scram(proof), answer)
            }
            _ => return Err(Refusal::OutOfOrder),
        };
        self.0 = next;
        Ok(answer.into_bytes())
    }

    /// What a call presents to [`Gateway::admit`]. `None` while the exchange is incomplete, when no other call may be served.
    pub(crate) fn credentials(&self) -> Option<Credentials<'_>> {
        match &self.0 {
            State::WithoutSasl => Some(Credentials::None),
            State::Plain(plain) => Some(plain.credentials()),
            State::Scram(proof) => Some(Credentials::Scram(proof)),
            _ => None,
        }
    }

    /// Leaves the login failed, so that a step that returns early or is cancelled lets nobody in.
    fn take(&mut self) -> State {
        std::mem::replace(&mut self.0, State::Failed)
    }
}

fn call(credentials: Credentials<'_>) -> Call<'_> {
    Call {
        route: Route::Local,
        deadline: Instant::now() + STEP_WAIT_MAX,
        ..Call::new("SaslAuthenticate", CallKind::Read, credentials)
    }
}

/// Waits out a short pause, so that a client with a wrong password still learns what is wrong.
async fn log_in(
    gateway: &Gateway,
    connection: &Connection,
    credentials: Credentials<'_>,
) -> Result<(), Problem> {
    let call = call(credentials);
    let admitted = patiently_for(STEP_WAIT_MAX, |_| gateway.admit(connection, &call));
    admitted.await.map(drop)
}

/// Words the remedy for a missing login or missing TLS in the settings of Kafka's clients. Any other problem stays as it is.
pub(crate) fn with_client_settings(problem: Problem) -> Problem {
    let message = match (problem.reason(), problem.metadata("login")) {
        (Reason::TlsRequired, _) => {
            "this cluster requires TLS, and this connection is plaintext: set `security.protocol` to SASL_SSL or SSL, and give the \
             client the certificate of the cluster's CA, which its operator has"
        }
        (_, Some("unencrypted")) => {
            "PLAIN sent a token or password over a connection that is not encrypted, and is refused; others may have read it, so \
             change it now. Then set `security.protocol` to SASL_SSL, or `sasl.mechanism` to SCRAM-SHA-256 or SCRAM-SHA-512"
        }
        _ => {
            return problem.with_way_to_log_in(
                "log in by SASL with a user's name, and its token or password as the password",
            );
        }
    };
    Problem::new(problem.reason(), message)
}

impl From<Problem> for Refusal {
    fn from(problem: Problem) -> Self {
        match problem.reason() {
            Reason::NotLoggedIn | Reason::NotAllowed | Reason::TlsRequired => {
                Self::Denied(with_client_settings(problem))
            }
            _ => Self::Undecided(problem),
        }
    }
}

impl From<Malformed> for Refusal {
    fn from(Malformed(must): Malformed) -> Self {
        let message = format!("the SASL message is refused: it must {must}");
        Self::Denied(Problem::new(Reason::NotLoggedIn, message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_that_began_sasl_is_not_anonymous_and_cannot_begin_again() {
        for mechanism in MECHANISMS.into_iter().chain(["GSSAPI"]) {
            let mut login = Login::default();
            assert!(matches!(login.credentials(), Some(Credentials::None)));
            assert_eq!(login.begin(mechanism).is_ok(), mechanism != "GSSAPI");
            assert!(login.credentials().is_none());
            assert!(matches!(login.begin(PLAIN), Err(Refusal::OutOfOrder)));
            assert!(login.credentials().is_none());
        }
    }
}
