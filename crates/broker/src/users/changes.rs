//! Creating, changing and deleting a user.

use std::sync::Arc;

use ticketrail_core::command::{CreateUser, DeleteUser, UpdateUser};
use ticketrail_core::limits::{
    DESCRIPTION_BYTES_MAX, NAME_BYTES_MAX, PATTERN_BYTES_MAX, PERMISSIONS_MAX,
};
use ticketrail_core::{ANONYMOUS, Command, Outcome, Permission, Right, SecretId, UserRow};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::check_user_name;
use super::secrets::SecretRequest;
use crate::broker::AuthorizedBroker;
use crate::broker::state::{Committed, done};
use crate::input::check;
use crate::input::valid::Valid;

/// A user to create.
#[derive(Debug)]
pub struct NewUser {
    /// Its name.
    pub name: String,
    /// A human-readable description.
    pub description: String,
    /// What it may do.
    pub permissions: Vec<Permission>,
    /// Its first secret.
    pub secret: Option<SecretRequest>,
    /// The maximum number of its connections on each node; 0 means no limit of its own.
    pub max_connections: u32,
    /// Its namespace where a protocol names none; empty for none.
    pub home: String,
}

/// A user after a call. It has no `Debug`, since it may hold a token.
pub struct ChangedUser {
    /// The user.
    pub user: Arc<UserRow>,
    /// Whether the call changed the user.
    pub changed: bool,
    /// The secret that the call has added.
    pub secret: Option<SecretId>,
    /// The text of that secret, if the node has generated it.
    pub issued: Issued,
}

/// The text of a generated secret, which is stored nowhere. The field of any other kind is empty.
#[derive(Default)]
pub struct Issued {
    /// A token.
    pub token: String,
    /// The secret of an access key.
    pub secret_access_key: String,
}

impl AuthorizedBroker {
    /// Creates a user.
    ///
    /// # Errors
    /// The name is taken; a field is wrong; no leader in time.
    pub async fn create_user(
        &self,
        Valid(new): Valid<NewUser>,
        deadline: Instant,
    ) -> Result<Committed<ChangedUser>, Problem> {
        self.caller().require_admin().await?;
        check_user_name(&new.name, "name")?;
        check::at_most(new.description.len(), DESCRIPTION_BYTES_MAX, "description")?;
        check::at_most(new.home.len(), NAME_BYTES_MAX, "home")?;
        check_permissions(&new.permissions, "permissions")?;
        let made = match &new.secret {
            Some(request) => Some(self.make_secret(request, &new.name, None, deadline).await?),
            None => None,
        };
        let mut words = Vec::from_iter(made.as_ref().map(|made| format!("with {}", made.words())));
        words.extend(permission_words("allowed", &new.permissions));
        words.extend((!new.home.is_empty()).then(|| home_words(&new.home)));
        let (secret, issued) = made.map(|made| (made.secret, made.issued)).unzip();
        let id = secret.as_ref().map(|secret| secret.id);
        let command = Command::CreateUser(CreateUser {
            name: new.name.clone(),
            description: new.description,
            permissions: new.permissions,
            secret,
            max_connections: new.max_connections,
            home: new.home,
            key: self.broker().random(),
        });
        let change = self.change_user("CreateUser", &new.name, words, command, deadline);
        let mut committed = change.await?;
        (committed.value.secret, committed.value.issued) = (id, issued.unwrap_or_default());
        Ok(committed)
    }

    /// Changes a user.
    ///
    /// # Errors
    /// No such user; `LAST_ADMIN`; `WOULD_LOCK_OUT`; a field is wrong; no leader in time.
    pub async fn update_user(
        &self,
        Valid(update): Valid<UpdateUser>,
        deadline: Instant,
    ) -> Result<Committed<ChangedUser>, Problem> {
        self.caller().require_admin().await?;
        check_user_name(&update.name, "name")?;
        let description = update.description.as_deref().unwrap_or_default();
        check::at_most(description.len(), DESCRIPTION_BYTES_MAX, "description")?;
        let home = update.home.as_deref().unwrap_or_default();
        check::at_most(home.len(), NAME_BYTES_MAX, "home")?;
        check_permissions(&update.allow, "allow")?;
        check_permissions(&update.disallow, "disallow")?;
        let admin = Permission::everywhere(Right::Admin);
        let takes_admin = update.replace_permissions || update.disallow.contains(&admin);
        if takes_admin && !update.allow.contains(&admin) {
            self.refuse_to_lock_out(&update.name)?;
        }
        let (name, words) = (update.name.clone(), update_words(&update));
        let command = Command::UpdateUser(update);
        self.change_user("UpdateUser", &name, words, command, deadline)
            .await
    }

