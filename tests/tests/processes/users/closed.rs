//! A cluster that was never open, and all secrets that the test has used in it.

use std::fs;
use std::sync::Mutex;

use ticketrail_client::{Client, ClientOptions, Login};
use ticketrail_proto::v1::new_secret::Kind;
use ticketrail_proto::v1::{CreateUserRequest, NewSecret, Permission, Right};
use ticketrail_tests::cluster::{Cluster, NodeId};

/// The characters of a token before its secret part: `trk1_ID_`.
const PUBLIC_CHARACTERS: usize = 22;

pub(super) struct Closed {
    /// The test is logged in as `admin`.
    pub(super) cluster: Cluster,
    secrets: Mutex<Vec<String>>,
}

impl Closed {
    pub(super) async fn start() -> Self {
        Self::start_with("").await
    }

    /// `settings` are more sections of each node's file.
    pub(super) async fn start_with(settings: &str) -> Self {
        let (token, setting) = ticketrail_server::new_token();
        let users = format!("{settings}\n[users]\nfirst_admin_token_sha256 = \"{setting}\"");
        let cluster = Cluster::builder().links().config(&users).prepared().await;
        let file = cluster.folder().join("admin.token");
        fs::write(&file, &token).unwrap();
        cluster.log_in(Some(&file));
        cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
        for id in cluster.ids() {
            cluster.serves(id).await;
        }
        let secrets = Mutex::new(vec![token[PUBLIC_CHARACTERS..].to_owned()]);
        Self { cluster, secrets }
    }

    /// Makes a user with these rights on a queue; its token.
    pub(super) async fn user(&self, name: &str, rights: &[Right], queue: &str) -> String {
        let permissions = rights.iter().map(|right| permission(*right, queue));
        let token = self
            .create(name, permissions.collect(), Kind::Token(true))
            .await;
        self.keep_secret(&token[PUBLIC_CHARACTERS..]);
        token
    }

    /// Makes an administrator who has a password.
    pub(super) async fn person(&self, name: &str, password: &str) {
        self.keep_secret(password);
        let secret = Kind::Password(password.to_owned());
        self.create(name, vec![permission(Right::Admin, "")], secret)
            .await;
    }

    async fn create(&self, name: &str, permissions: Vec<Permission>, kind: Kind) -> String {
        let request = CreateUserRequest {
            name: name.to_owned(),
            permissions,
            secret: Some(NewSecret {
                kind: Some(kind),
                valid_for: None,
            }),
            ..CreateUserRequest::default()
        };
        let mut users = self.cluster.on(self.cluster.leader().await).users;
        users.create_user(request).await.unwrap().into_inner().token
    }

    /// A program that knows of one node.
    pub(super) async fn program(&self, node: NodeId, token: &str) -> Client {
        let options = ClientOptions::new().login(Login::Token(token.to_owned()));
        options.connect([self.cluster.address(node)]).await.unwrap()
    }

    /// In the end, this text must be nowhere.
    pub(super) fn keep_secret(&self, secret: &str) {
        self.secrets.lock().unwrap().push(secret.to_owned());
    }

    pub(super) fn secrets(&self) -> Vec<String> {
        self.secrets.lock().unwrap().clone()
    }
}

pub(super) fn permission(right: Right, name: &str) -> Permission {
    Permission {
        right: right.into(),
        name: name.to_owned(),
        ..Permission::default()
    }
}
