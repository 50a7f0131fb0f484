//! The schema as a list: every field with its number and type, every enum value, every call. A line that was released and
//! is gone or different breaks clients, peers or disks that exist.
//!
//! `fixtures/schema_of_release_*.txt` is the list of a release. It never changes, and no test writes it.
//! `fixtures/schema.txt` is today's, made by `TICKETRAIL_WRITE_FIXTURES=1 cargo test -p ticketrail-proto schema`: there `git diff`
//! shows how a change affects the unreleased parts.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::{env, fs};

use prost::Message;
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorSet,
    OneofDescriptorProto, ServiceDescriptorProto,
};

const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/schema.txt");
const RELEASED: [&str; 4] = [
    include_str!("../../fixtures/schema_of_release_0.1.0.txt"),
    include_str!("../../fixtures/schema_of_release_0.2.0.txt"),
    include_str!("../../fixtures/schema_of_release_0.3.0.txt"),
    include_str!("../../fixtures/schema_of_release_0.4.0.txt"),
];

/// Rows, and a part of one, that release 0.1.0 could read and never wrote. They are gone, and [`RESERVED`] in their place.
const NEVER_WRITTEN: [&str; 6] = [
    "ticketrail.store.v1.BodyRef",
    "ticketrail.store.v1.DelayedRow",
    "ticketrail.store.v1.ReadyRow",
    "ticketrail.store.v1.ReturnedRow",
    "ticketrail.store.v1.RunRow",
    "ticketrail.store.v1.SettledRow",
];
/// Their fields in `store.v1.Row`.
const RESERVED: [(i32, &str); 5] = [
    (7, "run"),
    (8, "ready"),
    (10, "returned"),
    (11, "delayed"),
    (14, "settled"),
];

#[test]
fn all_that_was_released_is_there_as_it_was() {
    let now = schema();
    let now: BTreeSet<&str> = now.lines().collect();
    let was_written = |line: &&str| !line.split(' ').any(|word| NEVER_WRITTEN.contains(&word));
    let broken: BTreeSet<_> = RELEASED
        .into_iter()
        .flat_map(str::lines)
        .filter(|line| !now.contains(line))
        .filter(was_written)
        .collect();
    assert!(
        broken.is_empty(),
        "a release has this, and the protos have it no more, or otherwise: {broken:#?}\n\
         Its clients, nodes and disks would be misunderstood. Put each line back as it was, and bring what you need beside it: \
         a new field, value, message or call, with a number that was never used. The list of the release stays as it is."
    );
}

#[test]
fn what_rows_of_old_were_called_is_never_used_again() {
    let files = descriptors().file;
    let mut messages = files.iter().flat_map(|file| &file.message_type);
    let row = messages.find(|message| message.name() == "Row").unwrap();
    for (number, name) in RESERVED {
        let mut ranges = row.reserved_range.iter();
        assert!(
            ranges.any(|range| (range.start()..range.end()).contains(&number)),
            "{number} must be reserved in Row"
        );
        assert!(
            row.reserved_name.iter().any(|reserved| reserved == name),
            "`{name}` must be reserved in Row"
        );
    }
}

#[test]
fn the_list_is_that_of_the_protos() {
    let now = schema();
    if env::var_os("TICKETRAIL_WRITE_FIXTURES").is_some() {
        fs::write(PATH, &now).unwrap();
    }
    let listed = fs::read_to_string(PATH).unwrap();
    let gone: Vec<_> = listed
        .lines()
        .filter(|line| !now.lines().any(|l| l == *line))
        .collect();
    assert!(gone.is_empty(), "changed or removed: {gone:#?}");
    let new: Vec<_> = now
        .lines()
        .filter(|line| !listed.lines().any(|l| l == *line))
        .collect();
    assert!(
        new.is_empty(),
        "new, add them to fixtures/schema.txt: {new:#?}"
    );
}

