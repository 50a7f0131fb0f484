//! The binary `ticketrail`: the server, a local cluster for a try, and a verb for every noun.
//!
//! Called by people and scripts. It never holds broker logic: `serve` hands a configuration to
//! `ticketrail-server`, every other verb is a user of `ticketrail-client` like any other program.
//!
//! Start reading at [`args`], then `verbs/`; [`failure`] has the exit codes, `show/` how things look.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod args;
mod child;
mod contexts;
mod dev;
mod environment;
mod failure;
mod logging;
mod records;
mod runtime;
mod serve;
mod show;
mod signals;
mod times;
mod units;
mod verbs;

use std::process::ExitCode;

/// Without huge pages (`no_thp`): with them a node with 100,000 queues takes 70 MiB more, and more time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let arguments = match args::parse() {
        Ok(arguments) => arguments,
        Err(failure) => return failure.report(args::Format::Json),
    };
    let format = arguments.global.output;
    let result = runtime::block_on(verbs::run(arguments));
    let result = result.unwrap_or_else(|error| Err(error.into()));
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => failure.report(format),
    }
}
