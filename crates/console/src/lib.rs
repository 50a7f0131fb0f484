//! The console: pages that show what a cluster does, and a playground to learn by trying.
//!
//! It is an HTTP server, and a client of the public API like any other, with no special access: whatever a page shows or does,
//! a program can see and do. `ticketrail console` runs it anywhere; `dev` starts one beside its nodes, and `serve` where it is
//! configured. The pages are in `pages/`, embedded in the program: plain ES modules, no build step, nothing from the network.
//!
//! A folder uses only folders that stand before it in this table. What the command line does alike is in `ticketrail-views`.
//!
//! | folder | subject |
//! | --- | --- |
//! | `mutex` | locking that ignores poisoning |
//! | `http` | HTTP and HTTPS on one port, credentials, answers and their cache |
//! | `pages` | the embedded files |
//! | `live` | polls the cluster once for all pages of a user |
//! | `shared` | the state of one login, and that of the whole console |
//! | `playground` | real producers and workers to try things with |
//! | `api` | what pages read and do |
//! | `login` | as which user a request reaches the cluster |
//! | `guard` | who may ask at all |
//!
//! Start reading at [`Console::serve`].

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod api;
mod guard;
mod http;
mod live;
mod login;
mod mutex;
mod pages;
mod playground;
mod shared;

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::middleware::from_fn_with_state;
use ticketrail_client::Client;
use ticketrail_oidc::CodeFlow;
use ticketrail_tls::Certificates;
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use guard::{Gate, Guard};
use http::acceptor::{Acceptor, Arrival};
use http::credentials::CookieSuffix;
use http::listener::Bounded;
use http::redirect;
use live::LiveViews;
use login::Logins;
use playground::Playgrounds;
use shared::ConsoleState;

pub use shared::NodeOrder;

/// How long playgrounds may take to clean up at the end.
const CLEANUP_MAX: Duration = Duration::from_secs(5);

/// Where the console listens, and whether it can stop and start nodes.
#[derive(Debug)]
pub struct Options {
    /// The address to listen on. If other machines can reach it, visitors need the token from [`Console::address`], or a login.
    pub listen: SocketAddr,
    /// The channel for orders to stop and start nodes, if that is possible.
    pub nodes: Option<mpsc::Sender<NodeOrder>>,
}

/// A console that has bound its port, and is ready to [`serve`](Self::serve).
#[derive(Debug)]
pub struct Console {
    listener: TcpListener,
    may_stay: fn() -> bool,
    listen: SocketAddr,
    token: Option<String>,
    lends_login: bool,
    certificates: Option<Certificates>,
    providers: Option<(PathBuf, Vec<CodeFlow>)>,
    nodes: Option<mpsc::Sender<NodeOrder>>,
    client: Client,
    recorders: Vec<Client>,
}

impl Console {
    /// Binds the console's port. `client` determines the cluster, and the namespace that is shown first.
    ///
    /// If the client has a login, a console on loopback acts as that user for anyone with the console's token. A console on another address
    /// uses that login only to record the charts.
    ///
    /// # Errors
    /// The address is in use or is not this machine's; or other machines can reach it, and the client uses a node's admin socket.
    pub async fn bind(client: Client, options: Options) -> io::Result<Self> {
        let listener = TcpListener::bind(options.listen).await?;
        let listen = listener.local_addr()?;
        let is_local = listen.ip().is_loopback();
        let is_on_socket = client.endpoints().any(|one| one.starts_with("unix:"));
        let recorders = vec![client.clone()];
        let client = match (is_local, is_on_socket) {
            (true, _) => client,
            (false, false) => client.with_login(None).map_err(io::Error::other)?,
            (false, true) => {
                return Err(io::Error::other(
                    "a console on a node's admin socket would make everybody an administrator: let it listen on loopback, or give it the node's address",
                ));
            }
        };
        let lends_login = is_on_socket || client.has_login();
        Ok(Self {
            token: (!is_local || lends_login).then(http::credentials::fresh_token),
            lends_login,
            certificates: None,
            providers: None,
            listener,
            listen,
            nodes: options.nodes,
            client,
            recorders,
            may_stay: || true,
        })
    }

    /// Closes each new connection at once while `may_stay` returns false: for a console that shares its open files with a node.
    #[must_use]
    pub fn admitting_while(self, may_stay: fn() -> bool) -> Self {
        Self { may_stay, ..self }
    }

