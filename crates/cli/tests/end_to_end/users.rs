//! Users, rights, logins and the audit log, on one cluster of `dev --secure`.

mod logins;
mod others;
mod shell;

use std::fs;

use serde_json::json;

use self::shell::{ADMIN, Shell};

#[test]
fn a_closed_cluster_lets_each_user_do_what_was_allowed() {
    let shell = Shell::start();
    shell.ok(&format!("{ADMIN} queue create orders.dead"));
    shell.ok(&format!(
        "{ADMIN} queue create orders --dead-letter orders.dead --max-deliveries 5"
    ));
    shell.ok(&format!("{ADMIN} queue create other"));

    a_program_may_do_what_it_was_allowed(&shell);
    verbs_need_only_the_right_that_they_are_about(&shell);
    bad_input_is_told_and_does_no_harm(&shell);
    a_file_declares_users(&shell);
    a_namespace_has_a_quota(&shell);
    a_file_follows_the_namespace_of_the_command(&shell);
    a_command_goes_to_the_only_namespace_of_its_user(&shell);
    anonymous_is_closed_out_step_by_step(&shell);
    logins::a_token_is_replaced_while_the_old_one_works(&shell);
    logins::the_new_token_is_in_its_file_before_the_old_ones_end(&shell);
    logins::a_certificate_logs_in(&shell);
    logins::commands_of_consume_get_the_name_of_the_login(&shell);
    logins::a_context_keeps_a_login_for_its_own_nodes(&shell);
    logins::the_admin_socket_needs_no_login(&shell);
    others::all(&shell);
    the_audit_says_who_did_it_and_which_node_is_silent(shell);
}

fn a_program_may_do_what_it_was_allowed(shell: &Shell) {
    shell.fails(
        "ticketrail queue list",
        1,
        &["NOT_LOGGED_IN", "had no credentials"],
    );
    shell.says(
        &format!("{ADMIN} user create billing > billing.token"),
        &["not shown again"],
    );
    let token = shell.read("billing.token");
    assert!(token.starts_with("trk1_") && token.lines().count() == 1);
    shell.says(
        &format!("{ADMIN} user allow billing publish 'orders*'"),
        &["may publish `orders*`"],
    );

    let billing = "ticketrail --token-file billing.token";
    shell.ok(&format!("{billing} publish orders soup"));
    for (verb, command) in [
        (
            "receive orders",
            "ticketrail user allow billing consume orders",
        ),
        (
            "queue purge orders",
            "ticketrail user allow billing operate orders",
        ),
        (
            "publish other x",
            "ticketrail user allow billing publish other",
        ),
    ] {
        shell.fails(&format!("{billing} {verb}"), 1, &["NOT_ALLOWED", command]);
    }
    let listed = shell.ok(&format!("{billing} queue list"));
    assert!(
        listed.contains("orders") && !listed.contains("other"),
        "{listed}"
    );
    shell.says(
        &format!("{billing} whoami"),
        &["billing", "from --token-file", "orders*"],
    );
    shell.says(
        &format!("{ADMIN} user explain billing consume orders"),
        &["no: ", "nearest permission"],
    );
    let shown = shell.json(&format!("{ADMIN} user show billing"));
    assert_eq!(shown[0]["secrets"][0]["last_used_from"], "127.0.0.1");
    shell.says(&format!("{ADMIN} cluster clients"), &["USER", "admin"]);
}

fn verbs_need_only_the_right_that_they_are_about(shell: &Shell) {
    for (right, name) in [
        ("watch", "orders"),
        ("consume", "orders"),
        ("peek", "orders.dead"),
        ("operate", "orders.dead"),
    ] {
        shell.ok(&format!(
            "{ADMIN} user create {right} --write-token {right}.token"
        ));
        shell.ok(&format!("{ADMIN} user allow {right} {right} {name}"));
    }
    shell.ok(&format!("{ADMIN} user allow operate publish orders"));
    for (user, verb) in [
        ("watch", "queue list"),
        ("watch", "queue show orders"),
        ("watch", "top --once --interval 200ms"),
        ("watch", "cluster status"),
        ("consume", "consume orders --count 1 --exec 'exit 65'"),
        ("peek", "dead list orders.dead"),
        ("operate", "dead delete orders.dead --yes"),
    ] {
        shell.ok(&format!("ticketrail --token-file {user}.token {verb}"));
        let refused = shell.json(&format!("{ADMIN} audit --refused --user {user}"));
        assert!(refused.is_empty(), "{verb}: {refused:?}");
    }
    let published = shell.json(&format!("{ADMIN} publish orders.dead x"));
    let id = &published[0]["message_id"];
    // The command looks for the messages first.
    shell.ok(&format!("{ADMIN} user allow operate peek orders.dead"));
    shell.says(
        &format!("ticketrail --token-file operate.token message delete orders.dead {id} --yes"),
        &["1 message deleted"],
    );

    let refusals = || -> u64 {
        let all = shell.json(&format!("{ADMIN} audit --refused"));
        all.iter().map(|one| one["count"].as_u64().unwrap()).sum()
    };
    let before = refusals();
    shell.ok("ticketrail health");
    assert_eq!(refusals(), before);
}

