//! Expands `log.filter`. Filters written for earlier releases use `ticketrail_server` for all of a node's serving code,
//! so directives for that target also apply to the crates `gateway` and `grpc`.

/// Which log targets inherit directives, as (original target in `server`, inheriting crate, module path within that crate).
const ALSO: [(&str, &str, &str); 4] = [
    ("ticketrail_server", "ticketrail_gateway", ""),
    ("ticketrail_server", "ticketrail_grpc", ""),
    ("ticketrail_server::grpc", "ticketrail_grpc", ""),
    ("ticketrail_server::grpc", "ticketrail_grpc", "::services"),
];

/// Adds the directives that `gateway` and `grpc` inherit, except where the filter has their own.
pub(super) fn with_inherited(filter: &str) -> String {
    let directives: Vec<&str> = filter.split(',').collect();
    let mut all = filter.to_owned();
    // The last directive for a target wins, so `ALSO` has the general ones first.
    for (from, to, module) in ALSO {
        let own = directives.iter().filter(|one| one.starts_with(to));
        for rest in directives.iter().filter_map(|one| one.strip_prefix(from)) {
            let inherited = format!("{to}{module}{rest}");
            if !own.clone().any(|own| inherited.starts_with(target(own))) {
                all.extend([",", &inherited]);
            }
        }
    }
    all
}

fn target(directive: &str) -> &str {
    directive
        .split_once('=')
        .map_or(directive, |(target, _)| target)
}

#[cfg(test)]
mod tests {
    use tracing::{Level, enabled};

    use super::*;

    /// Whether `filter` enables debug logging for each of three sample modules: one in `gateway`, then two in `grpc`.
    fn debugs(filter: &str) -> [bool; 3] {
        let subscriber = tracing_subscriber::fmt().with_env_filter(with_inherited(filter));
        tracing::subscriber::with_default(subscriber.finish(), || {
            [
                enabled!(target: "ticketrail_gateway::listen", Level::DEBUG),
                enabled!(target: "ticketrail_grpc::call", Level::DEBUG),
                enabled!(target: "ticketrail_grpc::services::consume_stream", Level::DEBUG),
            ]
        })
    }

    #[test]
    fn directives_for_the_server_cover_gateway_and_grpc_unless_they_have_their_own() {
        for (filter, expected) in [
            ("info", [false; 3]),
            ("info,ticketrail_server=debug", [true; 3]),
            ("ticketrail_server", [true; 3]),
            ("debug,ticketrail_server=off", [false; 3]),
            ("ticketrail_server::peer=debug", [false; 3]),
            ("ticketrail_server::listen=debug", [true, false, false]),
            (
                "ticketrail_server::grpc=debug,ticketrail_server=off",
                [false, true, true],
            ),
            (
                "ticketrail_server::grpc::consume_stream=debug",
                [false, false, true],
            ),
            (
                "ticketrail_grpc=warn,ticketrail_server=debug",
                [true, false, false],
            ),
            (
                "ticketrail_grpc::call=off,ticketrail_server=debug",
                [true, false, true],
            ),
        ] {
            assert_eq!(debugs(filter), expected, "{filter}");
        }
    }
}