/// Field presence lets programs distinguish an absent value from 0, so it is as much a part of the contract as the type.
#[test]
fn a_line_tells_how_its_field_is_there() {
    let owner = DescriptorProto {
        oneof_decl: vec![OneofDescriptorProto {
            name: Some("kind".to_owned()),
            options: None,
        }],
        ..Default::default()
    };
    let plain = FieldDescriptorProto {
        name: Some("count".to_owned()),
        number: Some(3),
        label: Some(Label::Optional.into()),
        r#type: Some(Type::Uint64.into()),
        ..Default::default()
    };
    let in_oneof = FieldDescriptorProto {
        oneof_index: Some(0),
        ..plain.clone()
    };
    let optional = FieldDescriptorProto {
        proto3_optional: Some(true),
        ..in_oneof.clone()
    };
    let repeated = FieldDescriptorProto {
        label: Some(Label::Repeated.into()),
        ..plain.clone()
    };
    for (one, line) in [
        (plain, "field Row 3: uint64 count"),
        (in_oneof, "field Row 3: oneof kind uint64 count"),
        (optional, "field Row 3: optional uint64 count"),
        (repeated, "field Row 3: repeated uint64 count"),
    ] {
        assert_eq!(field("Row", &owner, &one), line);
    }
}

#[test]
fn only_the_public_package_is_reflected() {
    let public = FileDescriptorSet::decode(ticketrail_proto::PUBLIC_DESCRIPTORS).unwrap();
    let packages: Vec<_> = public.file.iter().map(|file| file.package()).collect();
    assert!(packages.contains(&"ticketrail.v1"));
    assert!(
        packages
            .iter()
            .all(|name| ["ticketrail.v1", "google.protobuf"].contains(name))
    );
}

pub(crate) fn descriptors() -> FileDescriptorSet {
    let bytes: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/ticketrail_all.fds"));
    FileDescriptorSet::decode(bytes).unwrap()
}

fn schema() -> String {
    let mut lines = Vec::new();
    for file in descriptors().file {
        if !file.package().starts_with("ticketrail.") {
            continue;
        }
        file.message_type
            .iter()
            .for_each(|m| message(file.package(), m, &mut lines));
        file.enum_type
            .iter()
            .for_each(|e| values(file.package(), e, &mut lines));
        file.service
            .iter()
            .for_each(|s| calls(file.package(), s, &mut lines));
    }
    lines.sort();
    lines.iter().fold(String::new(), |mut text, line| {
        writeln!(text, "{line}").unwrap();
        text
    })
}

fn message(scope: &str, message: &DescriptorProto, lines: &mut Vec<String>) {
    let scope = format!("{scope}.{}", message.name());
    lines.push(format!("message {scope}"));
    message
        .field
        .iter()
        .for_each(|f| lines.push(field(&scope, message, f)));
    message
        .nested_type
        .iter()
        .for_each(|nested| self::message(&scope, nested, lines));
}

fn field(scope: &str, message: &DescriptorProto, field: &FieldDescriptorProto) -> String {
    let kind = match field.r#type() {
        Type::Message | Type::Enum => field.type_name().trim_start_matches('.').to_owned(),
        scalar => scalar
            .as_str_name()
            .trim_start_matches("TYPE_")
            .to_lowercase(),
    };
    let how = match (field.label(), field.proto3_optional(), field.oneof_index) {
        (Label::Repeated, ..) => "repeated ".to_owned(),
        (_, true, _) => "optional ".to_owned(),
        (.., Some(oneof)) => {
            let oneof = usize::try_from(oneof).unwrap();
            format!("oneof {} ", message.oneof_decl[oneof].name())
        }
        _ => String::new(),
    };
    format!(
        "field {scope} {}: {how}{kind} {}",
        field.number(),
        field.name()
    )
}

fn values(scope: &str, list: &EnumDescriptorProto, lines: &mut Vec<String>) {
    for value in &list.value {
        lines.push(format!(
            "enum {scope}.{} {}: {}",
            list.name(),
            value.number(),
            value.name()
        ));
    }
}

fn calls(scope: &str, service: &ServiceDescriptorProto, lines: &mut Vec<String>) {
    let stream = |yes: bool| if yes { "stream " } else { "" };
    for call in &service.method {
        lines.push(format!(
            "rpc {scope}.{}.{}: {}{} -> {}{}",
            service.name(),
            call.name(),
            stream(call.client_streaming()),
            call.input_type().trim_start_matches('.'),
            stream(call.server_streaming()),
            call.output_type().trim_start_matches('.'),
        ));
    }
}
