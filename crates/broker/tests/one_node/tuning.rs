//! Programs declare queues and groups that an operator has tuned.

use ticketrail_broker::Valid;
use ticketrail_core::{QueueChanges, QueueSettings, Rate, Right, join_group, split_group};
use ticketrail_proto::error::{Problem, Reason};

use crate::handle::Handle;
use crate::permissions::log_in_new_user;
use crate::streams::EARLIEST;
use crate::{Node, names, soon};

/// The tuned settings. The `idle_expiry` makes the declaration a command, for a user who may create the queue.
async fn declare(user: &Handle, name: &str, max_deliveries: u32) -> Result<Vec<String>, Problem> {
    let settings = QueueSettings {
        max_deliveries: Some(max_deliveries),
        idle_expiry_ms: Some(3_600_000),
        ..QueueSettings::default()
    };
    if let (stream, Some(group)) = split_group(name) {
        user.create_group(
            names::group("", stream, group),
            EARLIEST,
            user.valid(settings.clone()),
            soon(),
        )
        .await?;
    } else {
        user.create_queue(
            names::name("", name),
            user.valid(settings.clone()),
            Valid::no_labels(),
            soon(),
        )
        .await?;
    }
    let tuned = user.tuned(names::queue("", name), &settings).into_iter();
    Ok(tuned
        .map(|one| format!("{} {} {}", one.name, one.before, one.after))
        .collect())
}

#[tokio::test]
async fn a_program_that_has_started_starts_again_whatever_was_tuned() {
    const RATE: &str = "messages_per_second none 5";
    let node = Node::with_stream().await;
    let operator = &node.broker;
    let worker = &log_in_new_user(&node, "worker", &[Right::Consume]).await;
    for name in ["statements", &join_group("q", "mails")] {
        let tune = async |max_deliveries| {
            let changes = QueueChanges {
                max_deliveries: Some(Some(max_deliveries)),
                rate: Some(Some(Rate(5_000))),
                paused: Some(true),
                ..QueueChanges::default()
            };
            operator
                .update_queue(
                    names::queue("", name),
                    operator.valid(changes),
                    None,
                    soon(),
                )
                .await
                .unwrap();
        };
        assert!(declare(operator, name, 3).await.unwrap().is_empty());
        tune(4).await;
        tune(5).await;
        assert_eq!(declare(worker, name, 5).await.unwrap(), [RATE]);
        tune(6).await;
        for user in [operator, worker] {
            assert_eq!(
                declare(user, name, 3).await.unwrap(),
                ["max_deliveries 3 6", RATE]
            );
            assert_eq!(
                declare(user, name, 5).await.unwrap(),
                ["max_deliveries 5 6", RATE]
            );
            let changed = declare(user, name, 4).await.unwrap_err();
            assert_eq!(changed.reason(), Reason::AlreadyExists);
            assert!(changed.message().contains("max_deliveries"), "{changed}");
            assert!(!changed.message().contains("per_second"), "{changed}");
        }
    }
}
