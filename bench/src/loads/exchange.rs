//! Messages on their way through an exchange: to all of its queues, or to the one that a pattern leads to.

use anyhow::Result;

use super::Span;
use super::consuming::Source;
use super::flow::Flow;
use crate::drivers::{Address, Broker, ExchangeType};
use crate::results::Figures;
use crate::servers::Servers;

/// Behind each exchange.
pub(super) const QUEUES: u32 = 10;
/// Of the topic exchange.
pub(super) const BINDINGS: u32 = 1_000;

struct Exchange {
    name: &'static str,
    exchange_type: ExchangeType,
    /// Of its bindings, which lead to the queues by turns.
    patterns: Vec<String>,
    /// Of the messages, by turns, too.
    keys: Vec<String>,
    /// Queues that get each message.
    copies: u32,
}

pub(super) async fn fanout<B: Broker>(servers: &Servers, span: Span) -> Result<Figures> {
    let exchange = Exchange {
        name: "fanout",
        exchange_type: ExchangeType::Fanout,
        patterns: (0..QUEUES).map(|_| String::new()).collect(),
        keys: vec![String::new()],
        copies: QUEUES,
    };
    exchange.measure::<B>(servers, span).await
}

pub(super) async fn topic<B: Broker>(servers: &Servers, span: Span) -> Result<Figures> {
    let exchange = Exchange {
        name: "topic",
        exchange_type: ExchangeType::Topic,
        patterns: (0..BINDINGS).map(pattern).collect(),
        keys: (0..BINDINGS).map(key).collect(),
        copies: 1,
    };
    exchange.measure::<B>(servers, span).await
}

/// Takes the key of the same number, and no other one.
fn pattern(number: u32) -> String {
    match number % 2 {
        0 => format!("*.{number}.changed"),
        _ => format!("stock.{number}.#"),
    }
}

fn key(number: u32) -> String {
    format!("stock.{number}.changed")
}

impl Exchange {
    async fn measure<B: Broker>(self, servers: &Servers, span: Span) -> Result<Figures> {
        let broker = B::connect(&servers.endpoints()).await?;
        let queues = (0..QUEUES).map(|number| format!("{}-{number}", self.name));
        let queues: Vec<String> = queues.collect();
        for queue in &queues {
            broker.create_queue(queue).await?;
        }
        let bindings = queues.iter().cloned().cycle().zip(self.patterns);
        let bindings: Vec<(String, String)> = bindings.collect();
        broker
            .create_exchange(self.name, self.exchange_type, &bindings)
            .await?;
        let flow = Flow {
            to: Address::exchange(self.name, self.keys),
            consumers: queues.iter().map(|queue| Source::Queue(queue)).collect(),
            copies: self.copies,
        };
        let figures = flow.measure(&broker, servers, span).await?;
        broker.delete_exchange(self.name).await?;
        for queue in &queues {
            broker.delete_queue(queue).await?;
        }
        Ok(figures)
    }
}
