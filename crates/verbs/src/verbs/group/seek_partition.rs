//! `ticketrail group seek --partition`: moves a Kafka group in one partition, and leaves it as it is in the others.

use serde_json::Value;
use ticketrail_client::ConsumerGroup;
use ticketrail_client::proto::{PartitionOffset, SeekGroupResponse};
use ticketrail_views::text::position::Position;

use super::seek::{failure, in_words, time};
use crate::args::Seek;
use crate::failure::{Failure, Result};
use crate::invocation::{Context, consent};
use crate::queues::source::Source;
use crate::show;

pub(super) async fn run(context: &Context, args: &Seek, partition: u32) -> Result {
    let source = Source::from(&args.group);
    let calls = source.calls(&context.client);
    let offset = offset(&calls, partition, args.to).await?;
    let to = PartitionOffset { partition, offset };
    let told = |seek: &SeekGroupResponse, is_done| {
        let words = in_words(&source.group, seek, time(seek), is_done);
        format!("in partition {partition}, {words}")
    };
    if args.dry_run || (!args.yes && consent::can_ask()) {
        let planned = calls.preview_seek_in_partition(to).await;
        let planned = planned.map_err(Failure::before_change)?;
        let sentence = told(&planned, false);
        if args.dry_run {
            return context.done(&sentence, &json(&planned, partition));
        }
        if !consent::ask(context, format!("{sentence}\nmove it?")).await? {
            return Err(Failure::Refused("the group was not moved".to_owned()));
        }
    }
    let moved = calls.seek_in_partition(to).await;
    let moved = moved.map_err(|error| failure(&source, error))?;
    context.done(&told(&moved, true), &json(&moved, partition))?;
    if moved.previous_offset != moved.offset {
        let (seek, before) = (source.command("seek"), moved.previous_offset);
        context.advise(&format!(
            "to go back: {seek} --partition {partition} --to {before}"
        ));
    }
    Ok(())
}

async fn offset(calls: &ConsumerGroup, partition: u32, to: Position) -> Result<u64> {
    match to {
        Position::Offset(offset) => Ok(offset),
        Position::Earliest | Position::Latest => {
            let group = calls.get().await.map_err(Failure::before_change)?;
            // Without such a partition, the seek is refused and says why.
            let kept = group.positions.iter().find(|it| it.partition == partition);
            Ok(kept.map_or(0, |kept| match to {
                Position::Earliest => kept.first_offset,
                _ => kept.end_offset,
            }))
        }
        Position::Checked(_) | Position::Time(_) | Position::Ago(_) => Err(Failure::Usage(
            "with --partition, --to takes an offset of that partition, `earliest` or `latest`"
                .to_owned(),
        )),
    }
}

fn json(seek: &SeekGroupResponse, partition: u32) -> Value {
    let mut object = show::group::seek_json(seek);
    object["partition"] = partition.into();
    object
}
