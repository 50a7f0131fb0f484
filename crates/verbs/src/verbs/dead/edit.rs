//! `ticketrail dead edit`: replaces a dead letter with an edited copy, and sends that.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use serde_json::json;
use ticketrail_client::{Message, Publication, last_death, proto};
use ticketrail_views::correction::{changed, of_type, type_name};
use ticketrail_views::text::line_ends;
use tokio::process::Command;

use super::{Context, choice};
use crate::args::Edit;
use crate::failure::{Failure, Result};
use crate::invocation::consent;
use crate::queues::source::Source;
use crate::records::{Records, Split, open_input};

pub(super) async fn run(context: &Context, args: &Edit) -> Result {
    let source = Source::given(&args.queue, &args.in_group);
    let letter = choice::one(context, &source, &args.letter).await?;
    let of_a_group = last_death(&letter.deaths).filter(|death| !death.group.is_empty());
    let origin = match of_a_group {
        Some(death) if source.group.is_empty() => Source::new(&death.queue, &death.group),
        _ => source.clone(),
    };
    // Without `--to`, the correction of a consumer group's dead letter goes only to that group.
    let in_place = args.to.is_none() && !origin.group.is_empty();
    let old = letter.message.clone().unwrap_or_default();
    let mut draft = None;
    let body = match (&args.body, &args.body_file) {
        (Some(text), _) => Some(Bytes::copy_from_slice(text.as_bytes())),
        (None, Some(path)) => Some(read(path)?),
        (None, None) if changes_nothing(args) => {
            let (file, body) = edited(&old.body).await?;
            draft = Some(file);
            if body.is_none() {
                let text =
                    "nothing was changed or sent; to change only line endings, give --body-file";
                return Err(Failure::Refused(text.to_owned()));
            }
            body
        }
        (None, None) => None,
    };
    let message = corrected(old.clone(), body, args)?;
    tell_new_types(context, &Message::from(old), args);
    // An empty name means the queue that dead-lettered the message.
    let queue = args.to.as_deref().unwrap_or_default();
    let publication = Publication::to_queue(queue, Message::from(message));
    let calls = source.calls(&context.client);
    let replaced = calls.correct_dead_letter(&letter, publication);
    let published = replaced.await.map_err(|error| match draft {
        // Keeps the draft, so that the user need not write it again.
        Some(draft) => {
            let kept = draft.kept();
            Failure::from(error).hint(format!("your edits are saved in {}", kept.display()))
        }
        None => error.into(),
    })?;
    let from = last_death(&letter.deaths).map(|death| death.queue.as_str());
    let to = args.to.as_deref().or(from).unwrap_or(&args.queue);
    let (id, old_id) = (published.message_id, letter.message_id);
    let place = match in_place {
        true => origin.to_string(),
        false => format!("`{to}`"),
    };
    let sentence = format!("message {id} stored in {place} in the place of dead letter {old_id}");
    let mut object = json!({ "message_id": id, "queue": to, "replaced": old_id, "replaced_offset": letter.offset });
    if in_place {
        object["group"] = origin.group.as_str().into();
    }
    context.done(&sentence, &object)?;
    if (in_place || !source.group.is_empty()) && !context.show.is_json() {
        context.remark(&effect_in_group(&origin, in_place));
    }
    Ok(())
}

fn effect_in_group(source: &Source, in_place: bool) -> String {
    match in_place {
        true => "the stream keeps the original; a seek of this group discards a pending correction"
            .to_owned(),
        false => format!(
            "{source} continues without it, and so does its key; without --to a correction keeps its place"
        ),
    }
}

fn changes_nothing(args: &Edit) -> bool {
    args.headers.is_empty() && args.remove_header.is_empty() && args.to.is_none()
}

/// The message with the changes from the options applied.
fn corrected(old: proto::Message, body: Option<Bytes>, args: &Edit) -> Result<proto::Message> {
    let headers = args.headers.iter();
    let headers = headers.map(|(key, value)| (key.clone(), value.as_str().into()));
    let removed = args.remove_header.iter().cloned().collect();
    let message = changed(old, body, headers, &removed);
    message.map_err(|missing| Failure::Refused(format!("it has no header `{missing}`")))
}

/// Warns about each header whose new value does not parse as its old type, and so is sent as text.
fn tell_new_types(context: &Context, old: &Message, args: &Edit) {
    for (key, value) in old.headers() {
        let new = args.headers.iter().rfind(|(changed, _)| changed == key);
        if new.is_some_and(|(_, text)| of_type(&value, text).is_none()) {
            let was = type_name(&value);
            context.remark(&format!("header `{key}` was {was}, and is sent as text"));
        }
    }
}

/// All of a file, or of standard input.
fn read(path: &Path) -> Result<Bytes> {
    let wrong = |error: io::Error| Failure::local(path.display(), error);
    let input = open_input(path).map_err(wrong)?;
    let record = Records::new(input, Split::Whole).next().transpose();
    Ok(record
        .map_err(wrong)?
        .map(|record| record.body)
        .unwrap_or_default())
}

