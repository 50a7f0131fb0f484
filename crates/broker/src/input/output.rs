//! The checks of what a worker reports: a result, a traceback, or its progress.

use bytes::Bytes;
use ticketrail_core::Progress;
use ticketrail_core::command::SettleKind;
use ticketrail_core::limits::{NOTE_BYTES_MAX, PROGRESS_WHOLE};
use ticketrail_proto::error::Problem;
use ticketrail_proto::stored::encode_message;
use ticketrail_proto::v1;
use ticketrail_proto::v1::settle_with_output_request::Output;

use super::check::{at_most, within};
use super::limits::{PROPERTY_BYTES_MAX, RESULT_BYTES_MAX, TRACEBACK_BYTES_MAX};

/// Stands for the middle of a long traceback.
const CUT: &str = "\n[...]\n";
/// How much is kept of why a result was dropped. No quota refuses that text, so it must be short.
const DROPPED_BYTES_MAX: usize = 256;

/// Checks the output of a settlement of this kind, and encodes it as a stored message.
pub(crate) fn output(given: Option<Output>, kind: SettleKind) -> Result<Bytes, Problem> {
    let wrong_kind = |must| Err(Problem::invalid_field("item.kind", must));
    let mut headers = Vec::new();
    let (body, content_type) = match (given, kind) {
        (Some(Output::Result(result)), SettleKind::Ack) => {
            at_most(result.body.len(), RESULT_BYTES_MAX, "result.body")?;
            at_most(
                result.content_type.len(),
                PROPERTY_BYTES_MAX,
                "result.content_type",
            )?;
            (result.body, result.content_type)
        }
        (Some(Output::Traceback(text)), SettleKind::Nack { .. } | SettleKind::Reject) => {
            (shortened(text).into(), String::new())
        }
        (Some(Output::ResultDropped(mut why)), SettleKind::Ack) => {
            if why.is_empty() {
                return Err(Problem::invalid_field(
                    "result_dropped",
                    "a reason, it is empty",
                ));
            }
            let end = (0..=DROPPED_BYTES_MAX).rfind(|at| why.is_char_boundary(*at));
            why.truncate(end.unwrap_or(0));
            headers.push(v1::Header {
                key: "dropped".to_owned(),
                ..v1::Header::default()
            });
            (why.into(), String::new())
        }
        (Some(Output::ResultDropped(_)), _) => return wrong_kind("ACK for `result_dropped`"),
        (Some(Output::Result(_)), _) => return wrong_kind("ACK for a `result`"),
        (Some(Output::Traceback(_)), _) => return wrong_kind("NACK or REJECT for a `traceback`"),
        (None, _) => {
            let must = "given, or `traceback`; settle without an output with Settle";
            return Err(Problem::invalid_field("result", must));
        }
    };
    Ok(encode_message(&v1::Message {
        body,
        headers,
        // Always present, since an output must have at least one byte.
        properties: Some(v1::Properties {
            content_type,
            ..v1::Properties::default()
        }),
    }))
}

/// Whether a stored output says why a result was dropped. No other output has a header.
pub(crate) fn is_dropped_result(output: &v1::Message) -> bool {
    !output.headers.is_empty()
}

/// Keeps both ends of a long traceback: the cause is at its start in some languages, and at its end in others.
fn shortened(mut text: String) -> String {
    if text.len() > TRACEBACK_BYTES_MAX {
        let half = TRACEBACK_BYTES_MAX / 2;
        let is_boundary = |at: &usize| text.is_char_boundary(*at);
        let from = (0..=half).rfind(is_boundary).unwrap_or(0);
        let to = (text.len() - half..text.len()).find(is_boundary);
        text.replace_range(from..to.unwrap_or(text.len()), CUT);
    }
    text
}

/// Checks a report of progress.
pub(crate) fn progress(given: v1::Progress) -> Result<Progress, Problem> {
    let fraction = given
        .fraction
        .map(|it| within(it, 0.0..=1.0, "progress.fraction"));
    let note_bytes = given.note.as_ref().map_or(0, String::len);
    at_most(note_bytes, NOTE_BYTES_MAX, "progress.note")?;
    let millionths = |fraction: f64| (fraction * f64::from(PROGRESS_WHOLE)).round() as u32;
    Ok(Progress {
        millionths: fraction.transpose()?.map(millionths),
        note: given.note.map(Into::into),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_traceback_keeps_its_ends() {
        let full = "a".repeat(TRACEBACK_BYTES_MAX);
        assert_eq!(shortened(full.clone()), full);
        let short = shortened(format!("first{}last", "€".repeat(10_000)));
        assert!(short.starts_with("first€") && short.ends_with("€last") && short.contains(CUT));
        assert!(short.len() <= TRACEBACK_BYTES_MAX + CUT.len());
    }

    #[test]
    fn a_fraction_is_a_number_from_0_to_1() {
        let of = |fraction| {
            progress(v1::Progress {
                fraction: Some(fraction),
                note: None,
            })
        };
        assert_eq!(of(0.3).unwrap().millionths, Some(300_000));
        assert!(of(f64::NAN).is_err() && of(-0.1).is_err() && of(50.0).is_err());
    }
}
