//! Maps API fields to the command-line options that set them.

use ticketrail_views::settings::SETTINGS;

/// (API field, option) pairs for fields that are not in [`SETTINGS`]. A subfield such as `headers[3].key` maps to its parent's option.
const OPTIONS: &[(&str, &str)] = &[
    ("properties.ttl", "--ttl"),
    ("properties.delay", "--delay"),
    ("properties.deliver_at", "--at"),
    ("properties.priority", "--priority"),
    ("properties.content_type", "--content-type"),
    ("properties.correlation_id", "--correlation-id"),
    ("properties.reply_to", "--reply-to"),
    ("properties.group_key", "--group-key"),
    ("properties.deduplication_id", "--deduplication-id"),
    ("headers", "--header"),
    ("labels", "--label"),
    ("binding.labels", "--label"),
    ("remove", "--remove"),
    ("settings.dead_letter.exchange", "--dead-letter-exchange"),
    ("settings.retry_backoff.factor", "--retry-backoff-factor"),
    ("settings.retry_backoff.max", "--retry-backoff-max"),
    (
        "settings.retry_backoff.jitter_percent",
        "--retry-backoff-jitter",
    ),
    (
        "settings.retry_backoff.first_at_once",
        "--retry-backoff-first-at-once",
    ),
    ("settings.type", "--type"),
    ("settings.alternate_exchange", "--alternate"),
    ("settings.cron", "--cron"),
    ("settings.zone", "--zone"),
    ("settings.every", "--every"),
    ("settings.exchange", "--exchange"),
    ("settings.on_missed", "--on-missed"),
    ("settings.skip_overlapping", "--skip-overlapping"),
    ("settings.restore_point_every", "--restore-point-every"),
    ("settings.keep_restore_points", "--keep-restore-points"),
    ("settings.delete_after", "--delete-after"),
    ("deduplication_id", "--deduplication-id"),
    ("progress.note", "--note"),
    ("filter.message_ids", "--id"),
    ("filter.reasons", "--reason"),
    ("filter.source_queue", "--from"),
    ("filter.source_group", "--from-group"),
    ("filter.died_after", "--newer-than"),
    ("filter.died_before", "--older-than"),
    ("filter.headers", "--header"),
    ("filter.body_text", "--text"),
    ("filter.failure_kinds", "--failure-kind"),
    ("filter.failure_reason", "--failure"),
    ("filter.failure_pattern", "--failure-pattern"),
    ("to.exchange", "--to-exchange"),
    ("to", "--to"),
    ("start", "--from"),
    ("group", "--group"),
    ("open.group", "--group"),
    ("messages_per_second", "--rate"),
    ("wait", "--wait"),
    ("max_batch_wait", "--batch-wait"),
    ("lease_duration", "--lease"),
    ("max_messages", "--count"),
    ("consumer_name", "--name"),
    ("open.consumer_name", "--name"),
    ("key", "--key"),
    ("key_prefetch", "--key-prefetch"),
    ("open.key_prefetch", "--key-prefetch"),
    ("request_id", "--request-id"),
    ("open.prefetch", "--prefetch"),
    ("open.prefetch_bytes", "--prefetch-bytes"),
    ("open.consumer_priority", "--consumer-priority"),
];

/// Replacements for error messages, as (phrase that names API fields, the same phrase with command-line options).
const WORDS: [(&str, &str); 5] = [
    ("there is no dead_letter", "there is no --dead-letter"),
    ("`max_age` says", "--keep-age says"),
    ("must be true for a stream", "must be given for a stream"),
    (
        "`max_age`, `max_bytes` or `max_messages`",
        "--keep-age, --keep-bytes or --keep-messages",
    ),
    (", or absent", ", or left out"),
];

/// The option that fills a field, such as `items[0].message.properties.delay`.
pub(crate) fn option(field: &str) -> Option<&'static str> {
    // Drop the prefix that says which message it was, since an option applies to all messages.
    let field = field
        .rsplit_once("message.")
        .map_or(field, |(_, in_it)| in_it);
    let field = field.strip_prefix("policy.").unwrap_or(field);
    let is_in = |name: &str| {
        let rest = field.strip_prefix(name);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
    };
    let mut options = OPTIONS.iter();
    let found = options.find(|(name, _)| is_in(name));
    found.map(|(_, option)| *option).or_else(|| {
        let name = field.strip_prefix("settings.")?.split(['.', '[']).next()?;
        Some(SETTINGS.iter().find(|setting| setting.name == name)?.flag)
    })
}

/// Rewrites the cluster's error message about `field`, so that it names the command-line option instead.
pub(crate) fn in_options(sentence: &str, field: Option<&str>) -> String {
    let option = field.and_then(|field| Some((field, option(field)?)));
    match option {
        Some((field, option)) => {
            let sentence = sentence.replace(&format!("`{field}`"), &format!("`{option}`"));
            let words = WORDS.iter();
            words.fold(sentence, |told, (of_field, of_option)| {
                told.replace(of_field, of_option)
            })
        }
        None => sentence.to_owned(),
    }
}

/// Rewrites the text for a stream, whose limits have the same fields as a work queue's but different options.
pub(crate) fn of_a_stream(text: &str) -> String {
    text.replace("--max-bytes", "--keep-bytes")
        .replace("--max-messages", "--keep-messages")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_is_called_as_it_was_given() {
        for (field, expected) in [
            ("items[0].message.properties.delay", Some("--delay")),
            ("message.headers[3].key", Some("--header")),
            ("settings.message_ttl", Some("--message-ttl")),
            ("settings.retry_backoff.base", Some("--retry-backoff")),
            ("settings.retry_backoff.max", Some("--retry-backoff-max")),
            ("filter.headers[0].value", Some("--header")),
            ("open.prefetch_bytes", Some("--prefetch-bytes")),
            ("items[0].message.body", None),
            ("topology.queues[0].settings.overflow", None),
            ("queue", None),
        ] {
            assert_eq!(option(field), expected, "{field}");
        }
    }

    #[test]
    fn only_the_field_is_called_so_and_no_name_that_is_alike() {
        let field = "settings.max_messages";
        let sentence = "`settings.max_messages` must be at least 7 in `max_messages`";
        let told = "`--max-messages` must be at least 7 in `max_messages`";
        assert_eq!(in_options(sentence, Some(field)), told);
        let field = "settings.overflow";
        let sentence = "`settings.overflow` must be something else where there is no dead_letter";
        let told = "`--overflow` must be something else where there is no --dead-letter";
        assert_eq!(in_options(sentence, Some(field)), told);
        let unknown = "queue `headers` not found";
        assert_eq!(in_options(unknown, None), unknown);
    }
}
