//! `ticketrail stream read`: reads a stream's messages without changing any state.

use ticketrail_client::proto::{PartitionOffset, PeekedMessage};
use ticketrail_views::text::position::Position;

use crate::args::{Read, Stream};
use crate::failure::{Effect, Failure, Result};
use crate::invocation::Context;
use crate::queues::position;
use crate::show::{self, message};

/// How many messages a page asks for.
const PAGE: u32 = 1_000;

pub(super) async fn run(context: &Context, verb: Stream) -> Result {
    match verb {
        Stream::Read(args) => read(context, &args).await,
    }
}

async fn read(context: &Context, args: &Read) -> Result {
    if let Some((partition, offset)) = args.partition.zip(args.offset) {
        let at = PartitionOffset { partition, offset };
        let mut record = context.client.read_record(&args.stream, at).await?;
        if let Some(message) = record.message.as_mut().filter(|_| args.no_bodies) {
            message.body.clear();
        }
        return Ok(print(
            context,
            args,
            &record,
            &(record.offset + 1).to_string(),
        )?);
    }
    let start = position::meant(context, &args.stream, args.from).await?;
    let mut left = args.count.unwrap_or(u64::MAX);
    let page_size = u32::try_from(left).map_or(PAGE, |left| left.min(PAGE));
    let reader = match args.from {
        Position::Checked(position) => context.client.resume_stream(&args.stream, position),
        _ => context.client.read_stream(&args.stream, start),
    };
    let mut reader = reader.page_size(page_size);
    if !args.raw {
        reader = reader.with_partitions();
    }
    if args.no_bodies {
        reader = reader.without_bodies();
    }
    if args.follow {
        // Following retries for ever, so make one call first that fails on wrong endpoints.
        context.clock().await?;
        reader = reader.follow();
    }
    if let Some(time) = position::time_shown(start).filter(|_| !context.show.is_json()) {
        show::remark(&format!("messages since {time}"));
    }
    let mut next_position: Option<String> = None;
    while left > 0 {
        let page = reader.next_page().await.map_err(|error| {
            let go_on = next_position
                .as_ref()
                .filter(|_| error.is_retryable() || error.is_outcome_unknown());
            let hint = go_on.map(|at| format!("--from {at} continues after what was printed"));
            Failure::from(error)
                .with_effect(Effect::Incomplete)
                .hints(hint)
        })?;
        let Some(page) = page else {
            break;
        };
        // All positions of a page end with the same `@STREAM_ID`. An older node gives none.
        let end = reader
            .next_position()
            .map(|end| end.to_string())
            .unwrap_or_default();
        let id = end.trim_start_matches(|c: char| c.is_ascii_digit());
        for kept in page
            .iter()
            .take(usize::try_from(left).unwrap_or(usize::MAX))
        {
            let next = format!("{}{id}", kept.offset + 1);
            print(context, args, kept, &next)?;
            next_position = Some(next);
            left -= 1;
        }
    }
    if next_position.is_none() && !context.show.is_json() {
        let stream = &args.stream;
        show::remark(&format!(
            "nothing to read in `{stream}` from there; --follow waits for new messages"
        ));
    }
    Ok(())
}

fn print(
    context: &Context,
    args: &Read,
    kept: &PeekedMessage,
    next_position: &str,
) -> std::io::Result<()> {
    if args.raw {
        let body = kept
            .message
            .as_ref()
            .map_or(&[][..], |message| &message.body);
        let is_single = args.count == Some(1) || args.partition.is_some();
        context.show.body(body, is_single)
    } else if context.show.is_json() {
        let mut object = message::peeked_json(kept, !args.no_bodies);
        object["next_position"] = next_position.into();
        context.show.json(&object)
    } else {
        context.show.line(&message::kept_line(kept))
    }
}
