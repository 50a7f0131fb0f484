//! The ports that `dev` and `init` open for the clients of other brokers.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use ticketrail_server::RawConfig;

use crate::dev::{Dev, PROGRAM, base_port};

const METHOD_FRAME: u8 = 1;

fn assert_speaks_amqp(host: &str, port: u16) {
    let mut stream = TcpStream::connect((host, port)).unwrap();
    stream.write_all(b"AMQP\x00\x00\x09\x01").unwrap();
    let mut frame_type = [0];
    stream.read_exact(&mut frame_type).unwrap();
    assert_eq!(frame_type, [METHOD_FRAME]);
}

fn kill(dev: &mut Dev) {
    dev.press("k 1");
    dev.line("node 1 was killed");
}

#[test]
fn a_node_of_dev_has_its_port_whenever_that_is_free() {
    let (folder, base) = (tempfile::tempdir().unwrap(), base_port());
    // With one node, the client port of a second is free.
    let port = base + 1;
    let options = ["--amqp", &port.to_string()];
    let mut dev = Dev::with_options(Path::new(PROGRAM), folder.path(), base, 1, &options);
    assert_speaks_amqp("127.0.0.1", port);
    if TcpListener::bind("[::1]:0").is_ok() {
        assert_speaks_amqp("::1", port);
    }

    kill(&mut dev);
    let other_program = TcpListener::bind(("127.0.0.1", port)).unwrap();
    dev.press("r 1");
    dev.line(&format!("port {port} for RabbitMQ clients is in use"));
    dev.line("node 1 leads");

    drop(other_program);
    kill(&mut dev);
    dev.press("r 1");
    dev.line("node 1 leads");
    assert_speaks_amqp("127.0.0.1", port);
}

#[test]
fn dev_lets_redis_clients_flush() {
    let (folder, base) = (tempfile::tempdir().unwrap(), base_port());
    // `dev` starts only if a port that a flag names is free, so no other server gets this command.
    let port = base + 1;
    let options = ["--redis", &port.to_string()];
    let _dev = Dev::with_options(Path::new(PROGRAM), folder.path(), base, 1, &options);
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    stream.write_all(b"FLUSHDB\r\n").unwrap();
    let answer = BufReader::new(stream).lines().next().unwrap().unwrap();
    assert_eq!(answer, "+OK");
}

#[test]
fn dev_lets_sqs_clients_ask_for_encryption() {
    let (folder, base) = (tempfile::tempdir().unwrap(), base_port());
    let port = base + 1;
    let options = ["--sqs", &port.to_string()];
    let _dev = Dev::with_options(Path::new(PROGRAM), folder.path(), base, 1, &options);
    let form = "Action=CreateQueue&Version=2012-11-05&QueueName=jobs&Attribute.1.Name=KmsMasterKeyId&Attribute.1.Value=mine";
    let request = format!(
        "POST / HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\nConnection: close\r\n\
         Content-Type: application/x-www-form-urlencoded\r\nContent-Length: {}\r\n\r\n{form}",
        form.len()
    );
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    stream.write_all(request.as_bytes()).unwrap();
    let answer = std::io::read_to_string(stream).unwrap();
    let url = format!("<QueueUrl>http://127.0.0.1:{port}/000000000000/jobs<");
    assert!(answer.contains(&url), "{answer}");
}

#[test]
fn init_gives_secure_nodes_that_serve_sqs_or_service_bus_one_signing_key() {
    let folder = tempfile::tempdir().unwrap();
    let init = |more: &str| {
        let mut init = Command::new(PROGRAM);
        init.args(["init", "--secure"]).args(more.split(' '));
        let output = init.current_dir(&folder).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let written = |name: &str| RawConfig::read(&folder.path().join(name)).unwrap();
    let said = init("--nodes a,127.0.0.1 --sqs 9324");
    let file = folder.path().join("ticketrail-signing.key");
    assert_eq!(file.metadata().unwrap().mode() & 0o777, 0o600);
    assert!(
        said.contains("scp ticketrail-signing.key root@a:"),
        "{said}"
    );
    assert_eq!(
        written("ticketrail-1.toml").sqs.signing_key_file,
        Some("/etc/ticketrail/ticketrail-signing.key".into())
    );
    let local = written("ticketrail-2.toml").validate().unwrap();
    assert!(local.sqs.signing_key.is_some());

    // The access keys of a restored cluster go on working.
    let key = fs::read(&file).unwrap();
    let said = init("--nodes a --sqs 9324 --to restored --ca-dir .");
    assert!(
        said.contains("scp ticketrail-signing.key root@a:"),
        "{said}"
    );
    assert_eq!(fs::read(&file).unwrap(), key);

    init("--nodes a --amqp 5671 --servicebus 5300 --to bus --ca-dir .");
    let sqs = written("bus/ticketrail-1.toml").sqs;
    assert!(sqs.signing_key_file.is_some() && sqs.listen.is_none());
}

#[test]
fn init_gives_nodes_on_one_machine_different_ports() {
    let folder = tempfile::tempdir().unwrap();
    let mut init = Command::new(PROGRAM);
    init.args(["init", "--nodes", "a,b,b:7410", "--amqp", "5672"]);
    init.args(["--redis", "6379", "--sqs", "9324", "--kafka", "9092"]);
    let output = init.current_dir(&folder).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    for (id, host, place) in [(1, "a", 0), (2, "b", 0), (3, "b", 1)] {
        let file = folder.path().join(format!("ticketrail-{id}.toml"));
        let RawConfig {
            amqp,
            redis,
            sqs,
            kafka,
            ..
        } = RawConfig::read(&file).unwrap();
        assert_eq!(amqp.listen, Some(format!("{host}:{}", 5672 + place)));
        assert_eq!(redis.listen, Some(format!("{host}:{}", 6379 + place)));
        assert_eq!(sqs.listen, Some(format!("{host}:{}", 9324 + place)));
        assert_eq!(kafka.listen, Some(format!("{host}:{}", 9092 + place)));
        assert_eq!(sqs.signing_key_file, None);
        assert_eq!(amqp.management_listen, None);
    }
}
