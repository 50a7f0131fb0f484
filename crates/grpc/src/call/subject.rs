//! Which shard a call is for, judged by the first bytes of its first message.

use prost::encoding::{WireType, decode_key, decode_varint};
use ticketrail_broker::Subject;
use ticketrail_core::shard::ShardId;
use ticketrail_proto::receipt::Receipt;
use tonic::codegen::http::{HeaderMap, Request};

use super::SHARD;

/// Enough for a namespace, a queue and a receipt. Encoders write fields in the order of their numbers. If one does not, its call may go
/// to `main`, which then does not find the namespace.
pub(super) const PREFIX_BYTES: usize = 1 << 10;

/// The number of the field `all_namespaces`. Encoders leave it out if it is false.
const ALL_NAMESPACES: u32 = 3;

/// Where a call says which shard it is for. A path is the numbers of nested fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rule {
    Main,
    Namespace(&'static [u32]),
    /// The namespace in the first field, unless `all_namespaces` is set.
    NamespaceOrAll,
    Receipt(&'static [u32]),
    /// The namespace, or else the first receipt.
    Settle,
    /// The shard that the metadata names.
    Named,
}

impl Rule {
    /// `None` for a call that this node answers by itself.
    pub(super) fn of<B>(request: &Request<B>, has_shards: bool) -> Option<Self> {
        let path = request.uri().path();
        if !request.headers().contains_key(SHARD) {
            return has_shards.then(|| rule_of(path))?;
        }
        match rule_of(path) {
            Some(rule) if !path.ends_with("/ListAuditEntries") => Some(rule),
            _ => Some(Self::Named),
        }
    }
}

/// `None` for a call that concerns the node or its shard.
fn rule_of(path: &str) -> Option<Rule> {
    Some(match path.strip_prefix(super::OURS)?.split_once('/')? {
        ("PublisherService", "PublishStream") | ("ConsumerService", "Consume") => {
            Rule::Namespace(&[1, 1])
        }
        ("ConsumerService", "ListConsumers") | ("MessageService", "SearchMessages") => {
            Rule::NamespaceOrAll
        }
        ("ConsumerService", "Settle") => Rule::Settle,
        ("StatusService", "ReportProgress") => Rule::Receipt(&[1]),
        ("StatusService", "SettleWithOutput") => Rule::Receipt(&[1, 1]),
        ("TopologyService", "ListNamespaces") => return None,
        ("ClusterService", "CreateShard" | "RemoveShard" | "PlaceNamespace" | "SetTlsPolicy") => {
            Rule::Main
        }
        ("ClusterService", _) | ("UserService", "WhoAmI" | "GetLoginActivity") => return None,
        ("UserService", "ListAuditEntries") => Rule::Namespace(&[2]),
        ("UserService", _) => Rule::Main,
        _ => Rule::Namespace(&[1]),
    })
}

impl Rule {
    /// Whether the call is for all shards, so that any node begins it.
    pub(super) fn is_for_all(self, message: &[u8]) -> bool {
        self == Self::NamespaceOrAll && first(message, ALL_NAMESPACES).is_some()
    }

    /// `message` may be cut short. A malformed one goes to `main`, which refuses it.
    pub(super) fn subject<'a>(self, headers: &'a HeaderMap, message: &'a [u8]) -> Subject<'a> {
        let of_receipt = |path| {
            let queue = Receipt::queue_in(field(message, path));
            Subject::Shard(queue.map_or(ShardId::MAIN, |it| ShardId::of_id(it.0)))
        };
        match self {
            Self::Named => {
                let name = headers.get(SHARD).and_then(|it| it.to_str().ok());
                Subject::Named(name.unwrap_or_default())
            }
            Self::Main => Subject::Shard(ShardId::MAIN),
            Self::Namespace(path) => {
                Subject::Namespace(str::from_utf8(field(message, path)).unwrap_or_default())
            }
            Self::Receipt(path) => of_receipt(path),
            Self::Settle if field(message, &[1]).is_empty() && field(message, &[2]).is_empty() => {
                of_receipt(&[3, 1])
            }
            Self::Settle | Self::NamespaceOrAll => Self::Namespace(&[1]).subject(headers, message),
        }
    }
}

/// What has arrived of the first such field; empty if there is none.
fn field<'a>(message: &'a [u8], path: &[u32]) -> &'a [u8] {
    let inner = |message, number: &u32| first(message, *number).unwrap_or_default();
    path.iter().fold(message, inner)
}

