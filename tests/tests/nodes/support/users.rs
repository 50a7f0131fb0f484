//! Calls as a user.

use hyper::body::Incoming;
use hyper::header::{AUTHORIZATION, HeaderValue};
use hyper_util::rt::{TokioExecutor, TokioIo};
use ticketrail_proto::v1::new_secret::Kind;
use ticketrail_proto::v1::status_service_client::StatusServiceClient;
use ticketrail_proto::v1::user_service_client::UserServiceClient;
use tonic::body::Body;
use tower::ServiceExt;

use super::*;

/// Somebody who calls the nodes of a cluster. Each client has a connection of its own.
#[derive(Clone)]
pub(crate) struct User {
    /// Empty for `anonymous`.
    pub(crate) token: String,
    addresses: Vec<String>,
    connector: Option<Connector>,
}

macro_rules! clients {
    ($($name:ident: $client:ident),*) => {$(
        pub(crate) fn $name(&self, place: usize) -> $client<Channel> {
            $client::new(self.channel(place))
        }
    )*};
}

impl User {
    clients!(
        publisher: PublisherServiceClient,
        consumer: ConsumerServiceClient,
        topology: TopologyServiceClient,
        admin: QueueAdminServiceClient,
        dead_letters: DeadLetterServiceClient,
        messages: MessageServiceClient,
        statuses: StatusServiceClient,
        streams: StreamServiceClient,
        transactions: TransactionServiceClient,
        cluster: ClusterServiceClient,
        users: UserServiceClient
    );

    pub(crate) fn channel(&self, place: usize) -> Channel {
        let address = &self.addresses[place];
        let direct = match &self.connector {
            Some(connector) => over_tls(endpoint(address), connector.clone()),
            None => channel(address),
        };
        match self.token.as_str() {
            "" => direct,
            token => authorized(direct, &format!("Bearer {token}")),
        }
    }
}

impl Cluster {
    pub(crate) fn users(&self, place: usize) -> UserServiceClient<Channel> {
        UserServiceClient::new(self.channel(place))
    }

    pub(crate) fn anonymous(&self) -> User {
        self.with_token("")
    }

    pub(crate) fn with_token(&self, token: &str) -> User {
        let addresses = self.nodes.iter().map(|node| node.client_address.clone());
        User {
            token: token.to_owned(),
            addresses: addresses.collect(),
            connector: self.connector.clone(),
        }
    }

    /// Creates a user with a token.
    pub(crate) async fn user(&self, name: &str, permissions: &[v1::Permission]) -> User {
        let created = self.user_with(name, permissions, Kind::Token(true)).await;
        self.with_token(&created.token)
    }

    pub(crate) async fn user_with(
        &self,
        name: &str,
        permissions: &[v1::Permission],
        secret: Kind,
    ) -> v1::CreateUserResponse {
        let request = v1::CreateUserRequest {
            name: name.to_owned(),
            permissions: permissions.to_vec(),
            secret: Some(v1::NewSecret {
                kind: Some(secret),
                valid_for: None,
            }),
            ..Default::default()
        };
        let created = self.users(0).create_user(request).await;
        created.unwrap().into_inner()
    }

    pub(crate) async fn allow(&self, name: &str, permissions: &[v1::Permission]) {
        self.update_user(name, |update| update.allow = permissions.to_vec())
            .await;
    }

    pub(crate) async fn disallow(&self, name: &str, permissions: &[v1::Permission]) {
        self.update_user(name, |update| update.disallow = permissions.to_vec())
            .await;
    }

    pub(crate) async fn update_user(
        &self,
        name: &str,
        change: impl FnOnce(&mut v1::UpdateUserRequest),
    ) {
        let mut request = v1::UpdateUserRequest {
            name: name.to_owned(),
            ..Default::default()
        };
        change(&mut request);
        self.users(0).update_user(request).await.unwrap();
    }
}

/// A right on some names of the default namespace.
pub(crate) fn allow(right: v1::Right, name: &str) -> v1::Permission {
    allow_in("", right, name)
}

pub(crate) fn allow_in(namespace: &str, right: v1::Right, name: &str) -> v1::Permission {
    v1::Permission {
        right: right.into(),
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        group: String::new(),
    }
}

/// A channel whose calls go over `direct` with this `authorization`. An interceptor would give each client another type, so the calls
/// pass through a proxy in memory.
pub(crate) fn authorized(direct: Channel, authorization: &str) -> Channel {
    let authorization = HeaderValue::from_str(authorization).unwrap();
    let forward = hyper::service::service_fn(move |request: hyper::Request<Incoming>| {
        let mut request = request.map(Body::new);
        let headers = request.headers_mut();
        headers.insert(AUTHORIZATION, authorization.clone());
        direct.clone().oneshot(request)
    });
    endpoint("in-memory").connect_with_connector_lazy(tower::service_fn(move |_: Uri| {
        let (near, far) = tokio::io::duplex(1 << 16);
        let proxy = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
        tokio::spawn(proxy.serve_connection(TokioIo::new(far), forward.clone()));
        std::future::ready(Ok::<_, std::io::Error>(TokioIo::new(near)))
    }))
}
