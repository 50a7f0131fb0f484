//! Users, the audit log and quotas.

use ticketrail_proto::v1::*;

use super::Asking;

impl Asking {
    /// Changes are refused by name, so that no older node lets in what a newer one refuses. Reads know of `anonymous` alone.
    pub(super) async fn users(&mut self) {
        let mut users = self.clients.users.clone();
        // A node would send no token over this connection, which has no TLS.
        let certificate = |which: &str| {
            let name = format!("{which} of {}", self.name);
            with!(NewSecret {
                kind: new_secret::Kind::CertificateName(name)
            })
        };
        let (first, second) = (certificate("first"), certificate("second"));
        let publish = with!(Permission {
            right: Right::Publish,
            name: "orders"
        });

        let create = with!(CreateUserRequest {
            name: &self.name,
            secret: first
        });
        self.expect(3, "a user", users.create_user(create).await);
        let update = with!(UpdateUserRequest {
            name: &self.name,
            allow: [publish.clone()]
        });
        self.expect(3, "a user", users.update_user(update).await);
        // An older cluster has no other user.
        let user = match self.version {
            ..3 => "anonymous",
            _ => &self.name,
        };
        if self.version >= 3 {
            let allow = [with!(Permission {
                right: Right::Redrive,
                name: "orders"
            })];
            let narrow = with!(UpdateUserRequest {
                name: user,
                allow: allow
            });
            self.expect(4, "redrive", users.update_user(narrow).await);
            let home = with!(UpdateUserRequest {
                name: user,
                home: "default".to_owned()
            });
            self.expect(5, "home", users.update_user(home).await);
        }
        let add = with!(AddSecretRequest {
            user: user,
            secret: second
        });
        let added = users.add_secret(add).await;
        let secret_id = added
            .as_ref()
            .map_or("0123456789abcdef", |added| &added.get_ref().secret_id);
        let end = with!(EndSecretRequest {
            user: user,
            secret_id: secret_id
        });
        self.expect(3, "a user", added);
        self.expect(3, "a user", users.end_secret(end).await);
        let delete = DeleteUserRequest {
            name: self.name.clone(),
        };
        self.expect(3, "a user", users.delete_user(delete).await);

        let me = users.who_am_i(WhoAmIRequest {}).await.unwrap().into_inner();
        assert!(me.open, "{me:?}");
        assert_eq!(me.user.unwrap().name, "anonymous");
        let get = GetUserRequest {
            name: "anonymous".to_owned(),
        };
        self.expect(1, "a user", users.get_user(get).await);
        let list = ListUsersRequest::default();
        self.expect(1, "the users", users.list_users(list).await);
        let explain = ExplainAccessRequest {
            user: "anonymous".to_owned(),
            wanted: Some(publish),
        };
        let explained = users.explain_access(explain).await.unwrap();
        assert!(explained.get_ref().allowed, "{explained:?}");
        let activity = GetLoginActivityRequest::default();
        self.expect(1, "logins", users.get_login_activity(activity).await);
        let audit = ListAuditEntriesRequest::default();
        let audit = users.list_audit_entries(audit).await.unwrap().into_inner();
        assert_eq!(audit.entries.is_empty(), self.version < 3, "{audit:?}");
    }

    pub(super) async fn quotas(&mut self) {
        let mut topology = self.clients.topology.clone();
        let namespace = format!("{} with a quota", self.name);
        let create = with!(CreateNamespaceRequest { name: &namespace });
        topology.create_namespace(create).await.unwrap();
        let set = with!(SetQuotaRequest {
            namespace: namespace,
            max_queues: 5
        });
        self.expect(3, "a quota", topology.set_quota(set).await);
    }
}