fn bad_input_is_told_and_does_no_harm(shell: &Shell) {
    let rights = || shell.ok(&format!("{ADMIN} user export"));
    let before = rights();
    for (verb, code, words) in [
        (
            "user allow billing read orders",
            2,
            "did you mean `consume`?",
        ),
        ("user allow billing publish", 2, "name the queues"),
        ("user allow billing admin orders", 2, "whole cluster"),
        (
            "user allow billing peek orders --group a",
            2,
            "only the permissions consume and operate",
        ),
        ("user allow billing peek *", 2, "put the pattern in quotes"),
        ("user allow biling peek orders", 1, "`billing`"),
        (
            "user disallow billing publish orders",
            1,
            "may still publish `orders*`",
        ),
        ("user disallow admin admin", 1, "LAST_ADMIN"),
        ("user delete admin --yes", 1, "LAST_ADMIN"),
        ("user delete billing", 2, "--yes"),
        ("user create billing", 1, "USER_EXISTS"),
        (
            "user create second --write-token billing.token",
            1,
            "already exists",
        ),
        ("user create second --password", 2, "is empty"),
    ] {
        shell.fails(&format!("{ADMIN} {verb}"), code, &[words]);
    }
    assert_eq!(rights(), before);

    shell.says(
        &format!("{ADMIN} user allow billing publish invoices"),
        &["matches `invoices` yet"],
    );
    shell.says(
        &format!("{ADMIN} user disallow billing publish invoices"),
        &["may no longer"],
    );

    let token = shell.read("billing.token");
    let token = token.trim();
    fs::write(shell.path("short.token"), &token[..token.len() - 1]).unwrap();
    for (line, code, words) in [
        (
            "ticketrail --token-file short.token whoami".to_owned(),
            1,
            "NOT_LOGGED_IN",
        ),
        (
            format!("ticketrail --token-file {token} whoami"),
            2,
            "this is a token",
        ),
        (
            format!("TICKETRAIL_TOKEN={token} TICKETRAIL_TOKEN_FILE=short.token ticketrail whoami"),
            2,
            "TICKETRAIL_TOKEN_FILE",
        ),
    ] {
        let said = shell.fails(&line, code, &[words]);
        assert!(!said.contains(&token[30..50]), "the token is in the error");
    }
}

fn a_file_declares_users(shell: &Shell) {
    let exported = shell.ok(&format!("{ADMIN} user export"));
    shell.says(
        &format!("{ADMIN} user export | {ADMIN} user apply -"),
        &["nothing to change"],
    );
    let new = "[users.shipping]\nallow = [{ rights = ['consume'], names = ['parcels*'] }]";
    fs::write(shell.path("users.toml"), new).unwrap();
    let lines = ["+ user `shipping`", "+ consume `parcels*`"];
    shell.says(&format!("{ADMIN} user apply users.toml --dry-run"), &lines);
    assert_eq!(shell.ok(&format!("{ADMIN} user export")), exported);
    shell.says(&format!("{ADMIN} user apply users.toml"), &lines);
    shell.says(&format!("{ADMIN} user list"), &["billing", "shipping"]);
    shell.ok(&format!("{ADMIN} user disable shipping"));
    let kept = ["is disabled, and stays so", "nothing to change"];
    shell.says(&format!("{ADMIN} user apply users.toml"), &kept);
    fs::write(shell.path("users.toml"), format!("{new}\ndisabled = false")).unwrap();
    shell.says(
        &format!("{ADMIN} user apply users.toml"),
        &["disabled = false"],
    );
    shell.says(
        &format!("{ADMIN} user disallow shipping consume 'parcels*' --namespace other"),
        &["no such permission", "in another namespace, `default`"],
    );
}

fn a_namespace_has_a_quota(shell: &Shell) {
    shell.ok(&format!("{ADMIN} namespace create shop"));
    shell.ok(&format!("{ADMIN} namespace quota shop --max-queues 1"));
    shell.ok(&format!("{ADMIN} queue create first --namespace shop"));
    shell.fails(
        &format!("{ADMIN} queue create second --namespace shop"),
        1,
        &["QUOTA_EXCEEDED"],
    );
    let quota = &shell.json(&format!("{ADMIN} namespace quota shop"))[0]["quota"];
    assert_eq!(
        [&quota["queues"], &quota["max_queues"], &quota["max_bytes"]],
        [&json!(1), &json!(1), &json!(null)]
    );
    let caps = shell.json(&format!("{ADMIN} cluster caps"));
    assert_eq!(
        [&caps[0]["cap"], &caps[0]["limit"]],
        [&json!("queues"), &json!(1_000_000)]
    );
    shell.says(
        &format!("{ADMIN} cluster caps"),
        &["MOST HELD BY", "shop (1)"],
    );
    shell.ok(&format!("{ADMIN} publish first tea --namespace shop"));
    for command in [
        "namespace quota shop --max-bytes 1",
        "queue list",
        "queue show first",
        "lease list",
    ] {
        shell.says(
            &format!("{ADMIN} --namespace shop {command}"),
            &["`shop` has filled its quota"],
        );
    }
    shell.says(
        &format!("{ADMIN} namespace quota shop --max-queues none --max-bytes none"),
        &["has no quota"],
    );
}

