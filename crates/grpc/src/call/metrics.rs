//! Tells the gateway's counters which method a call has, and with which status it ends.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use prost::Message as _;
use ticketrail_gateway::metrics::{Calls, OpenCall};
use ticketrail_proto::PUBLIC_DESCRIPTORS;
use ticketrail_proto::error::reason_of;
use tonic::body::Body;
use tonic::codegen::Body as HttpBody;
use tonic::codegen::http::HeaderMap;
use tonic::{Code, Status};

use super::{OURS, STATUS};

/// The methods of the public protos, such as `PublisherService/Publish`.
pub(crate) fn methods() -> Vec<String> {
    let descriptors = prost_types::FileDescriptorSet::decode(PUBLIC_DESCRIPTORS)
        .expect("the protos were compiled into this program");
    let mut names = Vec::new();
    for service in descriptors.file.iter().flat_map(|file| &file.service) {
        let methods = service.method.iter();
        names.extend(methods.map(|method| format!("{}/{}", service.name(), method.name())));
    }
    names
}

/// Records the start of a call to `path`.
pub(super) fn begin(calls: &Arc<Calls>, path: &str) -> OpenCall {
    calls.begin(path.strip_prefix(OURS).unwrap_or_default())
}

/// Wraps a response body, so that the call counts as open until the body ends and its final status is recorded.
pub(super) fn watch(mut call: OpenCall, headers: &HeaderMap, body: Body) -> Body {
    note(&mut call, headers);
    Body::new(Answer { body, call })
}

/// Notes a status, if these headers or trailers have one.
fn note(call: &mut OpenCall, headers: &HeaderMap) {
    if let Some(code) = headers.get(STATUS) {
        let code = Code::from_bytes(code.as_bytes());
        let status = (code != Code::Ok).then(|| Status::from_header_map(headers));
        call.set_status(code as usize, status.flatten().as_ref().and_then(reason_of));
    }
}

/// The frames of an answer, passed on as they are.
struct Answer {
    body: Body,
    call: OpenCall,
}

impl HttpBody for Answer {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<http_body::Frame<Bytes>, Status>>> {
        let frame = Pin::new(&mut self.body).poll_frame(cx);
        if let Poll::Ready(Some(Ok(frame))) = &frame
            && let Some(trailers) = frame.trailers_ref()
        {
            note(&mut self.call, trailers);
        }
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> http_body::SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_proto::error::{Problem, Reason};

    const PUBLISH: &str = "/ticketrail.v1.PublisherService/Publish";

    fn of(calls: &Calls, name: &str) -> (u64, [u64; 17]) {
        let mut found = calls.methods().filter(|(method, ..)| *method == name);
        let (_, open, ended) = found.next().unwrap();
        (open, ended)
    }

    #[test]
    fn a_call_counts_from_its_begin_to_its_end_with_its_status_and_reason() {
        let calls = Arc::new(Calls::new(methods()));
        let name = "PublisherService/Publish";
        let call = begin(&calls, PUBLISH);
        assert_eq!(of(&calls, name).0, 1);
        let refused = Problem::queue_not_found("default", "orders").into_status();
        let answer = refused.into_http::<Body>();
        let (parts, body) = answer.into_parts();
        drop(watch(call, &parts.headers, body));
        drop(begin(&calls, PUBLISH));
        let (open, ended) = of(&calls, name);
        assert_eq!(open, 0);
        assert_eq!(ended[Code::NotFound as usize], 1);
        assert_eq!(ended[Code::Cancelled as usize], 1, "it went away");
        let reasons: Vec<_> = calls.refusals().filter(|(_, count)| *count > 0).collect();
        assert_eq!(reasons, [(Reason::QueueNotFound, 1)]);
    }

    #[test]
    fn unknown_paths_make_no_series() {
        let calls = Arc::new(Calls::new(methods()));
        let before = calls.methods().count();
        drop(begin(&calls, "/no.such.Service/Method"));
        assert_eq!(calls.methods().count(), before);
        assert_eq!(of(&calls, "other").1[Code::Cancelled as usize], 1);
    }
}
