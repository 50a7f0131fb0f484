//! The calls that need no login: ApiVersions, and the SASL exchange.

use bytes::Bytes;
use ticketrail_gateway::limits::PROGRAM_CHARS_MAX;
use ticketrail_gateway::metrics::OpenCall;
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use super::dispatch::malformed;
use super::table::apis;
use super::{Close, Connection};
use crate::error::{Code, Error};
use crate::limits::FREE_ITEMS_MAX;
use crate::login::{MECHANISMS, Refusal};
use crate::wire::{
    Api, ApiVersion, ApiVersionsRequest, ApiVersionsResponse, Header, Request,
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
    Writer,
};

pub(super) fn is_greeting(key: i16) -> bool {
    let all = [
        ApiVersionsRequest::API,
        SaslHandshakeRequest::API,
        SaslAuthenticateRequest::API,
    ];
    all.iter().any(|api| api.key == key)
}

impl Connection {
    pub(super) async fn greet(&mut self, header: &Header, open: OpenCall) -> Result<(), Close> {
        match header.key {
            key if key == SaslHandshakeRequest::API.key => self.handshake(header, open),
            key if key == SaslAuthenticateRequest::API.key => self.authenticate(header, open).await,
            _ => self.list_versions(header.clone()).map(|()| open.end(None)),
        }
    }

    /// A bare token has no answer for a refusal.
    pub(super) async fn take_raw_token(&mut self, token: &[u8]) -> Result<(), Close> {
        let open = self
            .session
            .gateway
            .calls
            .begin(SaslAuthenticateRequest::API.method);
        let answer = counted(self.step(token).await, open)?.map_err(|_| Close)?;
        self.output.push(Writer::raw_frame(&answer));
        Ok(())
    }

    /// Shows the client's id and library in the list of clients.
    pub(super) fn introduce(&self) {
        if let Some(client) = &self.session.connection.client {
            client.rename(format!("{} {}", self.software, self.client_id).trim());
        }
    }

    fn list_versions(&mut self, mut header: Header) -> Result<(), Close> {
        let listed = |api: &Api| ApiVersion {
            api_key: api.key,
            min_version: *api.versions.start(),
            max_version: *api.versions.end(),
        };
        let mut response = ApiVersionsResponse {
            api_keys: apis().map(listed).collect(),
            ..Default::default()
        };
        if ApiVersionsRequest::API.versions.contains(&header.version) {
            let ApiVersionsRequest {
                client_software_name: name,
                client_software_version: version,
            } = decode(&header)?;
            if !name.is_empty() {
                self.software = format!("{name:.PROGRAM_CHARS_MAX$}/{version:.PROGRAM_CHARS_MAX$}");
                self.introduce();
            }
        } else {
            // Every client can read version 0.
            (header.version, response.error_code) = (0, Code::UnsupportedVersion);
        }
        self.respond(&ApiVersionsRequest::API, &header, &response);
        Ok(())
    }

    fn handshake(&mut self, header: &Header, open: OpenCall) -> Result<(), Close> {
        let request: SaslHandshakeRequest = decode(header)?;
        let begun = counted(self.login.begin(&request.mechanism), open)?;
        self.has_raw_login = header.version == 0;
        self.input.is_admitted = false;
        let response = SaslHandshakeResponse {
            error_code: begun.as_ref().err().map_or(Code::None, |it| it.code),
            mechanisms: MECHANISMS.into(),
        };
        self.respond(&SaslHandshakeRequest::API, header, &response);
        begun.map_err(|_| Close)
    }

    async fn authenticate(&mut self, header: &Header, open: OpenCall) -> Result<(), Close> {
        let request: SaslAuthenticateRequest = decode(header)?;
        let (response, result) = match counted(self.step(&request.auth_bytes).await, open)? {
            Ok(auth_bytes) => (
                SaslAuthenticateResponse {
                    auth_bytes,
                    // Zero would mean for ever.
                    session_lifetime_ms: (self.login.jwt_expiry())
                        .map_or(0, |it| (it - Instant::now()).as_millis().max(1) as i64),
                    ..Default::default()
                },
                Ok(()),
            ),
            Err(error) => (request.refuse(&error), Err(Close)),
        };
        self.respond(&SaslAuthenticateRequest::API, header, &response);
        result
    }

    async fn step(&mut self, token: &[u8]) -> Result<Bytes, Refusal> {
        let step = self
            .login
            .step(&self.session.gateway, &self.session.connection, token);
        let answer = Box::pin(step).await?;
        self.output.jwt_expiry = self.login.jwt_expiry();
        Ok(answer.into())
    }
}

fn decode<R: Request>(header: &Header) -> Result<R, Close> {
    let decoded = header.request(FREE_ITEMS_MAX);
    Ok(decoded.map_err(|why| malformed(R::API.method, why))?.0)
}

/// Counts a step of a login, and words its refusal. Fails if the client gets no answer.
fn counted<T>(step: Result<T, Refusal>, open: OpenCall) -> Result<Result<T, Error>, Close> {
    let refused = |text| Problem::new(Reason::NotLoggedIn, text);
    let (code, problem) = match step {
        Ok(value) => {
            open.end(None);
            return Ok(Ok(value));
        }
        Err(Refusal::UnsupportedMechanism) => (
            Ok(Code::UnsupportedSaslMechanism),
            refused("this SASL mechanism is not supported"),
        ),
        Err(Refusal::OutOfOrder) => (
            Ok(Code::IllegalSaslState),
            refused("a connection logs in once, and begins with SaslHandshake"),
        ),
        Err(Refusal::Denied(problem)) => (Ok(Code::SaslAuthenticationFailed), problem),
        Err(Refusal::Undecided(problem)) => (Err(Close), problem),
    };
    open.end(Some(&problem));
    Ok(Err(Error::new(code?, problem.message())))
}
