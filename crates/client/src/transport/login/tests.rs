use std::cell::RefCell;
use std::time::Duration;

use tonic::{Code, Response, Status};
use tonic_types::{ErrorDetails, StatusExt};

use super::*;
use crate::client::call::Repeat;
use crate::client::{Client, ClientOptions};

const LOOPBACK: &str = "127.0.0.1:1";

fn read(variables: &[(&str, &str)]) -> Result<Option<Login>> {
    Login::from_variables(|name| {
        let found = variables.iter().find(|(key, _)| *key == name);
        found.map(|(_, value)| (*value).to_owned())
    })
}

fn password(user: &str, password: &str) -> Login {
    let (user, password) = (user.to_owned(), password.to_owned());
    Login::Password { user, password }
}

fn client(login: Login, endpoints: &str) -> Result<Client> {
    ClientOptions::new().login(login).connect_lazy(endpoints)
}

/// Runs a call against a mock that allows only `accepted`. Returns each attempt's `authorization` header, and the call's result.
async fn attempts(client: &Client, accepted: &str) -> (Vec<String>, Result<()>) {
    let sent = RefCell::new(Vec::new());
    let call = client.attempt(Repeat::IfNothingDone, Duration::ZERO, (), |_, request| {
        let header = request.metadata().get("authorization");
        let header = header.map_or("", |header| header.to_str().unwrap());
        sent.borrow_mut().push(header.to_owned());
        let details = ErrorDetails::with_error_info("NOT_LOGGED_IN", "ticketrail", []);
        std::future::ready(match header == accepted {
            true => Ok(Response::new(())),
            false => Err(Status::with_error_details(
                Code::Unauthenticated,
                "no",
                details,
            )),
        })
    });
    let answer = call.await;
    (sent.take(), answer)
}

#[test]
fn the_environment_names_one_whole_login() {
    assert_eq!(read(&[(TOKEN, "")]).unwrap(), None);
    let login = read(&[(TOKEN, ""), (USER, "ada"), (PASSWORD, "hunter22")]);
    assert_eq!(login.unwrap(), Some(password("ada", "hunter22")));
    for (variables, named) in [
        (
            &[(TOKEN, "hunter22"), (TOKEN_FILE, "b")][..],
            [TOKEN, TOKEN_FILE],
        ),
        (
            &[(TOKEN, "hunter22"), (CERTIFICATE, "b")],
            [TOKEN, CERTIFICATE],
        ),
        (&[(PASSWORD, "hunter22")], [PASSWORD, USER]),
        (&[(USER, "ada")], [USER, PASSWORD_FILE]),
        (&[(CERTIFICATE, "a")], [CERTIFICATE, KEY]),
        (&[(KEY, "a")], [KEY, CERTIFICATE]),
        (
            &[(USER, "ada"), (PASSWORD_FILE, "hunter22")],
            [PASSWORD_FILE, "path"],
        ),
    ] {
        let error = read(variables).unwrap_err();
        assert_eq!(error.reason(), INVALID_LOGIN);
        assert!(
            named.iter().all(|name| error.message().contains(name)),
            "{error}"
        );
        assert!(!error.message().contains("hunter22"), "{error}");
    }
}

#[test]
fn a_file_is_read_as_windows_writes_it() {
    let folder = tempfile::tempdir().unwrap();
    let read = |bytes: &[u8]| {
        let path = folder.path().join("secret");
        std::fs::write(&path, bytes).unwrap();
        secret_file::read(&path, "the file")
    };
    for bytes in [
        &b"a \n"[..],
        b"\xef\xbb\xbfa \r\n",
        b"\xff\xfea\0 \0\r\0\n\0",
        b"\xfe\xff\0a\0 ",
    ] {
        assert_eq!(read(bytes).unwrap(), "a ");
    }
    for bytes in [&b"\n"[..], b"a\nb\n", b"a\0\0b", &[b'a'; 40_000]] {
        assert_eq!(read(bytes).unwrap_err().reason(), INVALID_LOGIN);
    }
}

#[tokio::test]
async fn a_secret_goes_in_plain_only_to_this_machine() {
    let token = || Login::Token("t".to_owned());
    for endpoints in [
        "127.0.0.2:1",
        "localhost:1,[::1]:2",
        "https://a:1",
        "unix:a.sock",
    ] {
        assert!(client(token(), endpoints).is_ok(), "{endpoints}");
    }
    for endpoints in ["a:1", "127.0.0.1:1,localhost.example:2"] {
        assert_eq!(
            client(token(), endpoints).unwrap_err().reason(),
            INVALID_LOGIN
        );
    }
    let local = client(token(), LOOPBACK).unwrap();
    let pool = &local.shared.pool;
    pool.leaves(0, ["a:1", "127.0.0.1:2"], tokio::time::Instant::now());
    assert_eq!(pool.len(), 2, "also if a node tells of another");
}

#[tokio::test]
async fn no_secret_is_shown() {
    let secret = || "trk1_hunter22".to_owned();
    for login in [
        Login::Token(secret()),
        Login::Token(format!("{} x", secret())),
        Login::TokenFile(secret().into()),
        password("ada", &secret()),
        password(&format!("ada:{}", secret()), ""),
    ] {
        let shown = match client(login, LOOPBACK) {
            Ok(client) => format!("{:?}", client.shared),
            Err(error) => format!("{error:?}"),
        };
        assert!(
            !shown.contains("hunter22") && !shown.contains("Basic"),
            "{shown}"
        );
    }
}

#[tokio::test]
async fn a_refused_login_is_not_tried_again() {
    let ada = client(password("Aladdin", "open sesame"), LOOPBACK).unwrap();
    let (sent, answer) = attempts(&ada, "another").await;
    assert_eq!(sent, ["Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ=="]);
    assert_eq!(answer.unwrap_err().reason(), "NOT_LOGGED_IN");
    let nobody = ada.with_login(None).unwrap();
    assert_eq!(attempts(&nobody, "").await.0, [""]);
}

#[tokio::test]
async fn a_token_file_is_read_again_after_a_refusal() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("token");
    std::fs::write(&path, "old\n").unwrap();
    let client = client(Login::TokenFile(path.clone()), LOOPBACK).unwrap();
    assert_eq!(attempts(&client, "Bearer new").await.0, ["Bearer old"]);
    std::fs::write(&path, "new\n").unwrap();
    let (sent, answer) = attempts(&client, "Bearer new").await;
    assert_eq!(sent, ["Bearer old", "Bearer new"]);
    assert!(answer.is_ok());
}

#[tokio::test(start_paused = true)]
async fn the_file_of_a_token_that_has_worked_is_waited_for_once() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("token");
    std::fs::write(&path, "old\n").unwrap();
    let client = client(Login::TokenFile(path.clone()), LOOPBACK).unwrap();
    assert!(attempts(&client, "Bearer old").await.1.is_ok());
    let rotation = async {
        for text in ["", "new\n"] {
            tokio::time::sleep(std::time::Duration::from_secs(1)).await;
            std::fs::write(&path, text).unwrap();
        }
    };
    let ((sent, _), ()) = tokio::join!(attempts(&client, "Bearer new"), rotation);
    assert_eq!(sent, ["Bearer old", "Bearer new"]);
    for seconds in [5, 0] {
        let begun = tokio::time::Instant::now();
        assert!(attempts(&client, "Bearer third").await.1.is_err());
        assert_eq!(begun.elapsed().as_secs(), seconds);
    }
}
