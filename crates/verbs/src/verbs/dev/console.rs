//! The console beside the nodes of `dev`, whose pages can kill and start them.

use ticketrail_client::Client;
use ticketrail_console::{Console, NodeOrder, Options};
use tokio::sync::mpsc;

use super::plan::Plan;
use super::say;

/// Starts the console. Returns its address, or why it did not start; the nodes are usable either way.
pub(super) async fn start(plan: &Plan, orders: mpsc::Sender<NodeOrder>) -> String {
    let listen = plan.console_address();
    let options = Options {
        listen,
        nodes: Some(orders),
    };
    let client = match plan.options().connect_lazy(plan.endpoints()) {
        Ok(client) => client,
        Err(error) => return format!("There is no console: {error}."),
    };
    match Console::bind(client, options).await {
        Ok(console) => {
            let sockets = plan.ids().map(|id| plan.node_dir(id).join("admin.sock"));
            let recorders =
                sockets.flat_map(|path| Client::connect_lazy(format!("unix:{}", path.display())));
            let console = console.recording_with(recorders.collect());
            let address = console.address();
            tokio::spawn(async move {
                if let Err(error) = console.serve(std::future::pending()).await {
                    // Ignore a failed write: the nodes keep running even if the terminal is gone.
                    let _ = say(&format!("the console ended: {error}"));
                }
            });
            let log_in = plan.secure().map(|files| {
                format!(
                    "\nLog in there with the token in {}",
                    files.token().display()
                )
            });
            format!(
                "See all of it in a browser: {address}{}",
                log_in.unwrap_or_default()
            )
        }
        Err(error) => format!("There is no console on {listen}: {error}."),
    }
}
