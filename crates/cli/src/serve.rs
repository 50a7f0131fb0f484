//! `ticketrail serve`: gathers the configuration, sets up logging, and runs one node.

use std::future::pending;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;

use rustix::fs::{Access, access};
use ticketrail_client::ClientOptions;
use ticketrail_console::{Console, Options};
use ticketrail_gateway::listen::files::has_files_to_spare;
use ticketrail_server::{ConfigError, Flags, RawConfig, ServerConfig, runtime, standard_error};
use ticketrail_verbs::args::Serve;
use ticketrail_verbs::failure::{Failure, Result};
use ticketrail_verbs::process::signals;
use tokio::net::lookup_host;

use crate::{environment, logging, ports};

/// Runs the node, then exits the process directly: the normal exit path prints output, which would hang if standard error is blocked.
pub(crate) fn run(args: Serve) -> Result {
    standard_error::start()?;
    ticketrail_server::end_at_a_panic(signals::EXIT_AT_ONCE);
    let (last_lines, exit_code) = match configure_and_serve(args) {
        Ok(()) => (Vec::new(), 0),
        Err(failure) => (failure.lines(), failure.exit_code()),
    };
    standard_error::end(&last_lines);
    std::process::exit(exit_code.into())
}

fn configure_and_serve(args: Serve) -> Result {
    let unread = environment::check()?;
    let config = config(args)?;
    runtime::block_on(config.worker_threads, serve(config, unread))?
}

async fn serve(config: ServerConfig, unread: Vec<String>) -> Result {
    logging::rotation::watch()?;
    logging::start(&config.log, config.node.0)?;
    if !unread.is_empty() {
        tracing::info!(?unread, "these variables are no settings of a node");
    }
    let console = console(&config).await?;
    let stop = signals::to_stop_node(|| standard_error::end(&[]));
    let data_dir = config.data_dir.clone();
    let running = async move {
        let listeners = ports::bind(&config).await?;
        ticketrail_server::run_on(config, listeners, stop).await
    };
    let pages = async {
        if let Some(console) = console
            && let Err(error) = console.serve(pending()).await
        {
            tracing::error!(%error, "the console ended, and the node goes on");
        }
        pending().await
    };
    tokio::select! {
        ended = running => ended.map_err(|error| {
            tracing::error!(%error, "ended");
            Failure::Local(format!("{error}{}", hint_for_a_service(&data_dir)))
        }),
        () = pages => Ok(()),
    }
}

/// A hint for when a systemd service cannot write to `data_dir`. Our unit allows only one writable folder, which the OS error does not say.
fn hint_for_a_service(data_dir: &Path) -> &'static str {
    // Set by systemd for each run of a service.
    let is_service = std::env::var_os("INVOCATION_ID").is_some();
    let there = data_dir.ancestors().find(|folder| folder.exists());
    let is_closed = |folder: &Path| access(folder, Access::WRITE_OK).is_err();
    match is_service && there.is_some_and(is_closed) {
        true => {
            "; the service cannot write to `data_dir`: outside of /var/lib/ticketrail it must belong to the service's user, and a drop-in \
             must allow it (`ticketrail init --data-dir` prints the commands)"
        }
        false => "",
    }
}

