//! `ticketrail console`: serves its pages until it is asked to stop.

use std::convert::Infallible;
use std::future::pending;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::json;
use ticketrail_console::{Console, Options};
use ticketrail_tls::{Certificates, KeyPair, Pem, Reload, Settings};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::args;
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::process::signals;
use crate::show::remark;

const RELOAD_EVERY: Duration = Duration::from_secs(1);

pub(super) async fn run(context: &Context, args: &args::Console) -> Result {
    let https = Https::of(args)?;
    let options = Options {
        listen: args.listen,
        nodes: None,
    };
    let console = Console::bind(context.client.clone(), options).await;
    let mut console = console.map_err(|error| Failure::local(args.listen, error))?;
    if let Some(https) = &https {
        console = console.with_certificates(https.certificates.clone());
    }
    if let Some(file) = &args.oidc_file {
        let offering = console.with_providers(file.clone()).await;
        console = offering.map_err(|error| Failure::Usage(error.to_string()))?;
    }
    let address = console.address();
    let hint = console.hint().map(|hint| format!(" ({hint})"));
    let hint = hint.unwrap_or_default();
    let sentence = format!("open {address} in a browser{hint}; Ctrl-C ends the console");
    context.done(&sentence, &json!({ "address": address }))?;
    let reloading = async {
        match https {
            Some(https) => https.keep_reloading().await,
            None => pending().await,
        }
    };
    tokio::select! {
        served = console.serve(signals::to_stop_or_end()) => {
            served.map_err(|error| Failure::Local(error.to_string()))
        }
        never = reloading => match never {},
    }
}

/// The console's own certificate, and where it is from.
struct Https {
    files: Files,
    certificates: Certificates,
}

#[derive(Clone)]
struct Files {
    certificate: PathBuf,
    key: Option<PathBuf>,
}

impl Https {
    fn of(args: &args::Console) -> Result<Option<Self>> {
        let Some(certificate) = args.tls_certificate.clone() else {
            return Ok(None);
        };
        let key = args.tls_key.clone();
        let files = Files { certificate, key };
        let certificates = files.read().and_then(Certificates::new);
        let certificates = certificates.map_err(|error| Failure::Usage(error.to_string()))?;
        Ok(Some(Self {
            files,
            certificates,
        }))
    }

    async fn keep_reloading(self) -> Infallible {
        loop {
            sleep(RELOAD_EVERY).await;
            let (files, certificates) = (self.files.clone(), self.certificates.clone());
            // Reload on a blocking thread, so that a slow disk or a blocked standard error cannot delay serving pages.
            let look = spawn_blocking(move || match certificates.reload(files.read()) {
                Reload::Unchanged => {}
                Reload::Replaced => remark("new certificates are in use"),
                Reload::Failed(why) => remark(&format!(
                    "warning: the new certificates are not used: {why}"
                )),
            });
            // If the reload panics, the old certificates stay in use until the next attempt.
            let _ = look.await;
        }
    }
}

impl Files {
    fn read(&self) -> Result<Settings, ticketrail_tls::Error> {
        let certificate = Pem::file(&self.certificate)?;
        let key = match &self.key {
            Some(path) => Pem::file(path)?,
            None => certificate.clone(),
        };
        Ok(Settings {
            for_clients: KeyPair { certificate, key },
            for_nodes: None,
            ca: None,
            client_ca: None,
            node_name: None,
        })
    }
}