fn first(mut rest: &[u8], number: u32) -> Option<&[u8]> {
    loop {
        let (found, wire_type) = decode_key(&mut rest).ok()?;
        let length = match wire_type {
            WireType::LengthDelimited => usize::try_from(decode_varint(&mut rest).ok()?).ok()?,
            WireType::Varint => decode_varint(&mut rest).map(|_| 0).ok()?,
            WireType::SixtyFourBit => 8,
            WireType::ThirtyTwoBit => 4,
            WireType::StartGroup | WireType::EndGroup => return None,
        };
        let value;
        (value, rest) = rest.split_at(length.min(rest.len()));
        if found == number {
            return Some(value);
        }
    }
}

#[cfg(test)]
mod tests {
    use prost::Message as _;
    use prost_types::FileDescriptorSet;
    use ticketrail_core::{Fence, Offset, QueueId};
    use ticketrail_proto::{PUBLIC_DESCRIPTORS, v1};

    use super::*;

    #[test]
    fn the_rule_of_each_call_leads_to_the_field_that_it_means() {
        let files = FileDescriptorSet::decode(PUBLIC_DESCRIPTORS).unwrap().file;
        let field_of = |message: &str, number: u32| {
            let mut all = files.iter().flat_map(|file| &file.message_type);
            let message = all.find(|it| message.rsplit('.').next() == Some(it.name()))?;
            message.field.iter().find(|it| it.number() == number as i32)
        };
        for service in files.iter().flat_map(|file| &file.service) {
            for method in &service.method {
                let call = format!("{}/{}", service.name(), method.name());
                let (path, wanted) = match rule_of(&format!("{}{call}", crate::call::OURS)) {
                    None | Some(Rule::Main | Rule::Named) => continue,
                    Some(Rule::Namespace(path)) if call.ends_with("Namespace") => (path, "name"),
                    Some(Rule::Namespace(path)) => (path, "namespace"),
                    Some(Rule::NamespaceOrAll) => (&[ALL_NAMESPACES][..], "all_namespaces"),
                    Some(Rule::Receipt(path)) => (path, "receipt"),
                    Some(Rule::Settle) => (&[3, 1][..], "receipt"),
                };
                let (mut message, mut name) = (method.input_type(), "");
                for number in path {
                    let field = field_of(message, *number);
                    (message, name) = field.map_or(("", ""), |it| (it.type_name(), it.name()));
                }
                assert_eq!(name, wanted, "give `{call}` a rule in subject.rs");
            }
        }
    }

    #[test]
    fn the_start_of_a_large_settlement_names_its_shard() {
        let receipt = Receipt {
            queue: QueueId(ShardId(3).first_id()),
            offset: Offset(0),
            fence: Fence(1),
            queue_tag: 0,
        };
        let item = v1::SettleItem {
            receipt: receipt.encode(7),
            ..Default::default()
        };
        let mut request = v1::SettleRequest {
            items: vec![item; 1_000],
            ..Default::default()
        };
        let bytes = request.encode_to_vec();
        assert_eq!(
            Rule::Settle.subject(&HeaderMap::new(), &bytes[..PREFIX_BYTES]),
            Subject::Shard(ShardId(3))
        );
        request.namespace = "clicks".to_owned();
        let bytes = request.encode_to_vec();
        assert_eq!(
            Rule::Settle.subject(&HeaderMap::new(), &bytes[..PREFIX_BYTES]),
            Subject::Namespace("clicks")
        );
        assert_eq!(
            Rule::Settle.subject(&HeaderMap::new(), &[0xff; 9]),
            Subject::Shard(ShardId::MAIN)
        );
    }
}
