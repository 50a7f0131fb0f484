//! Copies the bytes of a relayed connection in both directions. Each side takes the end of the other for that of a direct connection.

use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncWriteExt as _, copy, sink, split};
use tokio::time::{sleep, timeout};

use crate::cluster::Tunnel;
use crate::connection::Socket;
use crate::gateway::Stopping;
use crate::limits::{CALL_TIME_MAX, GOODBYE_PAUSE, GOODBYE_WAIT_MAX, LAST_FRAMES_MAX};
use crate::listen::Connection;

/// How long the owner can answer what it has, before a relay that stops tells it that no more comes.
const ANSWERS_WAIT: Duration = Duration::from_millis(500);

pub(super) async fn run(
    client: Socket,
    tunnel: Box<dyn Tunnel>,
    connection: Arc<Connection>,
    stopping: Stopping,
) {
    let ((mut from_owner, mut to_owner), mut input, mut output) =
        (split(tunnel), client.clone(), client);
    let requests = async {
        let last_answers_max = tokio::select! {
            _ = copy(&mut input, &mut to_owner) => CALL_TIME_MAX,
            () = stopping.drains() => {
                sleep(ANSWERS_WAIT).await;
                GOODBYE_WAIT_MAX
            }
        };
        let _ = timeout(GOODBYE_WAIT_MAX, to_owner.shutdown()).await;
        sleep(last_answers_max).await;
    };
    let answers = async {
        if copy(&mut from_owner, &mut output).await.is_err() {
            // What a client has sent before it left still runs.
            let _ = timeout(LAST_FRAMES_MAX, copy(&mut from_owner, &mut sink())).await;
        } else if matches!(
            timeout(GOODBYE_WAIT_MAX, output.shutdown()).await,
            Ok(Ok(()))
        ) {
            // Closing with unread input resets the connection, and the client could lose the last answers.
            sleep(GOODBYE_PAUSE).await;
        }
    };
    tokio::select! {
        () = requests => {}
        () = answers => {}
        _ = connection.closed_by_node() => {}
        () = stopping.ends() => {}
    }
}