    /// Deletes a user. The built-in user `anonymous` is not deleted, but loses all its rights.
    ///
    /// # Errors
    /// No such user; `LAST_ADMIN`; `WOULD_LOCK_OUT`; no leader in time.
    pub async fn delete_user(
        &self,
        name: &str,
        deadline: Instant,
    ) -> Result<Committed<()>, Problem> {
        self.caller().require_admin().await?;
        check_user_name(name, "name")?;
        self.refuse_to_lock_out(name)?;
        let caller = self.caller();
        let act = caller.act_in_cluster("DeleteUser", name, String::new());
        let name = name.to_owned();
        let command = Command::DeleteUser(DeleteUser { name });
        self.write_audited(act, command, deadline, done).await
    }

    pub(super) async fn change_user(
        &self,
        action: &'static str,
        name: &str,
        words: Vec<String>,
        command: Command,
        deadline: Instant,
    ) -> Result<Committed<ChangedUser>, Problem> {
        let act = self.caller().act_in_cluster(action, name, words.join("; "));
        let changed = |outcome: &Outcome| match outcome {
            Outcome::UserChanged { user, changed } => Some(ChangedUser {
                user: Arc::clone(user),
                changed: *changed,
                secret: None,
                issued: Issued::default(),
            }),
            _ => None,
        };
        self.write_audited(act, command, deadline, changed).await
    }

    /// Stops an anonymous caller from taking admin rights away from `anonymous`. Having to log in first proves that a login works.
    fn refuse_to_lock_out(&self, loses_admin: &str) -> Result<(), Problem> {
        match loses_admin == ANONYMOUS && self.caller().is_anonymous() {
            true => Err(Problem::would_lock_out()),
            false => Ok(()),
        }
    }
}

/// Checks size limits, so that oversized permissions never enter the log. The state machine does the remaining validation.
fn check_permissions(permissions: &[Permission], field: &str) -> Result<(), Problem> {
    if permissions.len() > PERMISSIONS_MAX {
        let must = format!("up to {PERMISSIONS_MAX} for a user");
        return Err(Problem::invalid_field(field, must));
    }
    for (place, one) in permissions.iter().enumerate() {
        for (part, text) in [
            ("namespace", &one.namespace),
            ("name", &one.name),
            ("group", &one.group),
        ] {
            let field = format!("{field}[{place}].{part}");
            check::at_most(text.len(), PATTERN_BYTES_MAX, &field)?;
        }
    }
    Ok(())
}

fn update_words(update: &UpdateUser) -> Vec<String> {
    let state = |disabled| if disabled { "disabled" } else { "enabled" };
    let words = [
        update.disabled.map(|disabled| state(disabled).to_owned()),
        (update.replace_permissions).then(|| "disallowed everything".to_owned()),
        permission_words("disallowed", &update.disallow),
        permission_words("allowed", &update.allow),
        (update.max_connections).map(|max| format!("max_connections {max}")),
        update.home.as_deref().map(home_words),
        (update.description.as_ref()).map(|_| "description".to_owned()),
    ];
    words.into_iter().flatten().collect()
}

fn home_words(home: &str) -> String {
    match home {
        "" => "no home".to_owned(),
        _ => format!("home `{home}`"),
    }
}

fn permission_words(verb: &str, permissions: &[Permission]) -> Option<String> {
    let words = |one: &Permission| {
        let (right, name, namespace) = (one.right.word(), &one.name, &one.namespace);
        match (one.right.is_cluster_wide(), one.group.as_str()) {
            (true, _) => right.to_owned(),
            (_, "") => format!("{right} `{name}` in `{namespace}`"),
            (_, group) => format!("{right} group `{group}` of `{name}` in `{namespace}`"),
        }
    };
    let all: Vec<String> = permissions.iter().map(words).collect();
    (!all.is_empty()).then(|| format!("{verb} {}", all.join(", ")))
}
