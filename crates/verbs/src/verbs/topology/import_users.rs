//! `ticketrail topology import --users`: creates the users of RabbitMQ's export, and changes none that exists.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use ticketrail_client::proto::{CreateUserRequest, Permission, Secret, User};
use ticketrail_client::{ANONYMOUS, Error, Reason};
use ticketrail_rabbitmq::{ImportedUser, LeftOut, Withheld};

use super::import::STATE_VERSION_OF_RELEASE_0_4_0;
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::invocation::secret::check_private;
use crate::show::{self, user as shown};

/// The users that the import has created, or would create.
pub(super) struct Users {
    /// The name and the permissions of each.
    pub(super) created: Vec<(String, Vec<Permission>)>,
    pub(super) left_out: Vec<LeftOut>,
    /// Whether --strict is satisfied.
    pub(super) is_complete: bool,
    existing: BTreeMap<String, User>,
    /// The login names that stand for no user. Creating one would lock out the programs that send it with any password.
    anonymous_names: BTreeSet<String>,
}

impl Users {
    /// Fails before anything is created unless the caller is an administrator, and the cluster can take password hashes.
    pub(super) async fn prepare(context: &Context) -> Result<Self> {
        let client = &context.client;
        check_private(client)?;
        let existing = client.users().await.map_err(Failure::before_change)?;
        let cluster = client.cluster().await.map_err(Failure::before_change)?;
        let mut settings = cluster.shared_settings.iter();
        let names = settings
            .find(|setting| setting.name == "users.anonymous_names")
            .filter(|_| cluster.state_machine_version != STATE_VERSION_OF_RELEASE_0_4_0)
            .and_then(|setting| serde_json::from_str::<BTreeSet<String>>(&setting.value_json).ok());
        let Some(mut anonymous_names) = names else {
            let text = "--users must wait until the cluster is upgraded to release 0.5.0: `ticketrail cluster status` says what it waits for";
            return Err(Failure::Refused(text.to_owned()));
        };
        anonymous_names.extend(["guest", ANONYMOUS].map(str::to_owned));
        Ok(Self {
            created: Vec::new(),
            left_out: Vec::new(),
            is_complete: true,
            existing: existing
                .into_iter()
                .map(|user| (user.name.clone(), user))
                .collect(),
            anonymous_names,
        })
    }

    /// Creates one user at a time: each costs a run of Argon2, for which logins wait, too.
    pub(super) async fn import(
        &mut self,
        context: &Context,
        users: Vec<ImportedUser>,
        dry_run: bool,
    ) -> Result<(), Error> {
        for user in users {
            let subject = format!("user `{}`", user.name);
            if self.anonymous_names.contains(&user.name) {
                let why = "this name stands for clients without a login; give its programs a user of another name";
                self.left_out.push(LeftOut::new(subject, why));
                continue;
            }
            let request = match user.request {
                Ok(request) => request,
                Err(why) => {
                    self.lack(subject, why);
                    continue;
                }
            };
            if let Some(there) = self.existing.get(&user.name) {
                self.is_complete &= is_imported(there, &request);
                let why = "it exists, and keeps its credentials and permissions";
                self.left_out.push(LeftOut::new(&subject, why));
            } else {
                let permissions = request.permissions.clone();
                let answer = match dry_run {
                    true => Ok(()),
                    false => context.client.create_user(request).await.map(drop),
                };
                match answer {
                    Ok(()) => self.created.push((user.name.clone(), permissions)),
                    Err(error)
                        if error.is(Reason::UserExists) || error.is(Reason::InvalidField) =>
                    {
                        self.lack(subject, error.message());
                        continue;
                    }
                    Err(error) => return Err(error),
                }
            }
            for withheld in &user.withheld {
                let why = with_remedy(withheld, &user.name, &context.global.namespace);
                self.lack(format!("{subject}: {}", withheld.what), why);
            }
            for tag in &user.unused_tags {
                let why = "it gives no permission here; grant `admin`, `watch` or others with `ticketrail user allow`";
                self.left_out
                    .push(LeftOut::new(format!("{subject}: its tag `{tag}`"), why));
            }
        }
        Ok(())
    }

    /// One line for each created user, with what it may do.
    pub(super) fn lines(&self) -> Vec<String> {
        let line = |(name, permissions): &(String, Vec<Permission>)| {
            let grants = Vec::from_iter(
                shown::grants(permissions)
                    .iter()
                    .map(shown::Grant::in_words),
            );
            match grants.is_empty() {
                true => format!("+ user {}, without permissions", show::name(name)),
                false => format!("+ user {}, who may {}", show::name(name), grants.join("; ")),
            }
        };
        self.created.iter().map(line).collect()
    }

    pub(super) fn json(&self) -> Value {
        let created = self.created.iter().map(|(name, permissions)| {
            json!({ "name": name, "permissions": shown::permissions_json(permissions) })
        });
        json!({ "created": Vec::from_iter(created), "left_out": self.left_out })
    }

    /// Says what these users change for programs, and where the cluster is more open than RabbitMQ.
    pub(super) fn advise(&self, context: &Context) {
        if self.created.is_empty() {
            return;
        }
        context.advise(
            "passwords need `amqps://` outside of loopback, and a login name that is neither a user nor in `users.anonymous_names` is refused",
        );
        context.advise(
            "unlike in RabbitMQ, whoever may publish or consume may also have a server-named exclusive queue, and a consumer may reply to one",
        );
        let anonymous = self.existing.get(ANONYMOUS);
        if anonymous.is_some_and(|user| !user.permissions.is_empty()) {
            context.advise("warning: clients without a login still have permissions: `ticketrail user show anonymous`");
        }
    }

    fn lack(&mut self, what: String, why: impl Into<String>) {
        self.is_complete = false;
        self.left_out.push(LeftOut::new(what, why));
    }
}

/// Whether an existing user has what an earlier run of this import gave it. Hashes cannot be compared.
fn is_imported(user: &User, request: &CreateUserRequest) -> bool {
    let has_hash = |secret: &Secret| secret.imported_hash().word().is_some();
    let mut wanted = request.permissions.iter();
    user.secrets.iter().any(has_hash) && wanted.all(|one| user.permissions.contains(one))
}

/// The reason, with the commands that would allow it. `here` is the namespace that applies without --namespace.
fn with_remedy(withheld: &Withheld, user: &str, here: &str) -> String {
    let grants = shown::grants(&withheld.remedy);
    let commands = Vec::from_iter(
        grants
            .iter()
            .map(|grant| grant.command("allow", user, here)),
    );
    match commands.is_empty() {
        true => withheld.why.clone(),
        false => format!("{}; to allow that: {}", withheld.why, commands.join("; ")),
    }
}
