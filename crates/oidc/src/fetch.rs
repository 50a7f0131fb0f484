//! Requests to a provider, each on its own connection. Redirects are not followed.

use std::error::Error;
use std::path::Path;
use std::pin::pin;

use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST, USER_AGENT};
use http::{Method, Request, StatusCode};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::client::conn::http1::handshake;
use hyper_util::rt::TokioIo;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use ticketrail_tls::connect_http1;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use url::{Position, Url};

use crate::limits::{ANSWER_BYTES_MAX, QUOTED_CHARS_MAX, REQUEST_TIME_MAX};
use crate::settings::{Server, read_text, safe_url};

/// What we need of a provider's discovery document. Kubernetes's has no endpoints.
#[derive(Deserialize)]
pub(crate) struct Discovery {
    issuer: String,
    pub(crate) jwks_uri: String,
    #[serde(default)]
    pub(crate) authorization_endpoint: String,
    #[serde(default)]
    pub(crate) token_endpoint: String,
    #[serde(default)]
    pub(crate) token_endpoint_auth_methods_supported: Vec<String>,
}

impl Server {
    pub(crate) async fn discover(&self) -> Result<Discovery, String> {
        let base = self.issuer.trim_end_matches('/');
        let url = format!("{base}/.well-known/openid-configuration");
        let found: Discovery = self.get(&url).await?;
        match found.issuer == self.issuer {
            true => Ok(found),
            false => Err(format!(
                "{url} names the issuer {}: write exactly that as `issuer`",
                quoted(&found.issuer)
            )),
        }
    }

    pub(crate) async fn get<T: DeserializeOwned>(&self, url: &str) -> Result<T, String> {
        let login = match &self.token_file {
            Some(path) => Some(format!("Bearer {}", read_secret(path).await?)),
            None => None,
        };
        match self.send(url, login, None).await? {
            (StatusCode::OK, body) => serde_json::from_slice(&body)
                .map_err(|why| format!("the answer of {url} cannot be read: {why}")),
            (status, _) => Err(format!("{url} answered {status}")),
        }
    }

    /// A POST if there is a form, or else a GET.
    pub(crate) async fn send(
        &self,
        url: &str,
        authorization: Option<String>,
        form: Option<String>,
    ) -> Result<(StatusCode, Bytes), String> {
        let url = safe_url(url).map_err(|why| format!("the address {} {why}", quoted(url)))?;
        let mut request = Request::get(&url[Position::BeforePath..Position::AfterQuery])
            .header(HOST, &url[Position::BeforeHost..Position::AfterPort])
            .header(ACCEPT, "application/json, application/jwk-set+json")
            .header(USER_AGENT, "ticketrail");
        if let Some(authorization) = authorization {
            request = request.header(AUTHORIZATION, authorization);
        }
        if form.is_some() {
            request = request
                .method(Method::POST)
                .header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        }
        let request = request.body(Full::from(form.unwrap_or_default()));
        let exchange = async { self.exchange(&url, request?).await };
        match timeout(REQUEST_TIME_MAX, exchange).await {
            Ok(answer) => answer.map_err(|why| format!("{url} cannot be reached: {why}")),
            Err(_) => Err(format!("{url} did not answer in time")),
        }
    }

    async fn exchange(
        &self,
        url: &Url,
        request: Request<Full<Bytes>>,
    ) -> Result<(StatusCode, Bytes), Box<dyn Error + Send + Sync>> {
        let server = self.clone();
        let trust = match url.scheme() {
            "https" => Some(spawn_blocking(move || server.trust()).await??),
            _ => None,
        };
        let port = url.port_or_known_default().unwrap_or_default();
        let stream = connect_http1(url.host_str().unwrap_or_default(), port, trust).await?;
        let (mut sender, connection) = handshake(TokioIo::new(stream)).await?;
        let mut answer = pin!(async move {
            let (head, body) = sender.send_request(request).await?.into_parts();
            let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await?;
            Ok((head.status, body.to_bytes()))
        });
        tokio::select! {
            answer = &mut answer => answer,
            // The answer may be complete, and otherwise it has the connection's error.
            _ = connection => answer.await,
        }
    }
}

pub(crate) async fn read_secret(path: &Path) -> Result<String, String> {
    let path = path.to_owned();
    let read = spawn_blocking(move || read_text(&path)).await;
    Ok(read.map_err(|why| why.to_string())??.trim().to_owned())
}

/// Quotes a text from outside in an error, on one line and with a bounded length.
pub(crate) fn quoted(text: &str) -> String {
    let printable = |letter: char| if letter.is_control() { '?' } else { letter };
    let kept = String::from_iter(text.chars().take(QUOTED_CHARS_MAX).map(printable));
    format!("`{kept}`")
}
