//! Two protocols on one port.

use std::sync::Arc;

use futures::channel::mpsc::channel;
use futures::future::{BoxFuture, join3};
use futures::{FutureExt, SinkExt, StreamExt};

use crate::gateway::Gateway;
use crate::listen::{Incoming, Opening, SecondGoodbye};
use crate::protocol::Protocol;

/// Gives each connection to the protocol that its greeting asks for. The port has the name and the [`Opening`] of the first.
#[derive(Clone, Debug)]
pub struct SharedPort<A, B> {
    /// The protocol of all greetings that are not the second's.
    pub first: A,
    /// The other protocol.
    pub second: B,
    /// Judges the first `greeting_bytes` of a connection.
    pub is_second: fn(&[u8]) -> bool,
}

impl<A: Protocol, B: Protocol> Protocol for SharedPort<A, B> {
    fn opening(&self) -> Opening {
        Opening {
            second_goodbye: Some(SecondGoodbye {
                is_second: self.is_second,
                goodbye: self.second.opening().goodbye,
            }),
            ..self.first.opening()
        }
    }

    fn methods(&self) -> Vec<String> {
        [self.first.methods(), self.second.methods()].concat()
    }

    fn serve(&self, gateway: Arc<Gateway>, incoming: Incoming) -> BoxFuture<'static, ()> {
        let (count, is_second) = (self.opening().greeting_bytes, self.is_second);
        let ((to_first, of_first), (to_second, of_second)) = (channel(0), channel(0));
        let greeted = incoming.map(move |mut accepted| async move {
            let place = usize::from(is_second(accepted.peek(count).await.ok()?));
            Some((place, accepted))
        });
        // The acceptor bounds the connections, and the time for their greetings. A stop waits for no greeting.
        let stopping = gateway.stopping.clone();
        let greeted = greeted.buffer_unordered(usize::MAX);
        let mut greeted = greeted
            .take_until(async move { stopping.drains().await })
            .boxed();
        let sorting = async move {
            let mut protocols = [to_first, to_second];
            while let Some(next) = greeted.next().await {
                if let Some((place, accepted)) = next {
                    drop(protocols[place].send(accepted).await);
                }
            }
        };
        let first = self.first.serve(Arc::clone(&gateway), of_first.boxed());
        let second = self.second.serve(gateway, of_second.boxed());
        join3(sorting, first, second).map(drop).boxed()
    }
}
