//! The certificates that a node uses, and their replacement while it runs.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use super::settings::Settings;
use super::{Configs, HandshakeTurns};
use crate::error::Error;
use crate::identity::Identity;
use crate::trust::Trust;
use crate::trust::explain::flaw;
use crate::trust::verify::Verifier;
use crate::x509::certificate::Certificate;

/// The certificates of a node. Clones share them: after a [reload](Self::reload), every new connection uses the new ones, and open
/// connections go on.
#[derive(Clone, Debug)]
pub struct Certificates(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    state: Mutex<State>,
    turns: HandshakeTurns,
}

#[derive(Debug)]
struct State {
    in_use: Arc<Configs>,
    /// The settings that the certificates in use were read from.
    settings: Settings,
    /// What the last reload read from the files, if that differs from `settings`.
    found: Option<Result<Settings, Error>>,
    failure: Option<Error>,
    /// A reload has already reported the failure of `found`.
    is_reported: bool,
}

/// What a node uses a certificate for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Use {
    /// The certificate that the node presents to clients.
    Clients,
    /// The certificate that the node presents to other nodes.
    Nodes,
    /// The certificate of the CA that issued the node's certificate.
    Ca,
}

/// The result of a reload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reload {
    /// Nothing has changed.
    Unchanged,
    /// New connections use the new certificates.
    Replaced,
    /// The files cannot be used, and the old certificates stay. The same failure is returned only once.
    Failed(Error),
}

impl Certificates {
    /// Reads and checks the certificates.
    ///
    /// # Errors
    /// A text is incomplete or damaged; a key is not that of its certificate; a certificate expired more than
    /// [`NODE_GRACE`](crate::NODE_GRACE) ago; or other nodes with the same CA would refuse it.
    pub fn new(settings: Settings) -> Result<Self, Error> {
        let state = State {
            in_use: Arc::new(Configs::new(settings.check(SystemTime::now())?)),
            settings,
            found: None,
            failure: None,
            is_reported: false,
        };
        Ok(Self(Arc::new(Shared {
            state: Mutex::new(state),
            turns: HandshakeTurns::new(),
        })))
    }

    /// Updates the certificates from `found`, the current contents of their files. Call this about once a second.
    ///
    /// A change takes effect only when two calls in a row see the same contents, because files are copied one after another, and a chain
    /// that is truncated between two certificates looks complete.
    pub fn reload(&self, found: Result<Settings, Error>) -> Reload {
        let old = {
            let mut state = self.state();
            if found.as_ref() == Ok(&state.settings) {
                (state.found, state.failure) = (None, None);
                return Reload::Unchanged;
            }
            if state.found.replace(found.clone()).as_ref() != Some(&found) {
                state.is_reported = false;
                return Reload::Unchanged;
            }
            Arc::clone(&state.in_use)
        };
        // Rejected files are checked again at each reload: a certificate that is not valid yet may have become valid.
        let checked = found.and_then(|settings| {
            let now = SystemTime::now();
            let checked = settings.check(now)?;
            checked.may_follow(&old.checked, now)?;
            Ok((settings, Arc::new(Configs::new(checked))))
        });
        let mut state = self.state();
        match checked {
            Ok(new) => {
                (state.settings, state.in_use) = new;
                (state.found, state.failure) = (None, None);
                Reload::Replaced
            }
            Err(failure) => {
                state.failure = Some(failure.clone());
                match std::mem::replace(&mut state.is_reported, true) {
                    true => Reload::Unchanged,
                    false => Reload::Failed(failure),
                }
            }
        }
    }

    /// Why the current certificate files were rejected at reload, if they were.
    #[must_use]
    pub fn reload_failure(&self) -> Option<Error> {
        self.state().failure.clone()
    }

    /// Checks that clients and peers that accept `old` would still accept the node after a restart with the certificates in `self`.
    ///
    /// # Errors
    /// The new certificates are outside their validity period, from another CA, or for other names.
    pub fn may_restart_after(&self, old: &Self) -> Result<(), Error> {
        let (new, old) = (self.configs(), old.configs());
        new.checked
            .may_restart_after(&old.checked, SystemTime::now())
    }

    /// Why Rust clients would reject the client-facing certificate, whichever CA they trust. It is used anyway: other clients may accept it.
    #[must_use]
    pub fn flaw(&self) -> Option<String> {
        let configs = self.configs();
        let mut path = configs.checked.for_clients.path.iter();
        path.find_map(|one| Some(format!("`{}` {}", one.subject, flaw(one)?)))
    }

    /// The certificates in use. Each `not_after` is the earliest of its chain.
    #[must_use]
    pub fn in_use(&self) -> Vec<(Use, Certificate)> {
        let checked = &self.configs().checked;
        let shown = |identity: &Identity| Certificate {
            not_after: identity.not_after(),
            ..identity.leaf().clone()
        };
        let for_nodes = checked.nodes.as_ref().map(|nodes| shown(&nodes.identity));
        let all = [
            (Use::Clients, Some(shown(&checked.for_clients))),
            (Use::Nodes, for_nodes),
            (Use::Ca, checked.ca().cloned()),
        ];
        let there = |(used_for, certificate): (Use, Option<_>)| Some((used_for, certificate?));
        all.into_iter().filter_map(there).collect()
    }

    /// The subject names of the configured CAs.
    #[must_use]
    pub fn trusted_cas(&self) -> Vec<String> {
        let configs = self.configs();
        let all = configs.checked.trust.iter().flat_map(Trust::certificates);
        all.map(|ca| ca.subject.clone()).collect()
    }

    /// Whether the node uses TLS with other nodes. A reload does not change this.
    #[must_use]
    pub fn is_between_nodes(&self) -> bool {
        self.configs().checked.nodes.is_some()
    }

    /// Returns the verifier with which this node checks other nodes' certificates.
    pub(crate) fn verifier(&self) -> Verifier {
        let checked = &self.configs().checked;
        match &checked.nodes {
            Some(nodes) => nodes.verifier.clone(),
            None => checked.verifier_of_client_ports(),
        }
    }

    pub(crate) fn configs(&self) -> Arc<Configs> {
        Arc::clone(&self.state().in_use)
    }

    pub(crate) fn turns(&self) -> &HandshakeTurns {
        &self.0.turns
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PartialEq for Certificates {
    /// Two handles are equal if they are clones of each other.
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for Certificates {}
