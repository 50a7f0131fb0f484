//! The check of the keys' order rejects a core that overlooks keys.

use ticketrail_core::command::{
    Bootstrap, Command, CreateQueue, Entry, Receive, SetVersion, Settle, SettleKind, SettleRange,
    Stamps,
};
use ticketrail_core::{Fence, KeyHash, Offset, QueueId, QueueSettings, STATE_VERSION, State};
use ticketrail_model::key_order::KeyOrder;
use ticketrail_model::scenes::{publish, receive};

/// Two messages of one key and then these commands, given to a core that is told of the key or not.
fn checked(commands: &[Command], knows_key: bool) -> Result<u64, String> {
    let (cluster_id, hash_seed, version) = (1, 2, STATE_VERSION);
    let begin = vec![
        Command::Bootstrap(Bootstrap {
            cluster_id,
            hash_seed,
        }),
        Command::SetVersion(SetVersion { version }),
        Command::CreateQueue(CreateQueue {
            namespace: "default".to_owned(),
            queue: "jobs".to_owned(),
            settings: QueueSettings::default(),
        }),
    ];
    let plain = [&[publish("jobs", 2, None)], commands].concat();
    let mut keyed = plain.clone();
    if let Command::Publish(publish) = &mut keyed[0] {
        publish.keys = vec![Some(KeyHash::new(7)); 2];
    }
    let real = if knows_key { keyed.clone() } else { plain };
    let (mut state, mut order, mut last) = (State::new(), KeyOrder::default(), 0);
    for (index, (real, told)) in (1..).zip([(begin.clone(), begin), (real, keyed)]) {
        let stamps = Stamps::default();
        let [real, told] = [real, told].map(|commands| Entry {
            stamps,
            commands,
            acts: Vec::new(),
        });
        let applied = state.apply(index, &real, &()).unwrap();
        last = order.after(&state, &told, &applied.outcomes, &applied.events)?;
    }
    Ok(last)
}

#[test]
fn a_core_that_overlooks_keys_is_told() {
    let Command::Receive(both) = receive("jobs", 2, 1) else {
        unreachable!("it receives");
    };
    let key_prefetch = 2;
    let first_back = Command::Settle(Settle {
        session: None,
        owner: None,
        ranges: vec![SettleRange {
            queue: QueueId(1),
            first_offset: Offset(0),
            count: 1,
            first_fence: Fence(1),
            kind: SettleKind::Release { delay_ms: 0 },
            reason: None,
        }],
        reasons: Vec::new(),
    });
    let both = Command::Receive(Receive {
        key_prefetch,
        ..both
    });
    let histories = [
        (
            vec![receive("jobs", 1, 1), receive("jobs", 1, 2)],
            "two holders",
        ),
        (vec![receive("jobs", 2, 1)], "more in flight"),
        (vec![both, first_back], "in flight before"),
    ];
    for (commands, sign) in histories {
        assert_eq!(checked(&commands, true), Ok(1));
        let told = checked(&commands, false).unwrap_err();
        assert!(told.contains(sign), "{told}");
    }
}
