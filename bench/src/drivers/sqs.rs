//! SQS's JSON protocol on one connection of HTTP/1.1.
//!
//! An SDK would take more of the shared CPUs than the nodes do. This driver sends an SDK's headers, but computes no signature and
//! checks no MD5.

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::Request;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::net::TcpStream;

use super::unary::{Unary, WAIT};

/// A key that is not of Ticketrail's form, so the caller is `anonymous`, as over gRPC.
const AUTHORIZATION: &str = "AWS4-HMAC-SHA256 Credential=any/20250101/us-east-1/sqs/aws4_request, \
    SignedHeaders=content-type;host;x-amz-date;x-amz-target, \
    Signature=0000000000000000000000000000000000000000000000000000000000000000";

pub(crate) struct Sqs {
    sender: SendRequest<Full<Bytes>>,
    address: String,
    queue_url: String,
}

/// The fields that are read, of all operations.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Answer {
    queue_url: String,
    messages: Vec<Received>,
    failed: Vec<Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Received {
    receipt_handle: String,
}

impl Sqs {
    /// Creates the queue unless it exists.
    pub(crate) async fn connect(address: &str, queue: &str) -> Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        // It ends when the sender is dropped, and its errors reach the calls.
        tokio::spawn(connection);
        let mut sqs = Self {
            sender,
            address: address.to_owned(),
            queue_url: String::new(),
        };
        let created = sqs.call("CreateQueue", json!({ "QueueName": queue }));
        sqs.queue_url = created.await?.queue_url;
        Ok(sqs)
    }

    /// Calls `operation` for one value, and its batch form for several.
    async fn call_for_each(
        &mut self,
        operation: &str,
        field: &str,
        values: Vec<&str>,
    ) -> Result<()> {
        if let [value] = values[..] {
            let request = json!({ "QueueUrl": self.queue_url, field: value });
            self.call(operation, request).await?;
        } else {
            let entry = |(id, value): (usize, &str)| json!({ "Id": id.to_string(), field: value });
            let mut request = json!({ "QueueUrl": self.queue_url });
            request["Entries"] = values.into_iter().enumerate().map(entry).collect();
            let answer = self.call(&format!("{operation}Batch"), request).await?;
            ensure!(answer.failed.is_empty(), "{operation}: {:?}", answer.failed);
        }
        Ok(())
    }

    async fn call(&mut self, operation: &str, parameters: Value) -> Result<Answer> {
        let request = Request::post("/")
            .header("host", &self.address)
            .header("content-type", "application/x-amz-json-1.0")
            .header("x-amz-target", format!("AmazonSQS.{operation}"))
            .header("x-amz-date", "20250101T000000Z")
            .header("authorization", AUTHORIZATION)
            .body(Full::from(serde_json::to_vec(&parameters)?))?;
        self.sender.ready().await?;
        let (head, body) = self.sender.send_request(request).await?.into_parts();
        let body = body.collect().await?.to_bytes();
        ensure!(
            head.status.is_success(),
            "{operation}: {}: {}",
            head.status,
            String::from_utf8_lossy(&body)
        );
        if body.is_empty() {
            return Ok(Answer::default());
        }
        serde_json::from_slice(&body).with_context(|| format!("the answer to {operation}"))
    }
}

impl Unary for Sqs {
    type Receipt = String;

    async fn send(&mut self, bodies: Vec<Bytes>) -> Result<()> {
        let texts = bodies.iter().map(|body| str::from_utf8(body));
        let texts = texts.collect::<Result<_, _>>()?;
        self.call_for_each("SendMessage", "MessageBody", texts)
            .await
    }

    async fn receive(&mut self, messages_max: usize) -> Result<Vec<String>> {
        let request = json!({
            "QueueUrl": self.queue_url,
            "MaxNumberOfMessages": messages_max,
            "WaitTimeSeconds": WAIT.as_secs(),
        });
        let messages = self.call("ReceiveMessage", request).await?.messages;
        Ok(messages.into_iter().map(|one| one.receipt_handle).collect())
    }

    async fn delete(&mut self, receipts: Vec<String>) -> Result<()> {
        let handles = receipts.iter().map(String::as_str).collect();
        self.call_for_each("DeleteMessage", "ReceiptHandle", handles)
            .await
    }
}