/// Opens the body in an editor. Returns the draft file and the new body, which is `None` if unchanged.
async fn edited(body: &[u8]) -> Result<(Draft, Option<Bytes>)> {
    if !consent::can_ask() {
        let text = "nothing to change: give --body, --body-file, --header, --remove-header or --to";
        return Err(Failure::Usage(text.to_owned()));
    }
    let Ok(before) = str::from_utf8(body) else {
        let text = "the body is not text, so it cannot be opened in an editor: give the new one with --body-file";
        return Err(Failure::Usage(text.to_owned()));
    };
    let file = Draft::new(body).map_err(|error| Failure::local("a file for the editor", error))?;
    let set = ["VISUAL", "EDITOR"].map(|name| std::env::var(name).unwrap_or_default());
    let editor = set.into_iter().find(|editor| !editor.is_empty());
    let editor = editor.unwrap_or_else(|| "vi".to_owned());
    // The editor command may have options, as in `code --wait`.
    let ended = Command::new("sh")
        .args(["-c", &format!("{editor} \"$1\""), "sh"])
        .arg(&file.0)
        .status()
        .await;
    match ended {
        Ok(status) if status.success() => {}
        Ok(status) => {
            let text = format!("`{editor}` exited with {status}: nothing was sent");
            return Err(Failure::Local(text));
        }
        Err(error) => return Err(Failure::local(editor, error)),
    }
    let left = fs::read(&file.0).map_err(|error| Failure::local(file.0.display(), error))?;
    let left = as_left(before, left);
    Ok((file, left))
}

/// Undoes an editor's automatic changes to `left`: an added final newline, or rewritten line endings. `None` if it then equals `before`.
fn as_left(before: &str, left: Vec<u8>) -> Option<Bytes> {
    let mut left = match String::from_utf8(left) {
        Ok(left) => left,
        Err(error) => return Some(error.into_bytes().into()),
    };
    if !before.ends_with('\n') && left.ends_with('\n') {
        left.pop();
        if !before.ends_with('\r') && left.ends_with('\r') {
            left.pop();
        }
    }
    if !line_ends::are_alike(before, &left) {
        left = line_ends::restored(before, &left);
    }
    (left != before).then(|| left.into())
}

/// A file that only its owner can read, removed on drop.
struct Draft(PathBuf);

impl Draft {
    fn new(body: &[u8]) -> io::Result<Self> {
        let name = format!("ticketrail-{:016x}", rand::random::<u64>());
        let path = std::env::temp_dir().join(name);
        let mut file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&path)?;
        let draft = Self(path);
        file.write_all(body)?;
        Ok(draft)
    }

    /// Keeps the file, and returns its path.
    fn kept(mut self) -> PathBuf {
        std::mem::take(&mut self.0)
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        // Ignore errors: either `kept` has emptied the path, or a cleaner of temporary files has already removed the file.
        let _ = fs::remove_file(&self.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::{Args, Command, FromArgMatches};
    use std::time::Duration;

    fn read(line: &str) -> Edit {
        let command = Edit::augment_args(Command::new("edit").no_binary_name(true));
        let matches = command.try_get_matches_from(line.split_whitespace());
        Edit::from_arg_matches(&matches.unwrap()).unwrap()
    }

    #[test]
    fn what_is_not_named_stays_but_for_its_times() {
        let old = Message::new("resize 17")
            .header("customer", 12)
            .header("try", 1)
            .priority(9)
            .delay(Duration::from_secs(300))
            .ttl(Duration::from_secs(60));
        let line = "late 7 --header customer=13 --header new=yes --remove-header try";
        let message = corrected(old.clone().into(), None, &read(line)).unwrap();
        let expected = Message::new("resize 17")
            .header("customer", 13)
            .header("new", "yes")
            .priority(9);
        assert_eq!(Message::from(message), expected);
        let missing = corrected(old.into(), None, &read("late 7 --remove-header tyr"));
        assert_eq!(missing.unwrap_err().exit_code(), 1);
    }

    #[test]
    fn line_ends_of_the_editor_are_no_change() {
        for (before, left, sent) in [
            ("resize 17", "resize 17\n", None),
            ("a\n", "a\n", None),
            ("a\r\nb", "a\r\nb\r\n", None),
            ("a\r\nb\nc\r\n", "a\nb\nc\n", None),
            ("resize 17", "resize 18\n", Some("resize 18")),
            ("a\r\nb", "a\r\nB\r\n", Some("a\r\nB")),
            ("a\r\nb\nc\r\n", "a\r\nb\r\nC\r\n", Some("a\r\nb\nC\r\n")),
        ] {
            assert_eq!(
                as_left(before, left.into()),
                sent.map(Bytes::from),
                "{left:?}"
            );
        }
    }
}
