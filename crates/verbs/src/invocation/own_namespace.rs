//! Chooses a namespace when the command names none, and the user has a home or no permission in `default`.

use std::collections::BTreeSet;
use std::time::Duration;

use ticketrail_client::Reason;

use super::Context;
use super::rights::matches;
use crate::args::By;
use crate::contexts::ContextsFile;
use crate::failure::Result;
use crate::show;

/// The time limit for looking up the user. After it, the command runs in `default` and handles a slow cluster itself.
const ANSWER_MAX: Duration = Duration::from_secs(3);

impl Context {
    /// If no namespace was named, switches to the user's home. Without one, and without rights in `default`, switches to their only
    /// namespace, or lists their namespaces.
    pub(crate) async fn in_own_namespace(mut self) -> Result<Self> {
        if !self.client.has_login() || self.names_namespace()? {
            return Ok(self);
        }
        let user = match tokio::time::timeout(ANSWER_MAX, self.client.who_am_i()).await {
            Ok(Ok(me)) => me.user.unwrap_or_default(),
            // Fail now, so that a wrong password counts as only one failed login.
            Ok(Err(error)) if error.is(Reason::NotLoggedIn) => return Err(error.into()),
            _ => return Ok(self),
        };
        if !user.home.is_empty() {
            let text = format!("using your home namespace `{}`", show::name(&user.home));
            self.show.note(&text);
            self.switch_to(&user.home);
            return Ok(self);
        }
        let on_names = user
            .permissions
            .iter()
            .filter(|one| !matches!(one.right().word(), "backup" | "audit" | "impersonate"));
        let own: BTreeSet<&str> = on_names.map(|one| one.namespace.as_str()).collect();
        if own.is_empty() || own.iter().any(|pattern| matches(pattern, "default")) {
            return Ok(self);
        }
        let names =
            Vec::from_iter(own.iter().map(|name| format!("`{}`", show::name(name)))).join(", ");
        let text = match own
            .first()
            .filter(|only| own.len() == 1 && !only.ends_with('*'))
        {
            Some(&only) => {
                self.switch_to(only);
                format!("using namespace {names}, the only one in which you have permissions")
            }
            None => format!(
                "you have no permission in namespace `default`, only in {names}: choose one with --namespace"
            ),
        };
        self.show.note(&text);
        Ok(self)
    }

    fn switch_to(&mut self, namespace: &str) {
        self.client = self.client.with_namespace(namespace);
        namespace.clone_into(&mut self.global.namespace);
    }

    fn names_namespace(&self) -> Result<bool> {
        Ok(match &self.global.context {
            _ if self.global.given.namespace != By::Nobody => true,
            Some(name) => ContextsFile::read()?.get(name)?.namespace.is_some(),
            None => false,
        })
    }
}