fn a_file_follows_the_namespace_of_the_command(shell: &Shell) {
    let in_shop = format!("{ADMIN} --namespace shop");
    shell.says(
        &format!("{in_shop} user apply users.toml"),
        &["stay in `default`", "nothing to change"],
    );
    shell.says(
        &format!("{in_shop} user explain shipping consume parcels"),
        &["to consume `parcels*` in namespace `default`"],
    );

    let user = |name| {
        format!("[users.{name}]\nallow = [{{ rights = ['publish'], names = ['first', '.*'] }}]\n")
    };
    fs::write(shell.path("shop.toml"), user("clerk") + &user("till")).unwrap();
    let apply = format!("{in_shop} user apply shop.toml");
    shell.says(
        &format!("{apply} --dry-run"),
        &[
            "+ publish `first` in namespace `shop`",
            "not a regular expression",
        ],
    );
    shell.ok(&format!("{apply} | true"));
    shell.says(&apply, &["nothing to change"]);
    shell.says(
        &format!("{ADMIN} user explain till publish first"),
        &["may not publish `first` in namespace `default`"],
    );
}

fn a_command_goes_to_the_only_namespace_of_its_user(shell: &Shell) {
    shell.ok(&format!(
        "{ADMIN} user rotate till --write-token till.token; {ADMIN} user allow till backup,audit"
    ));
    let till = "ticketrail --token-file till.token";
    shell.says(
        &format!("{till} queue list"),
        &["using namespace `shop`", "first"],
    );
    shell.ok(&format!(
        "{till} publish first x; {till} audit; {till} audit --refused"
    ));
    shell.fails(
        &format!("{till} publish first x --namespace default"),
        1,
        &["NOT_ALLOWED"],
    );
    shell.ok(&format!(
        "{ADMIN} user allow till watch first --namespace bank"
    ));
    shell.fails(
        &format!("{till} publish first x"),
        1,
        &["only in `bank`, `shop`"],
    );
}

fn anonymous_is_closed_out_step_by_step(shell: &Shell) {
    shell.ok(&format!("{ADMIN} user allow anonymous publish,peek other"));
    shell.ok("ticketrail publish other x");
    let status = shell.json(&format!("{ADMIN} cluster status"));
    assert_eq!(
        [&status[0]["open"], &status[0]["reachable_by_others"]],
        [true, false]
    );
    shell.says(
        &format!("{ADMIN} user show anonymous"),
        &[
            "127.0.0.1",
            "publish `other`",
            "user disallow anonymous peek",
        ],
    );
    shell.says(
        &format!("{ADMIN} user disallow anonymous peek"),
        &["to undo it", "user allow anonymous peek other"],
    );
    shell.says(
        &format!("{ADMIN} user delete anonymous --yes"),
        &["every call needs a login"],
    );
    shell.says(
        &format!("{ADMIN} user show anonymous"),
        &["the cluster is closed"],
    );
}

fn the_audit_says_who_did_it_and_which_node_is_silent(mut shell: Shell) {
    shell.ok(&format!("{ADMIN} queue purge other"));
    let purges = shell.json(&format!(
        "{ADMIN} audit --on 'oth*' --action PurgeQueue --since 1h"
    ));
    assert_eq!((purges.len(), &purges[0]["user"]), (1, &json!("admin")));
    shell.says(
        &format!("{ADMIN} audit -n 1"),
        &["PurgeQueue", "127.0.0.1", "only the newest 1"],
    );

    let to_each_node = shell.nodes.iter().map(|node| {
        format!("ticketrail --token-file billing.token --endpoints {node} queue peek orders")
    });
    for line in to_each_node {
        shell.fails(&line, 1, &["NOT_ALLOWED"]);
    }
    let refused = shell.json(&format!(
        "{ADMIN} audit --refused --user billing --on orders"
    ));
    let peeks = refused.iter().find(|one| one["right"] == "peek").unwrap();
    assert_eq!(peeks["count"], 3, "{peeks}");

    shell.dev.press("k 3");
    shell.dev.line("node 3 was killed");
    shell.says(
        &format!("{ADMIN} audit --refused"),
        &["peek `orders`", "node 3 did not answer"],
    );
}
