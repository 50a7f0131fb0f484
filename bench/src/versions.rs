//! Versions of all that takes part.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use crate::servers::Programs;
use crate::system::System;

/// The clients whose versions are told, by their name in the lock file.
const CLIENTS: [&str; 4] = ["async-nats", "lapin", "redis", "ticketrail-client"];

/// By name; what is not there is left out.
pub(crate) fn versions(systems: &[System], programs: &Programs) -> BTreeMap<String, String> {
    let mut versions = BTreeMap::new();
    let mut add = |name: &str, version: Option<String>| {
        if let Some(version) = version {
            versions.insert(name.to_owned(), version);
        }
    };
    for system in systems {
        match system {
            System::Ticketrail
            | System::TicketrailThreads
            | System::TicketrailTls
            | System::TicketrailTlsClients
            | System::TicketrailUser
            | System::TicketrailArchive
            | System::TicketrailAmqp
            | System::TicketrailRedis
            | System::TicketrailRedisLists
            | System::TicketrailSqs
            | System::TicketrailKafka
            | System::TicketrailJms
            | System::TicketrailJmsFailover
            | System::TicketrailAmqp1
            | System::TicketrailServiceBus
            | System::TicketrailStomp
            | System::TicketrailMqtt => {
                add(
                    "ticketrail",
                    says(Command::new(&programs.ticketrail).arg("--version")),
                );
                add("commit of this checkout", commit());
            }
            System::Rabbitmq => {
                let packages = programs.rabbitmq.join("conda-meta");
                add(
                    "rabbitmq-server",
                    in_file_name(&packages, "rabbitmq-server-"),
                );
                add("erlang", in_file_name(&packages, "erlang-"));
            }
            System::KafkaSync | System::Kafka => {
                let libraries = programs.kafka.as_ref().map(|home| home.join("libs"));
                add(
                    "kafka",
                    libraries.and_then(|it| in_file_name(&it, "kafka-clients-")),
                );
            }
            System::NatsSync | System::Nats => {
                add(
                    "nats-server",
                    says(Command::new(&programs.nats).arg("--version")),
                );
            }
            System::TicketrailBefore => {
                let version = says(Command::new(&programs.before).arg("--version"));
                add("ticketrail, before", version);
            }
            System::Activemq => add("activemq", package("libactivemq-java")),
            System::Floor => {}
            System::Redis | System::RedisLists | System::RedisWait => {
                add("redis-server", package("redis-server"));
            }
        }
    }
    if systems.contains(&System::TicketrailKafka) {
        let (_, version) = rdkafka::util::get_rdkafka_version();
        add("client librdkafka", Some(version));
    }
    for client in CLIENTS {
        add(
            &format!("client {client}"),
            locked(include_str!("../Cargo.lock"), client),
        );
    }
    versions
}

/// It ends in `-dirty` if a file has changed since.
pub(crate) fn commit() -> Option<String> {
    says(Command::new("git").args(["describe", "--always", "--dirty"]))
}

fn package(name: &str) -> Option<String> {
    says(Command::new("dpkg-query").args(["--show", "--showformat=${Version}", name]))
}

/// The version that follows `prefix` in the name of a file.
fn in_file_name(folder: &Path, prefix: &str) -> Option<String> {
    folder.read_dir().ok()?.find_map(|file| {
        let path = file.ok()?.path();
        let rest = path.file_stem()?.to_str()?.strip_prefix(prefix)?;
        rest.split('-').next().map(str::to_owned)
    })
}

fn says(command: &mut Command) -> Option<String> {
    let output = command.output().ok()?;
    let text = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    (output.status.success() && !text.is_empty()).then_some(text)
}

/// The version of a package in a lock file.
fn locked(lock: &str, name: &str) -> Option<String> {
    let (_, after) = lock.split_once(&format!("name = \"{name}\"\nversion = \""))?;
    Some(after.split_once('"')?.0.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clients_are_in_the_lock_file() {
        for client in CLIENTS {
            assert!(
                locked(include_str!("../Cargo.lock"), client).is_some(),
                "{client}"
            );
        }
        assert_eq!(
            locked("name = \"a\"\nversion = \"1.2\"\n", "a").as_deref(),
            Some("1.2")
        );
    }
}
