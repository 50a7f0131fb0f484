//! Calls that share one instantiation of tonic's generic code.
//!
//! The stubs in [`v1`](crate::v1) instantiate that code for each request and response type, in each crate that uses them. Here tonic
//! sees only two types: an [`Outgoing`] message and raw incoming bytes. The bytes on the wire are the same as with the stubs.

use std::pin::Pin;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use prost::{EncodeError, Message};
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::{Request, Response, Status};

/// The request of a unary call.
pub trait Unary: Message + 'static {
    /// The path of the call, such as `/ticketrail.v1.PublisherService/Publish`.
    const PATH: &'static str;
    /// The call's response.
    type Response: Message + Default;
}

/// A message of any type that is to be sent.
pub type Outgoing = Arc<dyn Encode>;

/// The part of [`Message`] that sending needs.
pub trait Encode: Send + Sync {
    /// Appends the message.
    ///
    /// # Errors
    /// The buffer cannot grow.
    fn encode_into(&self, buffer: &mut EncodeBuf<'_>) -> Result<(), EncodeError>;
}

impl<M: Message> Encode for M {
    fn encode_into(&self, buffer: &mut EncodeBuf<'_>) -> Result<(), EncodeError> {
        // The buffer would otherwise grow by doubling, which copies a large message again.
        buffer.reserve(self.encoded_len());
        self.encode_raw(buffer);
        Ok(())
    }
}

/// Decodes what [`AnyCodec`] has received.
///
/// # Errors
/// `INTERNAL`, as gRPC specifies for bytes that are not such a message.
pub fn decode<M: Message + Default>(bytes: Bytes) -> Result<M, Status> {
    M::decode(bytes).map_err(internal)
}

fn internal(error: impl ToString) -> Status {
    Status::internal(error.to_string())
}

/// A codec that encodes any message type, and returns received bytes undecoded. Pass those to [`decode`].
#[derive(Clone, Copy, Debug)]
pub struct AnyCodec;

impl Codec for AnyCodec {
    type Encode = Outgoing;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for AnyCodec {
    type Item = Outgoing;
    type Error = Status;

    fn encode(&mut self, message: Outgoing, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        message.encode_into(buffer).map_err(internal)
    }
}

impl Decoder for AnyCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}

/// The future that produces a server's response to one call.
pub type Answering = Pin<Box<dyn Future<Output = Result<Response<Outgoing>, Status>> + Send>>;

/// One method of the service `S`.
pub type Method<S> = fn(Arc<S>, Request<Bytes>) -> Answering;

/// Implemented by the generated server of each service that has only unary calls.
pub trait Methods {
    /// The type that implements the service.
    type Service: Send + Sync + 'static;

    /// The method that a path names.
    fn method(path: &str) -> Option<Method<Self::Service>>;
}

/// Implements [`Unary`]. The generated code calls it.
macro_rules! call {
    ($path:literal, $request:ty, $response:ty) => {
        impl $crate::unary::Unary for $request {
            const PATH: &'static str = $path;
            type Response = $response;
        }
    };
}

/// Implements [`Methods`]. The generated code calls it.
macro_rules! methods {
    ($module:ident, $server:ident, $service:ident, $($method:ident($request:ty),)*) => {
        impl<S: $module::$service> $crate::unary::Methods for $module::$server<S> {
            type Service = S;

            fn method(path: &str) -> Option<$crate::unary::Method<S>> {
                use $crate::unary::{Outgoing, Unary, decode};
                match path {
                    $(<$request>::PATH => Some(|service, request| Box::pin(async move {
                        let (metadata, extensions, bytes) = request.into_parts();
                        let request = tonic::Request::from_parts(metadata, extensions, decode(bytes)?);
                        let response = service.$method(request).await?;
                        Ok(response.map(|message| std::sync::Arc::new(message) as Outgoing))
                    })),)*
                    _ => None,
                }
            }
        }
    };
}

pub(crate) use {call, methods};
