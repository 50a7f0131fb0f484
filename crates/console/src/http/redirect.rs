//! Redirects HTTP requests from other machines to HTTPS while the cluster requires TLS. Otherwise the console would expose unencrypted
//! the data that nodes serve only over TLS. Only a console with certificates redirects.

use std::time::Duration;

use axum::body::Body;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_TYPE, HOST, LOCATION};
use axum::http::uri::{Authority, PathAndQuery};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use futures::StreamExt;
use tokio::sync::watch;
use tokio::time::timeout;

use super::acceptor::Arrival;

/// How long an HTTP request waits for a node's first report of the TLS policy. If none arrives, TLS is assumed to be required.
const POLICY_WAIT_MAX: Duration = Duration::from_secs(3);
const WHY: &str =
    "the cluster requires TLS, or no node has answered yet: open the console with https://\n";

/// Whether the cluster requires clients to use TLS, as last reported. `None` until a node has answered. Assumed true for a cluster that
/// requires logins: it hides its policy from anonymous clients, and logins are never sent unencrypted.
pub(crate) type RequiresTls = watch::Receiver<Option<bool>>;

pub(crate) async fn check(
    State(mut requires_tls): State<RequiresTls>,
    ConnectInfo(arrival): ConnectInfo<Arrival>,
    request: Request,
    next: Next,
) -> Response {
    if arrival.is_private() {
        return next.run(request).await;
    }
    let known = timeout(POLICY_WAIT_MAX, requires_tls.wait_for(Option::is_some));
    let allows_plain = matches!(known.await, Ok(Ok(known)) if *known == Some(false));
    if !allows_plain {
        return to_https(&request);
    }
    let response = next.run(request).await;
    let kind = response.headers().get(CONTENT_TYPE);
    if kind.is_none_or(|kind| kind != "text/event-stream") {
        return response;
    }
    // An event stream may stay open for days, so end it as soon as TLS becomes required.
    let required = async move {
        // Ignore the error: it means that the console is shutting down, so the stream should end anyway.
        let _ = requires_tls.wait_for(|known| *known == Some(true)).await;
    };
    response.map(|body| Body::from_stream(body.into_data_stream().take_until(required)))
}

/// Redirects the request to HTTPS. The redirect is temporary, because the cluster may stop requiring TLS.
fn to_https(request: &Request) -> Response {
    let host = request.headers().get(HOST);
    let Some(host) = host.and_then(|host| Authority::try_from(host.as_bytes()).ok()) else {
        return (StatusCode::BAD_REQUEST, WHY).into_response();
    };
    let path = request.uri().path_and_query().map(PathAndQuery::as_str);
    let path = path.filter(|path| path.starts_with('/')).unwrap_or("/");
    let location = [(LOCATION, format!("https://{host}{path}"))];
    (StatusCode::TEMPORARY_REDIRECT, location, WHY).into_response()
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::net::{IpAddr, Ipv4Addr};

    use axum::response::sse::{Event, Sse};
    use axum::routing::get;
    use axum::{Extension, Router, middleware};
    use futures::stream;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(30);
    const PAGE: &str = "GET /page?q=1 HTTP/1.0\r\nhost: broker.example:7490\r\n\r\n";
    const FROM_AFAR: Arrival = Arrival {
        is_encrypted: false,
        from: IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)),
    };

    /// Sends a request to a server that treats it as having arrived in the given way.
    async fn ask(
        request: &str,
        arrival: Arrival,
        policy: &watch::Sender<Option<bool>>,
    ) -> TcpStream {
        let endless = async || Sse::new(stream::pending::<Result<Event, Infallible>>());
        let routes = Router::new()
            .route("/page", get(async || "secret"))
            .route("/stream", get(endless))
            .layer(middleware::from_fn_with_state(policy.subscribe(), check))
            .layer(Extension(ConnectInfo(arrival)));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut stream = TcpStream::connect(listener.local_addr().unwrap())
            .await
            .unwrap();
        tokio::spawn(async { axum::serve(listener, routes).await });
        stream.write_all(request.as_bytes()).await.unwrap();
        stream
    }

    async fn answer(mut stream: TcpStream) -> String {
        let mut answer = String::new();
        let ended = timeout(PATIENCE, stream.read_to_string(&mut answer)).await;
        ended.expect("it ends").unwrap();
        answer
    }

    #[tokio::test]
    async fn only_plain_requests_from_afar_are_redirected_and_only_while_tls_is_required() {
        for (is_encrypted, is_from_loopback, is_required, is_served) in [
            (false, false, false, true),
            (false, false, true, false),
            (true, false, true, true),
            (false, true, true, true),
        ] {
            let from = match is_from_loopback {
                true => Ipv4Addr::LOCALHOST.into(),
                false => FROM_AFAR.from,
            };
            let arrival = Arrival { is_encrypted, from };
            let policy = watch::Sender::new(Some(is_required));
            let answer = answer(ask(PAGE, arrival, &policy).await).await;
            assert_eq!(
                answer.contains("secret"),
                is_served,
                "{arrival:?}: {answer}"
            );
            let leads_on = answer.contains("location: https://broker.example:7490/page?q=1\r\n");
            assert_eq!(leads_on && answer.contains(" 307 "), !is_served, "{answer}");
        }
    }

    #[tokio::test]
    async fn without_a_host_or_a_known_policy_nothing_is_served() {
        let required = watch::Sender::new(Some(true));
        let nameless = ask("GET /page HTTP/1.0\r\n\r\n", FROM_AFAR, &required).await;
        assert!(answer(nameless).await.contains(" 400 "));
        // The sender is dropped immediately, so the request does not wait for a TLS policy.
        let unknown = ask(PAGE, FROM_AFAR, &watch::Sender::new(None)).await;
        assert!(answer(unknown).await.contains(" 307 "));
    }

    #[tokio::test]
    async fn a_plain_stream_ends_when_tls_is_required() {
        let policy = watch::Sender::new(Some(false));
        let mut stream = ask("GET /stream HTTP/1.0\r\n\r\n", FROM_AFAR, &policy).await;
        stream.read_u8().await.unwrap();
        policy.send_replace(Some(true));
        assert!(answer(stream).await.contains(" 200 "));
    }
}