    /// Records the chart history with `recorders`, such as clients of the nodes' admin sockets, instead of the console's own client.
    /// These clients never serve a request, and each user sees the history of only those queues that the user may watch.
    #[must_use]
    pub fn recording_with(self, recorders: Vec<Client>) -> Self {
        Self { recorders, ..self }
    }

    /// Also serves HTTPS, on the same port. While the cluster requires TLS, plain HTTP is served only to this machine.
    /// The caller is responsible for reloading the certificates.
    #[must_use]
    pub fn with_certificates(self, certificates: Certificates) -> Self {
        Self {
            certificates: Some(certificates),
            ..self
        }
    }

    /// Offers single sign-on at the providers of this file, which is read again for each login.
    ///
    /// # Errors
    /// The file has a mistake.
    pub async fn with_providers(self, file: PathBuf) -> io::Result<Self> {
        let flows = CodeFlow::all_in(file.clone()).await;
        Ok(Self {
            providers: Some((file, flows.map_err(io::Error::other)?)),
            ..self
        })
    }

    /// What to open in a browser. A console that listens on all addresses gives the loopback one, and has a [`hint`](Self::hint).
    #[must_use]
    pub fn address(&self) -> String {
        let ip = match self.listen.ip() {
            IpAddr::V4(Ipv4Addr::UNSPECIFIED) => Ipv4Addr::LOCALHOST.into(),
            IpAddr::V6(Ipv6Addr::UNSPECIFIED) => Ipv6Addr::LOCALHOST.into(),
            ip => ip,
        };
        let mut at = self.listen;
        at.set_ip(ip);
        let scheme = match self.certificates {
            Some(_) => "https",
            None => "http",
        };
        match &self.token {
            None => format!("{scheme}://{at}"),
            Some(token) => format!("{scheme}://{at}/?token={token}"),
        }
    }

    /// How to open the console where [`address`](Self::address) does not work as it is.
    #[must_use]
    pub fn hint(&self) -> Option<&'static str> {
        let ip = self.listen.ip();
        match self.certificates {
            None => ip.is_unspecified().then_some(
                "from another machine, use this machine's name or address with the same port and token",
            ),
            Some(_) if ip.is_loopback() => {
                Some("if the browser does not accept the certificate, http:// works, too")
            }
            Some(_) => Some(
                "use a name or address that the certificate has, with the same port and token; the browser must trust its CA",
            ),
        }
    }

    /// Serves the pages until `stop` resolves.
    ///
    /// # Errors
    /// An endpoint of the client is invalid, or the listener failed.
    pub async fn serve(self, stop: impl Future<Output = ()>) -> io::Result<()> {
        let playgrounds = Playgrounds::default();
        let suffix = CookieSuffix::new((self.listen, Vec::from_iter(self.client.endpoints())));
        let console = Arc::new(ConsoleState {
            looks: LiveViews::default(),
            record: Mutex::default(),
            nodes: self.nodes,
        });
        let (logins, requires_tls) = Logins::new(
            self.client,
            Arc::clone(&console),
            suffix.clone(),
            self.providers,
        )
        .map_err(io::Error::other)?;
        let logins = Arc::new(logins);
        let gate = Arc::new(Gate {
            guard: Guard::new(self.token, suffix),
            logins: Arc::clone(&logins),
            lends_login: self.lends_login,
        });
        let mut routes = api::routes(playgrounds.clone())
            .merge(login::routes(Arc::clone(&logins)))
            .merge(pages::routes())
            .layer(from_fn_with_state(Arc::clone(&logins), login::admit))
            .layer(from_fn_with_state(gate, guard::check));
        if self.certificates.is_some() {
            // The redirect must run before the guard, which would otherwise set the token's cookie over plain HTTP.
            routes = routes.layer(from_fn_with_state(requires_tls, redirect::check));
        }
        let acceptor = Acceptor::new(
            Bounded::new(self.listener, self.may_stay),
            self.certificates,
        );
        let routes = routes.into_make_service_with_connect_info::<Arrival>();
        let served = async { axum::serve(acceptor, routes).await };
        let result = tokio::select! {
            served = served => served,
            () = stop => Ok(()),
            never = logins.keep_sweeping() => match never {},
            never = live::keep_recording(&self.recorders, &console.record, &console.looks) => match never {},
        };
        // Stopping the server ends the event streams, but the playgrounds' resources in the cluster must be deleted explicitly.
        let cleanup = tokio::time::timeout(CLEANUP_MAX, playgrounds.end());
        if cleanup.await.is_err() {
            tracing::debug!("a playground is left to be cleaned up by the next console");
        }
        result
    }
}
