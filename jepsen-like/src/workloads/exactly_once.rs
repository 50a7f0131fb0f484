//! Kafka's workers that read, transform and write in transactions. `clients/kafka_pipeline.py` has them and their other topics. This
//! file has the stream of their outputs, and its group that leases.

use ticketrail_checker::history::{Evidence, Rules};
use ticketrail_proto::v1::{QueueKind, QueueSettings};

use super::Load;
use crate::grpc::{Source, acknowledge};
use crate::programs;

/// The topic of the inputs. In the history, the names of its partitions begin with this.
pub(crate) const INPUTS: &str = "exactly-once-inputs";
const OUTPUTS: &str = "exactly-once-outputs";
const TABLE: &str = "exactly-once-table";
/// As in `clients/kafka_group.py`.
const PARTITIONS: u64 = 6;

/// `inputs` is how many the run must have at least.
pub(super) async fn start(load: &mut Load, inputs: usize) {
    let settings = QueueSettings {
        kind: QueueKind::Stream.into(),
        keep_forever: true,
        partitions: Some(PARTITIONS),
        ..QueueSettings::default()
    };
    load.admin.create_queue(OUTPUTS, settings).await;
    let rules = Rules {
        pipeline: true,
        expects: vec![
            Evidence::Commit,
            Evidence::Abort,
            Evidence::Compaction,
            Evidence::Readers,
        ],
        ..Rules::default()
    };
    load.admin.declare(&OUTPUTS.into(), rules);
    let group = Source {
        group: "readers".to_owned(),
        ..OUTPUTS.into()
    };
    load.admin.create_group(&group).await;
    let rules = Rules {
        expects: vec![Evidence::Acks],
        ..Rules::default()
    };
    load.track(group.clone(), rules);
    for _ in 0..2 {
        load.consumer(|client| client.poll(group.clone(), 50, acknowledge));
    }
    let library = load.kafka_client();
    let words = format!("kafka exactly-once {INPUTS} {OUTPUTS} {TABLE} {library} {inputs}");
    load.producer(|client| programs::run(client.context, words));
}
