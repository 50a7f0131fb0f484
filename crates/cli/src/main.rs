//! The program `ticketrail`: it joins the server and the command line.
//!
//! Called by people and scripts. It has only what needs `ticketrail-server`; the arguments and all other verbs are in `ticketrail-verbs`.
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `logging` | the log of a node |
//! | `environment` | the check for misspelt variables |
//! | `ports` | which protocol a node serves at which address |
//! | `serve` | `ticketrail serve` |
//! | `restore_point` | the point of an archive that `ticketrail restore` starts from |
//! | `backup_folder` | what a backup's folder has, and how that is shown |
//! | `backup` | `ticketrail backup` |
//! | `restore` | `ticketrail restore` |
//!
//! Start reading at `serve.rs`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod backup;
mod backup_folder;
mod environment;
mod logging;
mod ports;
mod restore;
mod restore_point;
mod serve;

use std::process::ExitCode;

use ticketrail_server::runtime::{block_on, default_worker_threads};
use ticketrail_verbs::show::Format;
use ticketrail_verbs::{Server, args};

/// The allocator, built without transparent huge pages (`no_thp`). They make a node with 100,000 queues slower and 70 MiB larger.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const SERVER: Server = Server {
    backup: |context, args| Box::pin(backup::run(context, args)),
    restore: |show, args| Box::pin(restore::restore(show, args)),
    check_config: serve::check_config,
    new_token: ticketrail_server::new_token,
    new_signing_key: ticketrail_server::new_signing_key,
    signing_key_fingerprint: ticketrail_server::signing_key_fingerprint,
    create_data_folder: ticketrail_server::create_private_folder,
};

fn main() -> ExitCode {
    let arguments = match args::parse() {
        Ok(arguments) => arguments,
        Err(failure) => return failure.report(Format::Json),
    };
    let format = arguments.global.output;
    let result = match arguments.serve() {
        Some(args) => serve::run(args.clone()),
        None => {
            let verb = ticketrail_verbs::run(arguments, SERVER);
            block_on(default_worker_threads(), verb).unwrap_or_else(|error| Err(error.into()))
        }
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => failure.report(format),
    }
}
