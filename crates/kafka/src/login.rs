//! The login of one connection: the SASL exchange, and the credentials that each later call presents to the gateway.
//!
//! `SaslHandshake` is [`Login::begin`]. Each token is a [`Login::step`]: it comes in `SaslAuthenticate`, or as a bare frame after
//! version 0 of the handshake. A connection without SASL is the user of its certificate, or `anonymous`.
//!
//! A login with a JWT has a lifetime, before whose end the client repeats the exchange with a new token (KIP-368).

mod tokens;

use std::time::Duration;

use ticketrail_broker::{CallKind, Caller, Credentials, ScramHash, ScramProof};
use ticketrail_gateway::listen::Connection;
use ticketrail_gateway::runtime::patiently_for;
use ticketrail_gateway::{Call, Gateway, Route};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use self::tokens::{Challenged, ClientFirst, Malformed, Secret};

/// The names of the mechanisms, for the answer to `SaslHandshake`.
pub(crate) const MECHANISMS: [&str; 4] = [PLAIN, SCRAM_SHA_256, SCRAM_SHA_512, OAUTHBEARER];
const PLAIN: &str = "PLAIN";
const OAUTHBEARER: &str = "OAUTHBEARER";
const SCRAM_SHA_256: &str = "SCRAM-SHA-256";
const SCRAM_SHA_512: &str = "SCRAM-SHA-512";

/// How long one step may wait for a leader, or for its turn. The Java client gives a new connection at least 8 s.
const STEP_WAIT_MAX: Duration = Duration::from_secs(5);

/// How far a connection has come with its login. It has no `Debug`, since it holds secrets.
#[derive(Default)]
pub(crate) struct Login {
    state: State,
    /// The first JWT and its caller, which later exchanges renew.
    jwt: Option<(Secret, Caller)>,
}

#[derive(Default)]
enum State {
    #[default]
    WithoutSasl,
    /// The only token of PLAIN or OAUTHBEARER, which this function reads.
    AwaitsSecret(fn(&[u8]) -> Result<Secret, Malformed>),
    AwaitsClientFirst(ScramHash),
    AwaitsClientFinal(ScramHash, Challenged),
    Secret(Secret),
    Jwt,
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
    /// Begins the exchange of a mechanism. Only a login with a JWT can be repeated.
    pub(crate) fn begin(&mut self, mechanism: &str) -> Result<(), Refusal> {
        self.state = match (self.take(), mechanism) {
            (State::WithoutSasl | State::Jwt, PLAIN) => State::AwaitsSecret(Secret::plain),
            (State::WithoutSasl | State::Jwt, OAUTHBEARER) => State::AwaitsSecret(Secret::bearer),
            (State::WithoutSasl, SCRAM_SHA_256) => State::AwaitsClientFirst(ScramHash::Sha256),
            (State::WithoutSasl, SCRAM_SHA_512) => State::AwaitsClientFirst(ScramHash::Sha512),
            (State::WithoutSasl, _) => return Err(Refusal::UnsupportedMechanism),
            _ => return Err(Refusal::OutOfOrder),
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
            State::AwaitsSecret(read) => {
                let accepted = self.accept(gateway, connection, read(token)?);
                (accepted.await?, String::new())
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
        self.state = next;
        Ok(answer.into_bytes())
    }

    /// When the login's JWT expires; `None` for any other login.
    pub(crate) fn jwt_expiry(&self) -> Option<Instant> {
        self.jwt.as_ref()?.1.jwt_expiry()
    }

    /// What a call presents to [`Gateway::admit`]. `None` while the exchange is incomplete, when no other call may be served.
    pub(crate) fn credentials(&self) -> Option<Credentials<'_>> {
        match &self.state {
            State::WithoutSasl => Some(Credentials::None),
            State::Secret(secret) => Some(secret.credentials()),
            State::Jwt => self.jwt.as_ref().map(|(first, _)| first.credentials()),
            State::Scram(proof) => Some(Credentials::Scram(proof)),
            _ => None,
        }
    }

    async fn accept(
        &mut self,
        gateway: &Gateway,
        connection: &Connection,
        secret: Secret,
    ) -> Result<State, Problem> {
        if let Some((_, caller)) = &self.jwt {
            let deadline = Instant::now() + STEP_WAIT_MAX;
            caller.renew(&secret.text, deadline).await?;
            return Ok(State::Jwt);
        }
        let caller = log_in(gateway, connection, secret.credentials()).await?;
        if caller.jwt_expiry().is_none() {
            return Ok(State::Secret(secret));
        }
        self.jwt = Some((secret, caller));
        Ok(State::Jwt)
    }

    /// Leaves the login failed, so that a step that returns early or is cancelled lets nobody in.
    fn take(&mut self) -> State {
        std::mem::replace(&mut self.state, State::Failed)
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
) -> Result<Caller, Problem> {
    let call = call(credentials);
    let admitted = patiently_for(STEP_WAIT_MAX, |_| gateway.admit(connection, &call));
    Ok(admitted.await?.broker.caller().clone())
}

/// Words the remedy for a missing login or missing TLS in the settings of Kafka's clients. Any other problem stays as it is.
pub(crate) fn with_client_settings(problem: Problem) -> Problem {
    let message = match (problem.reason(), problem.metadata("login")) {
        (Reason::TlsRequired, _) => {
            "this cluster requires TLS, and this connection is plaintext: set `security.protocol` to SASL_SSL or SSL, and give the \
             client the certificate of the cluster's CA, which its operator has"
        }
        (_, Some("unencrypted")) => {
            "SASL sent a token or password over a connection that is not encrypted, and is refused; others may have read it, so \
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
