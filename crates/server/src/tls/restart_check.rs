//! Checks whether this node could restart with its current settings file and certificates. `cluster can-stop` uses the result.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwapOption;
use ticketrail_gateway::tls::Encryption;
use ticketrail_proto::v1;
use ticketrail_tls::Certificates;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

use crate::config::{ConfigError, Flags, RawConfig, ServerConfig, TlsConfig};
use crate::{limits, tls};

/// Checks periodically whether this node could restart with its current settings file and certificates.
pub(crate) struct RestartCheck {
    /// The settings file, and the flags that win over it.
    file: Option<(PathBuf, Flags)>,
    running: ServerConfig,
    /// The cluster that the data folder belongs to, once the start has found that out.
    cluster_id: OnceLock<u128>,
    encryption: Encryption,
    /// When the files were read, and the result.
    last: ArcSwapOption<(Instant, v1::RestartCheck)>,
}

impl RestartCheck {
    pub(crate) fn new(config: &ServerConfig, encryption: &Encryption) -> Arc<Self> {
        Arc::new(Self {
            // Check only regular files: a pipe cannot be read a second time.
            file: config.file.clone().filter(|(path, _)| path.is_file()),
            running: config.clone(),
            cluster_id: OnceLock::new(),
            encryption: encryption.clone(),
            last: ArcSwapOption::empty(),
        })
    }

    /// Records the cluster that the data folder belongs to.
    pub(crate) fn set_cluster_id(&self, cluster_id: u128) {
        self.cluster_id.get_or_init(|| cluster_id);
    }

    /// Checks again and again. It ends only if there is no file to check.
    pub(crate) async fn run(self: Arc<Self>) {
        while self.file.is_some() || self.running.tls.is_some() {
            let (this, began) = (Arc::clone(&self), Instant::now());
            if let Ok(checked) = spawn_blocking(move || this.check()).await {
                let report = v1::RestartCheck {
                    failure: checked.as_ref().err().cloned().unwrap_or_default(),
                    tls: checked.ok().flatten().as_ref().map(tls::describe),
                    age: None,
                };
                self.last.store(Some(Arc::new((began, report))));
            }
            sleep(limits::CERTIFICATES_LOOK).await;
        }
    }

    pub(crate) fn report(&self) -> Option<v1::RestartCheck> {
        let (began, report) = &*self.last.load_full()?;
        Some(v1::RestartCheck {
            age: began.elapsed().try_into().ok(),
            ..report.clone()
        })
    }

    /// The certificates with which the node would start. It blocks.
    fn check(&self) -> Result<Option<Certificates>, String> {
        let next = match &self.file {
            Some((path, flags)) => {
                let written = flags.over_file(Some(path.as_path()));
                let config = written
                    .and_then(RawConfig::validate)
                    .map_err(without_value)?;
                config.may_follow(&self.running, self.cluster_id.get().copied())?;
                config.tls.map(|tls| tls.settings.certificates)
            }
            None => {
                let again = |tls: &TlsConfig| tls.read_again().and_then(Certificates::new);
                let read = self.running.tls.as_ref().map(again).transpose();
                read.map_err(|error| error.to_string())?
            }
        };
        self.encryption.may_restart_with(next.as_ref())?;
        Ok(next)
    }
}

/// Omits the setting's value: it may be a secret, and any user can see this message.
fn without_value(error: ConfigError) -> String {
    match error {
        ConfigError::Invalid { setting, must, .. } => format!("`{setting}` must be {must}"),
        other => other.to_string(),
    }
}
