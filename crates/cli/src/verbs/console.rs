//! `ticketrail console`: serves its pages until it is asked to stop.

use serde_json::json;
use ticketrail_console::{Console, Options};

use super::Context;
use super::topology::Format;
use crate::args;
use crate::failure::{Failure, Result};
use crate::signals;

pub(super) async fn run(context: &Context, args: &args::Console) -> Result {
    let options = Options {
        listen: args.listen,
        nodes: None,
    };
    let console = Console::bind(context.client.clone(), options).await;
    let console = console.map_err(|error| Failure::local(args.listen, error))?;
    let console = console.with_topology_file(&Format);
    let address = console.address();
    let hint = console.hint().map(|hint| format!(" ({hint})"));
    let hint = hint.unwrap_or_default();
    let sentence = format!("open {address} in a browser{hint}; Ctrl-C ends the console");
    context
        .show
        .done(&sentence, &json!({ "address": address }))?;
    let served = console.serve(signals::to_stop_or_end()).await;
    served.map_err(|error| Failure::Local(error.to_string()))
}
