//! The user that a client logs in as.

use ticketrail_api::v1;

use super::call::Repeat;
use super::compatibility::USER_CALL;
use super::{Client, ClientOptions};
use crate::error::Result;
use crate::transport::login::Login;

impl ClientOptions {
    /// Sets the credentials, overriding any earlier ones and any from the environment.
    #[must_use]
    pub fn login(mut self, login: Login) -> Self {
        self.login = Some(login);
        self
    }

    /// Copies the credentials of `client`, or clears them if `client` has none. Use it together with [`tls_of`](Self::tls_of).
    #[must_use]
    pub fn login_of(mut self, client: &Client) -> Self {
        self.login = client.login().cloned();
        self
    }
}

impl Client {
    /// A client with other credentials, or with none. It has the same nodes, TLS, namespace and timeouts, and connections of its
    /// own. It connects when it is first used.
    ///
    /// # Errors
    ///
    /// `INVALID_LOGIN`; `INVALID_ENDPOINT` for a certificate, if this client is without TLS.
    pub fn with_login(&self, login: Option<Login>) -> Result<Self> {
        let mut options = ClientOptions::new()
            .tls_of(self)
            .namespace(self.namespace())
            .timeout(self.timeout)
            .unreachable_max(self.unreachable_max);
        options.login = login;
        options.connect_lazy(self.endpoints())
    }

    /// Sends this token from now on, also from the clones of this client: for a JWT that the program renews. Consumers and producers
    /// change to it when the old one expires. [`login`](Self::login) still shows the first one.
    ///
    /// # Errors
    ///
    /// `INVALID_LOGIN`: the client was not made with [`Login::Token`], or the text cannot be a token.
    pub fn replace_token(&self, token: &str) -> Result<()> {
        match (self.login(), self.shared.pool.dialer().authorization()) {
            (Some(Login::Token(_)), Some(authorization)) => authorization.set_token(token),
            _ => Err(crate::transport::login::invalid(
                "only a client that was made with `Login::Token` can replace its token",
            )),
        }
    }

    /// Whether the client has a token, a password or a certificate.
    pub fn has_login(&self) -> bool {
        self.login().is_some()
    }

    /// The client's credentials. [`who_am_i`](Self::who_am_i) asks the cluster which user they belong to.
    pub fn login(&self) -> Option<&Login> {
        self.shared.pool.dialer().login()
    }

    /// The user of this client, and its permissions. It needs no permission.
    ///
    /// # Errors
    ///
    /// `NOT_LOGGED_IN` for invalid credentials; `NOT_YET` from nodes older than release 0.3.0; and the errors common to all calls:
    /// see [`Error`](crate::Error).
    pub async fn who_am_i(&self) -> Result<v1::WhoAmIResponse> {
        let request = v1::WhoAmIRequest {};
        self.call_newer(USER_CALL, Repeat::Always, request).await
    }
}