/// Binds the web console, if it is configured. The console connects to this node, and discovers the others through it.
async fn console(config: &ServerConfig) -> Result<Option<Console>> {
    let Some(listen) = &config.console_listen else {
        return Ok(None);
    };
    let wrong = |error: std::io::Error| Failure::local(format!("console.listen {listen}"), error);
    let certificates = config.tls.as_ref().map(|tls| &tls.settings.certificates);
    let client = match certificates {
        Some(certificates) => ClientOptions::new().tls_connector(certificates.connector()),
        None => ClientOptions::new(),
    };
    // Without TLS, connect over loopback: the client library refuses to send console users' passwords unencrypted anywhere else.
    let here = certificates.is_none().then(|| on_loopback(&config.listen));
    let client =
        client.connect_lazy([here.flatten().as_ref().unwrap_or(&config.address.client)])?;
    let address = lookup_host(listen).await.map_err(wrong)?.next();
    let nobody = || Failure::Local(format!("console.listen: `{listen}` has no address"));
    let options = Options {
        listen: address.ok_or_else(nobody)?,
        nodes: None,
    };
    let mut console = Console::bind(client, options).await.map_err(wrong)?;
    if let Some(certificates) = certificates {
        console = console.with_certificates(certificates.clone());
    }
    if let Some(oidc) = &config.users.oidc {
        console = console
            .with_providers(oidc.path().to_owned())
            .await
            .map_err(wrong)?;
    }
    if config.users.admin_socket {
        let socket = format!("unix:{}", config.data_dir.join("admin.sock").display());
        console = console.recording_with(vec![ClientOptions::new().connect_lazy(socket)?]);
    }
    let (address, hint) = (console.address(), console.hint());
    tracing::info!(address, hint, "the console is there");
    Ok(Some(console.admitting_while(has_files_to_spare)))
}

/// The loopback address for reaching a node that listens on `listen`; `None` unless that is a wildcard or loopback address with a fixed port.
fn on_loopback(listen: &str) -> Option<String> {
    let mut address: SocketAddr = listen.parse().ok()?;
    match address.ip() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => address.set_ip(Ipv4Addr::LOCALHOST.into()),
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => address.set_ip(Ipv6Addr::LOCALHOST.into()),
        _ => {}
    }
    (address.ip().is_loopback() && address.port() != 0).then(|| address.to_string())
}

/// The configuration of a node, from flags, environment and file.
pub(crate) fn config(args: Serve) -> Result<ServerConfig> {
    let usage = |error: ConfigError| Failure::Usage(error.to_string());
    let flags = flags(&args);
    let written = flags.over_file(args.config.as_deref());
    let mut config = written.and_then(RawConfig::validate).map_err(usage)?;
    if let (Some(tls), Some(path)) = (&mut config.tls, &args.config) {
        tls.follow_file(path, flags.clone());
    }
    config.file = args.config.map(|path| (path, flags));
    config.test_segment_bytes = args.test_segment_bytes;
    Ok(config)
}

/// The settings from flags and environment; clap has given the flags precedence.
fn flags(args: &Serve) -> Flags {
    Flags {
        values: serde_json::to_value(args).expect("only paths can fail, and they are skipped"),
        data_dir: args.data_dir.clone(),
        sqs_signing_key_file: args.sqs_signing_key_file.clone(),
    }
}

/// Validates the settings as the node will read them.
pub(crate) fn check_config(text: &str) -> Result {
    let written = toml::from_str::<RawConfig>(text).map_err(|error| error.to_string());
    let checked = written.and_then(|written| written.validate().map_err(|error| error.to_string()));
    checked.map(drop).map_err(Failure::Usage)
}

#[cfg(test)]
mod tests {
    use clap::{Arg, Args, Command, FromArgMatches};

    use super::*;

    #[test]
    fn every_flag_sets_a_setting_of_its_own() {
        let serve = Serve::augment_args(Command::new("serve"));
        let serve = serve.mut_args(|arg| arg.env(None::<&'static str>));
        let written = |words: &[&str]| {
            let matches = serve.clone().try_get_matches_from(words).ok()?;
            let args = Serve::from_arg_matches(&matches).expect("clap has checked them");
            Some(flags(&args).over_file(None).expect("there is no file"))
        };
        assert_eq!(written(&["serve"]), Some(RawConfig::default()));
        let mut seen = vec![RawConfig::default()];
        let names = serve.get_arguments().filter_map(Arg::get_long);
        for name in names.filter(|name| !["config", "test-segment-bytes"].contains(name)) {
            let forms = ["", "=1", "=true", "=text"].map(|value| format!("--{name}{value}"));
            let raw = forms
                .iter()
                .find_map(|form| written(&["serve", form.as_str()]));
            let raw = raw.expect("one of the values fits");
            assert!(!seen.contains(&raw), "--{name}");
            seen.push(raw);
        }
    }
}
