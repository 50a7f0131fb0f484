//! One node of Debian's ActiveMQ. KahaDB syncs before each answer by default.

use std::path::Path;

use super::{Launch, NodePlan, Plan};

const ADDRESS: &str = "127.0.0.1:27531";
const JARS: [&str; 14] = [
    "activemq-broker",
    "activemq-client",
    "activemq-console",
    "activemq-kahadb-store",
    "activemq-openwire-legacy",
    "activemq-protobuf",
    "geronimo-j2ee-management-1.1-spec",
    "geronimo-jms_1.1_spec",
    "hawtbuf",
    "jackson-annotations",
    "jackson-core",
    "jackson-databind",
    "slf4j-api",
    "slf4j-nop",
];

/// For the broker and for its client.
pub(crate) fn activemq_class_path() -> String {
    JARS.map(|jar| format!("/usr/share/java/{jar}.jar"))
        .join(":")
}

pub(super) fn plan(folder: &Path) -> Plan {
    let data = folder.display();
    let uri = format!("broker:(tcp://{ADDRESS})?useJmx=false&dataDirectory={data}");
    let launch = Launch::new("java", folder.join("node-1.log"))
        .arguments(["-cp", &activemq_class_path()])
        .arguments([
            "org.apache.activemq.console.command.ShellCommand",
            "start",
            &uri,
        ]);
    let endpoint = Some(ADDRESS.to_owned());
    Plan {
        helpers: Vec::new(),
        nodes: vec![NodePlan { launch, endpoint }],
    }
}
