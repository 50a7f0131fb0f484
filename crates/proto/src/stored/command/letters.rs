//! Commands on dead letters, and on individually selected messages.

use bytes::Bytes;
use ticketrail_core::command::{
    AdvanceJob, CancelDelayed, ChangeJob, EndLeases, ForwardDeadLetters, Holder, JobChange, Letter,
    StartJob,
};
use ticketrail_core::{JobId, MessageId, Rate, SessionId};

use super::publish::{extra_routing, extra_routing_from};
use crate::store;
use crate::store::end_leases::Holder as StoredHolder;
use crate::stored::error::{DecodeError, required};
use crate::stored::job::{place, place_from, task, task_from};
use crate::stored::parts::{id128, id128_from, message_at, message_at_from};

pub(super) fn forward(command: &ForwardDeadLetters) -> store::ForwardDeadLetters {
    store::ForwardDeadLetters {
        letters: letters(&command.letters),
    }
}

pub(super) fn forward_from(
    stored: store::ForwardDeadLetters,
) -> Result<ForwardDeadLetters, DecodeError> {
    Ok(ForwardDeadLetters {
        letters: letters_from(stored.letters)?,
    })
}

pub(super) fn start_job(command: &StartJob) -> store::StartJob {
    store::StartJob {
        namespace: command.namespace.clone(),
        queue: command.queue.clone(),
        task: Some(task(&command.task)),
        filter: Bytes::copy_from_slice(&command.filter),
        rate: command.rate.map(|rate| rate.0),
    }
}

pub(super) fn start_job_from(stored: store::StartJob) -> Result<StartJob, DecodeError> {
    Ok(StartJob {
        namespace: stored.namespace,
        queue: stored.queue,
        task: task_from(required(stored.task, "StartJob.task")?)?,
        filter: stored.filter.to_vec(),
        rate: stored.rate.map(Rate),
    })
}

pub(super) fn advance_job(command: &AdvanceJob) -> store::AdvanceJob {
    store::AdvanceJob {
        job_id: command.job.0,
        from: Some(place(command.from)),
        to: command.to.map(place),
        letters: letters(&command.letters),
    }
}

pub(super) fn advance_job_from(stored: store::AdvanceJob) -> Result<AdvanceJob, DecodeError> {
    Ok(AdvanceJob {
        job: JobId(stored.job_id),
        from: place_from(required(stored.from, "AdvanceJob.from")?),
        to: stored.to.map(place_from),
        letters: letters_from(stored.letters)?,
    })
}

pub(super) fn change_job(command: &ChangeJob) -> store::ChangeJob {
    let change = match command.change {
        JobChange::Pause => store::JobChange::Pause,
        JobChange::Resume => store::JobChange::Resume,
        JobChange::Cancel => store::JobChange::Cancel,
    };
    store::ChangeJob {
        namespace: command.namespace.clone(),
        job_id: command.job.0,
        change: change as i32,
    }
}

pub(super) fn change_job_from(stored: store::ChangeJob) -> Result<ChangeJob, DecodeError> {
    let change = match store::JobChange::try_from(stored.change) {
        Ok(store::JobChange::Pause) => JobChange::Pause,
        Ok(store::JobChange::Resume) => JobChange::Resume,
        Ok(store::JobChange::Cancel) => JobChange::Cancel,
        Ok(store::JobChange::Unspecified) | Err(_) => {
            let field = "ChangeJob.change";
            return Err(DecodeError::OutOfRange { field });
        }
    };
    Ok(ChangeJob {
        namespace: stored.namespace,
        job: JobId(stored.job_id),
        change,
    })
}

pub(super) fn cancel_delayed(command: &CancelDelayed) -> store::CancelDelayed {
    store::CancelDelayed {
        namespace: command.namespace.clone(),
        queue: command.queue.clone(),
        message_ids: command.messages.iter().map(|id| id.0).collect(),
    }
}

pub(super) fn cancel_delayed_from(stored: store::CancelDelayed) -> CancelDelayed {
    CancelDelayed {
        namespace: stored.namespace,
        queue: stored.queue,
        messages: stored.message_ids.into_iter().map(MessageId).collect(),
    }
}

pub(super) fn end_leases(command: &EndLeases) -> store::EndLeases {
    let holder = command.holder.as_ref().map(|holder| match holder {
        Holder::Session(session) => StoredHolder::Session(id128(session.0)),
        Holder::Attempt(id) => StoredHolder::Attempt(Bytes::copy_from_slice(id)),
    });
    store::EndLeases {
        namespace: command.namespace.clone(),
        queue: command.queue.clone(),
        holder,
    }
}

pub(super) fn end_leases_from(stored: store::EndLeases) -> EndLeases {
    let holder = stored.holder.map(|holder| match holder {
        StoredHolder::Session(session) => Holder::Session(SessionId(id128_from(session))),
        StoredHolder::Attempt(id) => Holder::Attempt(id.to_vec()),
    });
    EndLeases {
        namespace: stored.namespace,
        queue: stored.queue,
        holder,
    }
}

fn letters(letters: &[Letter]) -> Vec<store::Letter> {
    let letter = |letter: &Letter| store::Letter {
        at: Some(message_at(letter.at)),
        routing_key: letter.routing_key.clone(),
        headers: letter
            .headers
            .iter()
            .map(|(key, value)| store::LetterHeader {
                key: key.clone(),
                value: Bytes::copy_from_slice(value),
            })
            .collect(),
        routing: letter.routing.as_deref().map(extra_routing),
        ttl_ms: letter.ttl_ms,
    };
    letters.iter().map(letter).collect()
}

fn letters_from(stored: Vec<store::Letter>) -> Result<Vec<Letter>, DecodeError> {
    let letter = |stored: store::Letter| {
        let headers = stored.headers.into_iter();
        Ok(Letter {
            at: message_at_from(required(stored.at, "Letter.at")?),
            routing_key: stored.routing_key,
            headers: headers
                .map(|header| (header.key, header.value.to_vec()))
                .collect(),
            routing: stored.routing.map(extra_routing_from),
            ttl_ms: stored.ttl_ms,
        })
    };
    stored.into_iter().map(letter).collect()
}
