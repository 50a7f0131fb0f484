//! Labels: how they are changed, and how they get into answers.

use prost::Message;
use ticketrail_broker::check;
use ticketrail_broker::limits::ANSWER_BYTES_MAX;
use ticketrail_core::{Labelled, Labels};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1::{self, update_labels_request::Subject};
use tonic::Request;

use super::{Topology, bindings};
use crate::call::admitted;
use crate::convert::{self, Checked, WireLabels};
use crate::limits;

/// Bytes that a page needs beside its items: a token with the longest name.
const BESIDE_ITEMS_BYTES: usize = 512;

pub(super) async fn update(
    topology: &Topology,
    request: Request<v1::UpdateLabelsRequest>,
) -> Checked<v1::UpdateLabelsResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let v1::UpdateLabelsRequest {
        namespace,
        subject,
        set,
        remove,
    } = request;
    check::namespace(&namespace)?;
    let subject = labelled(subject)?;
    let labels = convert::labels(&set, "set")?;
    convert::removed_labels(&remove, &set)?;
    let written = broker
        .update_labels(&namespace, subject, labels, remove, deadline)
        .await?;
    Ok(v1::UpdateLabelsResponse {
        labels: convert::labels_to_proto(&written.value, ""),
        position: written.position.map(convert::commit_position),
    })
}

fn labelled(wire: Option<Subject>) -> Checked<Labelled> {
    match wire {
        Some(Subject::NamespaceItself(true)) => Ok(Labelled::Namespace),
        Some(Subject::Queue(name)) => check::name(&name, "queue").map(|()| Labelled::Queue(name)),
        Some(Subject::Exchange(name)) => {
            check::name(&name, "exchange").map(|()| Labelled::Exchange(name))
        }
        Some(Subject::Binding(binding)) => bindings::given(Some(binding)).map(Labelled::Binding),
        Some(Subject::NamespaceItself(false)) | None => {
            let must = "given: `queue`, `exchange`, `binding`, or `namespace_itself` as true";
            Err(Problem::invalid_field("subject", must))
        }
    }
}

/// An item of an answer that has a name and labels.
pub(super) trait Item: Message {
    fn name_and_labels(&mut self) -> (&str, &mut WireLabels);
}

impl Item for v1::Namespace {
    fn name_and_labels(&mut self) -> (&str, &mut WireLabels) {
        (&self.name, &mut self.labels)
    }
}

impl Item for v1::Queue {
    fn name_and_labels(&mut self) -> (&str, &mut WireLabels) {
        (&self.name, &mut self.labels)
    }
}

impl Item for v1::Exchange {
    fn name_and_labels(&mut self) -> (&str, &mut WireLabels) {
        (&self.name, &mut self.labels)
    }
}

/// An item as it is read from the state. Its labels are copied into it later, when nobody waits for the state.
pub(super) struct Found<T>(pub(super) T, pub(super) Labels);

impl<T: Item> Found<T> {
    /// Returns the item with all its labels.
    pub(super) fn whole(self) -> T {
        self.with("")
    }

    fn with(self, label_prefix: &str) -> T {
        let Self(mut item, labels) = self;
        *item.name_and_labels().1 = convert::labels_to_proto(&labels, label_prefix);
        item
    }
}

/// The first `size` items, or as many as an answer holds, and the token of the page after them if more were found.
pub(super) fn page<T: Item>(
    found: Vec<Found<T>>,
    size: usize,
    label_prefix: &str,
) -> (Vec<T>, String) {
    let count = found.len();
    let mut bytes_left = ANSWER_BYTES_MAX - BESIDE_ITEMS_BYTES;
    let fitting = found.into_iter().take(size).map_while(|found| {
        let item = found.with(label_prefix);
        bytes_left = bytes_left.checked_sub(item.encoded_len() + limits::FIELD_BYTES)?;
        Some(item)
    });
    let mut page: Vec<T> = fitting.collect();
    let more = page.len() < count;
    let last = page.last_mut().filter(|_| more);
    let token = last.map(|last| convert::next_page_token(last.name_and_labels().0));
    (page, token.unwrap_or_default())
}
