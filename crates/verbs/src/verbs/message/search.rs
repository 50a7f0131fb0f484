//! `ticketrail message search`: searches page by page, until enough matches are found or all messages are searched.

use indicatif::ProgressBar;
use ticketrail_client::proto::{MessageMatch, SearchMessagesRequest};
use ticketrail_views::text::units::show_count;

use super::{Context, messages};
use crate::args::Search;
use crate::failure::{Effect, Failure, Result};
use crate::process::signals;
use crate::show::{self, found};

/// The most matches in one answer.
const PAGE_MAX: u32 = 1_000;

/// What a search has found, and how far it has looked.
#[derive(Debug, Default)]
struct Progress {
    /// The matches for the table. JSON is printed as it comes.
    rows: Vec<MessageMatch>,
    found: u64,
    searched: u64,
    unreadable: u64,
    /// About how many messages are not searched yet; none when all are.
    remaining: Option<u64>,
}

pub(super) async fn run(context: &Context, args: &Search) -> Result {
    let stop = signals::watch(|| {});
    let mut progress = Progress::default();
    let bar = show::spinner();
    let searching = search(context, args, &mut progress, bar.as_ref());
    let ended = stop.run_until_cancelled(searching).await;
    if let Some(bar) = bar {
        bar.finish_and_clear();
    }
    // Matches found before an error or a signal are printed, too.
    if !progress.rows.is_empty() {
        let table = found::table(&progress.rows, args.all_namespaces);
        context.show.line(&table)?;
    }
    let told = progress.told();
    match (ended, signals::first()) {
        (None, Some(by)) => {
            let text = format!("stopped: {told}");
            return Err(Failure::Stopped { by, text });
        }
        (Some(Err(failure)), _) if progress.searched > 0 => {
            return Err(failure.hint(format!("until then: {told}")));
        }
        (ended, _) => ended.unwrap_or(Ok(()))?,
    }
    match progress.remaining {
        Some(_) => show::remark(&format!("{told}: a larger -n searches further")),
        None => show::remark(&told),
    }
    if progress.found == 0 && args.text.parse::<u64>().is_ok_and(|id| id > 0) {
        let id = &args.text;
        let text = format!("if that is an id, see its history: ticketrail message events {id}");
        context.remark(&text);
    }
    Ok(())
}

async fn search(
    context: &Context,
    args: &Search,
    progress: &mut Progress,
    bar: Option<&ProgressBar>,
) -> Result {
    let mut request = SearchMessagesRequest {
        queue: args.queue.clone().unwrap_or_default(),
        all_namespaces: args.all_namespaces,
        text: args.text.clone(),
        ..SearchMessagesRequest::default()
    };
    let mut left = args.count;
    while left > 0 {
        if let Some(bar) = bar {
            bar.set_message(progress.told());
        }
        request.page_size = Some(left.min(PAGE_MAX));
        let page = context.client.search_messages(request.clone()).await;
        let page = page.map_err(|error| Failure::from(error).with_effect(Effect::Incomplete))?;
        left = left.saturating_sub(u32::try_from(page.matches.len()).unwrap_or(u32::MAX));
        progress.found += page.matches.len() as u64;
        progress.searched += page.searched_messages;
        progress.unreadable += page.unreadable_messages;
        let goes_on = !page.next_page_token.is_empty();
        progress.remaining = goes_on.then_some(page.remaining_messages);
        if context.show.is_json() {
            let mut matches = page.matches.iter();
            let mut print = || matches.try_for_each(|one| context.show.json(&found::json(one)));
            match bar {
                Some(bar) => bar.suspend(print)?,
                None => print()?,
            }
        } else {
            progress.rows.extend(page.matches);
        }
        if !goes_on {
            break;
        }
        request.page_token = page.next_page_token;
    }
    Ok(())
}

impl Progress {
    fn told(&self) -> String {
        let found = match self.found {
            0 => "no match".to_owned(),
            1 => "1 match".to_owned(),
            count => format!("{} matches", show_count(count)),
        };
        let mut text = format!("{found} in {}", messages(self.searched));
        if self.unreadable > 0 {
            text += &format!("; {} could not be read", show_count(self.unreadable));
        }
        if let Some(remaining) = self.remaining {
            text += &format!("; about {} not searched", show_count(remaining));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_says_how_far_it_looked() {
        let mut progress = Progress {
            searched: 1,
            ..Progress::default()
        };
        assert_eq!(progress.told(), "no match in 1 message");
        (progress.found, progress.searched) = (2, 1_200);
        (progress.unreadable, progress.remaining) = (3, Some(5_000));
        let text = "2 matches in 1,200 messages; 3 could not be read; about 5,000 not searched";
        assert_eq!(progress.told(), text);
    }
}
