//! The ways to log in, and where a secret goes.

use std::os::unix::fs::MetadataExt;

use super::shell::{ADMIN, Shell};

/// The program with the context `dev`.
const IN_CONTEXT: &str = "ticketrail --context dev";

fn mode(shell: &Shell, name: &str) -> u32 {
    shell.path(name).metadata().unwrap().mode() & 0o777
}

pub(super) fn a_token_is_replaced_while_the_old_one_works(shell: &Shell) {
    shell.ok(&format!(
        "{ADMIN} user create mailer --write-token mailer.token; cp mailer.token old.token"
    ));
    assert_eq!(mode(shell, "mailer.token"), 0o600);
    shell.says(
        &format!("{ADMIN} user rotate mailer --write-token mailer.token"),
        &["still works", "user end-secret mailer"],
    );
    assert!(shell.read("mailer.token") != shell.read("old.token"));
    shell.ok(
        "ticketrail --token-file mailer.token whoami; ticketrail --token-file old.token whoami",
    );

    // On one node, which has applied the end when it answers.
    let on_one = format!("export TICKETRAIL_ENDPOINTS={}", shell.nodes[0]);
    let id = &shell.json("ticketrail --token-file old.token whoami")[0]["secret_id"];
    shell.says(
        &format!("{on_one}; {ADMIN} user end-secret mailer {id}"),
        &["has ended"],
    );
    shell.fails(
        &format!("{on_one}; ticketrail --token-file old.token whoami"),
        1,
        &["NOT_LOGGED_IN"],
    );
    shell.ok("ticketrail --token-file mailer.token whoami");
}

pub(super) fn the_new_token_is_in_its_file_before_the_old_ones_end(shell: &Shell) {
    let own = format!("ticketrail --endpoints {} --token-file", shell.nodes[0]);
    shell.ok(&format!(
        "{ADMIN} user create ops --write-token ops.token; {ADMIN} user allow ops admin"
    ));
    shell.ok(&format!(
        "cp ops.token first.token; {ADMIN} user rotate ops --write-token second.token"
    ));
    // It ends the token with which it has logged in, too.
    shell.says(
        &format!("{own} first.token user rotate ops --write-token ops.token --end-old 0s"),
        &["is no longer valid"],
    );
    for old in ["first", "second"] {
        shell.fails(&format!("{own} {old}.token whoami"), 1, &["NOT_LOGGED_IN"]);
    }
    let steps = shell.ok(&format!("{own} ops.token audit --user ops"));
    assert!(steps.contains("the others end after 1h"), "{steps}");
    assert_eq!(steps.matches("ends at once").count(), 2, "{steps}");
}

pub(super) fn a_certificate_logs_in(shell: &Shell) {
    shell.fails("ticketrail certificate client parcels", 1, &["--ca-dir"]);
    shell.ok("ticketrail certificate client parcels --to keys --ca-dir data/ca");
    assert_eq!(mode(shell, "keys/parcels.key"), 0o600);
    shell.ok(&format!("{ADMIN} user certificate shipping parcels"));
    let login = "TICKETRAIL_CERTIFICATE=keys/parcels.pem TICKETRAIL_KEY=keys/parcels.key";
    assert_eq!(
        shell.json(&format!("{login} ticketrail whoami"))[0]["name"],
        "shipping"
    );
}

pub(super) fn commands_of_consume_get_the_name_of_the_login(shell: &Shell) {
    let consume = |login: &str, options: &str| {
        shell.ok(&format!("{ADMIN} publish orders soup"));
        let command = "cd bin; ticketrail whoami -o json; ticketrail queue list >/dev/null; true";
        shell.says(
            &format!("{login} consume orders --count 1 {options} --exec '{command}'"),
            &[],
        )
    };
    let as_consumer = r#""name":"consume""#;
    let said = consume("ticketrail --token-file consume.token", "");
    assert!(said.contains(as_consumer), "{said}");
    let by_variable = "TICKETRAIL_TOKEN=$(cat consume.token) ticketrail";
    let said = consume(by_variable, "");
    assert!(
        !said.contains(as_consumer) && said.contains("--exec-login"),
        "{said}"
    );
    let said = consume(by_variable, "--exec-login");
    assert!(said.contains(as_consumer), "{said}");
}

pub(super) fn a_context_keeps_a_login_for_its_own_nodes(shell: &Shell) {
    let [own, other] = [&shell.nodes[0], &shell.nodes[1]];
    let who =
        |options: &str| shell.json(&format!("{IN_CONTEXT} {options} whoami"))[0]["name"].clone();
    let add = format!("ticketrail context add dev --endpoints {own} --ca data/ca.pem");
    shell.ok(&format!("{add} --token-file data/admin.token"));
    shell.ok(&format!("{add} --namespace default --replace"));
    assert_eq!(who(""), "admin");
    shell.fails(
        "ticketrail login dana",
        2,
        &["TICKETRAIL_ENDPOINTS overrides"],
    );
    assert_eq!(who(&format!("--endpoints {other}")), "anonymous");
    shell.fails(
        &format!("{IN_CONTEXT} --endpoints {other} queue list"),
        1,
        &["were not sent"],
    );
    let shown = shell.ok(
        "ticketrail context show; ticketrail context show -o json; ticketrail context list -o json",
    );
    assert!(shown.contains("a token") && !shown.contains("trk1_"));
    assert_eq!(mode(shell, "contexts.toml"), 0o600);

    shell.ok(&format!(
        "echo 'open sesame' | {IN_CONTEXT} user create ada --password"
    ));
    shell.fails(
        &format!("echo 'open barley' | {IN_CONTEXT} login ada"),
        1,
        &["NOT_LOGGED_IN"],
    );
    assert_eq!(who(""), "admin");
    shell.says(
        &format!("echo 'open sesame' | {IN_CONTEXT} login ada"),
        &["logged in as `ada`", "until"],
    );
    assert_eq!(who(""), "ada");
    assert!(!shell.read("contexts.toml").contains("sesame"));
    shell.ok("echo 'open sesame' | ticketrail login ada --write-token stolen.token");
    shell.says(
        &format!("printf 'open sesame\\nopen barley\\n' | {IN_CONTEXT} user password ada"),
        &["new password; 2 sessions of the old one ended"],
    );
    assert_eq!(who(""), "ada");
    shell.fails(
        &format!("{IN_CONTEXT} --token-file stolen.token whoami"),
        1,
        &["NOT_LOGGED_IN"],
    );
    shell.ok(&format!("echo 'open barley' | {IN_CONTEXT} login"));
    assert_eq!(
        shell.json(&format!("{IN_CONTEXT} logout"))[0]["token_ended"],
        true
    );
    assert_eq!(who(""), "anonymous");

    // A token that others have, too, is only forgotten.
    shell.ok(&format!(
        "{IN_CONTEXT} login --token < data/admin.token; {IN_CONTEXT} logout; {ADMIN} user list"
    ));
}

pub(super) fn the_admin_socket_needs_no_login(shell: &Shell) {
    // With the CA and an ended token still in the shell.
    let socket =
        "TICKETRAIL_TOKEN_FILE=old.token ticketrail --endpoints unix:data/node-1/admin.sock";
    shell.says(&format!("{socket} whoami"), &["the admin socket"]);
    shell.ok(&format!(
        "echo 'found again' | {socket} user password admin"
    ));
    shell.ok("TICKETRAIL_USER=admin TICKETRAIL_PASSWORD='found again' ticketrail user list");
}
