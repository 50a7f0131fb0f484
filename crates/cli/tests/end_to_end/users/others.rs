//! What a user cannot get of the messages of others.

use super::shell::{ADMIN, Shell};

/// Creates a user in the namespace `others`, and returns the command that logs in as that user.
fn user(shell: &Shell, name: &str, permission: &str) -> String {
    shell.ok(&format!("{ADMIN} user create {name} > {name}.token"));
    shell.ok(&format!(
        "{ADMIN} --namespace others user allow {name} {permission}"
    ));
    format!("ticketrail --token-file {name}.token --namespace others")
}

pub(super) fn all(shell: &Shell) {
    shell.ok(&format!("{ADMIN} namespace create others"));
    let admin = format!("{ADMIN} --namespace others");
    a_duplicate_gives_access_only_with_the_same_content(shell, &admin);
    disallow_names_the_bindings_that_still_deliver(shell, &admin);
    disable_and_delete_name_the_schedules_that_still_publish(shell, &admin);
}

fn a_duplicate_gives_access_only_with_the_same_content(shell: &Shell, admin: &str) {
    shell.ok(&format!("{admin} queue create reports --keep-results 1d"));
    let [ann, ben, cay] = ["ann", "ben", "cay"].map(|name| user(shell, name, "publish reports"));
    let job = "reports --deduplication-id report-7";
    shell.ok(&format!("{ann} publish {job} salaries -H a=1 -H b=2"));
    for other in ["guess -H a=1 -H b=2", "salaries -H a=1 -H b=3", "salaries"] {
        shell.ok(&format!("{ben} publish {job} {other}"));
    }
    for verb in ["status", "cancel"] {
        shell.fails(&format!("{ben} message {verb} {job}"), 1, &["NOT_ALLOWED"]);
    }
    shell.ok(&format!(
        "{cay} publish {job} salaries -H b=2 -H a=1 --ttl 1h"
    ));
    shell.says(&format!("{cay} message status {job}"), &["ready"]);
    shell.ok(&format!("{cay} message cancel {job}"));
    shell.says(&format!("{ann} message status {job}"), &["cancelled"]);
    shell.says(&format!("{ADMIN} audit --user cay"), &["reports"]);
}

fn disallow_names_the_bindings_that_still_deliver(shell: &Shell, admin: &str) {
    shell.ok(&format!("{admin} exchange create news --type fanout"));
    for queue in ["copies", "archive"] {
        shell.ok(&format!("{admin} queue create {queue}"));
        shell.ok(&format!("{admin} binding create news {queue}"));
    }
    user(shell, "dan", "consume news copies");
    let disallow = format!("{admin} user disallow dan consume news");
    let said = shell.says(
        &disallow,
        &["still gets the messages of `news`", "through `copies`"],
    );
    assert!(!said.contains("archive"), "{said}");
}

fn disable_and_delete_name_the_schedules_that_still_publish(shell: &Shell, admin: &str) {
    let eve = user(shell, "eve", "configure '*'");
    shell.ok(&format!("{admin} user allow eve publish archive"));
    let create = |login: &str, name: &str| {
        shell.ok(&format!(
            "{login} schedule create {name} --every 1d --queue archive --body x"
        ));
    };
    create(&eve, "hers");
    create(&eve, "resting");
    shell.ok(&format!("{admin} schedule pause resting"));
    create(admin, "foreign");
    for verb in ["disable eve", "delete eve --yes"] {
        let said = shell.says(
            &format!("{ADMIN} user {verb}"),
            &["schedule `hers` in namespace `others`"],
        );
        assert_eq!(said.matches("keeps publishing").count(), 1, "{said}");
    }
}
