//! Whether a cluster lets clients in that have no login.

use ticketrail_client::proto::{GetClusterResponse, Openness};
use ticketrail_views::overview::Answers;

/// The anonymous rights according to `newest`, and whether any node is reachable from other hosts. `None` for releases without users.
pub(super) fn of(newest: &GetClusterResponse, answers: &Answers) -> Option<Openness> {
    let mut all = answers.seen().filter_map(|seen| seen.openness.as_ref());
    Some(Openness {
        anonymous_rights: newest.openness.clone()?.anonymous_rights,
        reachable_by_others: all.any(|one| one.reachable_by_others),
    })
}

/// The warning that the cluster is open. `None` if only this machine can reach it, as with `dev`.
pub(super) fn remark(openness: &Openness) -> Option<String> {
    let rights = &openness.anonymous_rights;
    let may = match rights.iter().any(|right| right == "admin") {
        true => "may do everything".to_owned(),
        false => format!("has rights ({})", rights.join(", ")),
    };
    (openness.reachable_by_others && !rights.is_empty()).then(|| {
        format!("the cluster is open: whoever reaches it {may} without a login; `ticketrail user show anonymous` says how to close it")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_open_cluster_that_others_reach_is_told() {
        let told = |rights: &[&str], reachable_by_others| {
            remark(&Openness {
                anonymous_rights: rights.iter().map(|&right| right.to_owned()).collect(),
                reachable_by_others,
            })
        };
        assert_eq!((told(&["admin"], false), told(&[], true)), (None, None));
        assert!(
            told(&["watch", "admin"], true)
                .unwrap()
                .contains("may do everything")
        );
        assert!(told(&["publish"], true).unwrap().contains("(publish)"));
    }
}
