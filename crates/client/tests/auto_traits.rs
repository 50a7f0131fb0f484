//! A private field decides whether a type is `Send`, `Sync` and `Unpin`, so the test `public_api` cannot see it in the sources.

use ticketrail_client::overview::*;
use ticketrail_client::*;

#[test]
fn every_type_stays_send_sync_and_unpin() {
    fn has_them<T: Send + Sync + Unpin>() {}
    macro_rules! check {
        ($($name:ident)+) => { $(has_them::<$name>();)+ };
    }
    check! {
        Answer Answers Backup BackupPart Binding Client ClientOptions Clock Confirm ConsumedQueue Consumer ConsumerBuilder
        ConsumerGroup ConsumerHealth DeadLetterSummary Delivery Error ExchangeOptions Failure GroupRow HeaderValue HealthOf Job
        KeptMessage KnownNode Labelled Leased Login LoginActivity Message NodeRow NodeState OpenedProducer Overview Producer
        ProducerBuilder Publication Published Publishing QueueOptions QueueRow Reason Receipt RefusedItem Setbacks Settlement
        ResumePosition Settling StreamPosition StreamReader Target Transacted Transaction Wanted Watcher WorkSummary Worker
        JobReport Settled MessageRef ScheduleOptions KnownShard ShardRow
    }
}
