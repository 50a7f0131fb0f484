//! Searches that lock the state for one page at a time: for the elements of a list, and for the names of a namespace.

use futures::future::BoxFuture;
use ticketrail_core::command::MessageRef;
use ticketrail_core::{End, QueueId, Rejection, Right, State};
use ticketrail_proto::error::Problem;
use tokio::task::yield_now;
use tokio::time::Instant;

use super::reads::Reader;
use super::types::Summary;
use crate::bodies::NotRead;
use crate::broker::authorized::AuthorizedBroker;
use crate::contents::reader::LOOK_MESSAGES;
use crate::input::message::read_message;
use crate::input::names::{Name, Namespace};

/// How many queues of any namespace one page of names looks at.
const SCANNED_MAX: usize = 2_000;

/// Names with their summaries, and the id to go on from.
type NamePage = (Vec<(String, Summary)>, Option<u64>);

impl AuthorizedBroker {
    /// Searches a list for elements with this body, from one end. Stops after `count` matches or `compared_max` elements. Each match comes
    /// with its distance from that end. A missing list has none. `right` is `peek`, or `operate` for a caller that will remove the matches.
    ///
    /// # Errors
    /// The caller lacks the right; it is a stream; no leader in time; the search took until `deadline`.
    #[inline(never)]
    #[expect(clippy::too_many_arguments)]
    pub fn find_elements<'a>(
        &'a self,
        right: Right,
        namespace: &'a str,
        name: &'a str,
        body: &'a [u8],
        from: End,
        count: u64,
        compared_max: u64,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Vec<(u64, MessageRef)>, Problem>> {
        Box::pin(async move {
            let (namespace, name) = Name::new(namespace, name, "name")?.parts();
            self.require(right, namespace, name).await?;
            let reader = Reader::new(self, namespace);
            let look = |state: &State| reader.list(state, name).map(|view| view.id);
            let list = match self.broker().read(deadline, look).await? {
                Ok(list) => list,
                Err(Rejection::QueueNotFound { .. }) => return Ok(Vec::new()),
                Err(rejection) => return Err(self.problem_in(namespace, &rejection)),
            };
            let mut browser = self.broker().browsed().browser(deadline);
            let (mut found, mut compared, mut after) = (Vec::new(), 0, None);
            while Instant::now() < deadline {
                let look = |state: &State| state.elements_from(list, from, after, LOOK_MESSAGES);
                let page = self.replica().with_state(look);
                for (side, element) in &page {
                    if compared == compared_max || found.len() as u64 == count {
                        return Ok(found);
                    }
                    let (offset, message) = (element.at.offset, element.id);
                    if let Some(at) = element.body
                        && let Some(stored) = browser
                            .message(list, offset, at)
                            .await
                            .map_err(NotRead::into_problem)?
                        && read_message(stored.message.clone())?.body == body
                    {
                        found.push((compared, MessageRef { offset, message }));
                    }
                    (compared, after) = (compared + 1, Some((*side, offset)));
                }
                if page.len() < LOOK_MESSAGES {
                    return Ok(found);
                }
                yield_now().await;
            }
            Err(NotRead::Late.into_problem())
        })
    }

    /// Up to `count` lists and streams that [`super::Action::Summarize`] would find and the caller may watch, ordered by their ids, after
    /// the id `after`. The second value is the id to go on from, or `None` at the end; a page before the end may be empty. Linearizable.
    ///
    /// # Errors
    /// The caller has no right in the namespace; no leader in time.
    #[inline(never)]
    pub fn scan_names<'a>(
        &'a self,
        namespace: &'a str,
        after: u64,
        count: usize,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<NamePage, Problem>> {
        Box::pin(async move {
            let Namespace(namespace) = Namespace::new(namespace)?;
            self.caller()
                .require_somewhere(Right::Watch, namespace)
                .await?;
            self.log().read_barrier(deadline).await?;
            let mut reader = Reader::new(self, namespace);
            reader.behind = self.log().hub.since_applied();
            Ok(self.replica().with_state(|state| {
                let (mut found, mut last) = (Vec::new(), after);
                for (looked, view) in state.queues_in_order(Some(QueueId(after))).enumerate() {
                    let is_seen =
                        view.namespace == namespace && reader.visibility.sees(namespace, view.name);
                    let summary = is_seen.then(|| reader.summary(state, &view)).flatten();
                    if looked == SCANNED_MAX || (summary.is_some() && found.len() >= count.max(1)) {
                        return (found, Some(last));
                    }
                    found.extend(summary.map(|summary| (view.name.to_owned(), summary)));
                    last = view.id.0;
                }
                (found, None)
            }))
        })
    }
}
