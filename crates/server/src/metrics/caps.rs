//! How much of the cluster's caps is used, and by whom.

use ticketrail_core::CapView;

use super::names as n;
use super::text::Text;

pub(super) fn write(caps: &[CapView], text: &mut Text) {
    let word = |cap: &CapView| cap.name.replace(' ', "_");
    text.each(&n::CAP_USED, caps.iter().map(|cap| (word(cap), cap.used)));
    text.each(&n::CAP_MAX, caps.iter().map(|cap| (word(cap), cap.limit)));
    text.begin(&n::CAP_HELD);
    for cap in caps {
        let word = word(cap);
        for holder in &cap.holders {
            let labels = [&word, &holder.namespace, &holder.stream].map(String::as_str);
            text.sample(&n::CAP_HELD, &labels, holder.used);
        }
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_core::CapHolder;

    use super::*;

    #[test]
    fn a_cap_has_a_series_for_its_use_its_limit_and_each_holder() {
        let holder = CapHolder {
            namespace: "shop".to_owned(),
            stream: "orders".to_owned(),
            used: 3,
        };
        let cap = CapView {
            name: "bytes of positions",
            used: 5,
            limit: 7,
            holders: vec![holder],
        };
        let mut text = Text::default();
        write(&[cap], &mut text);
        let text = text.take();
        let samples: Vec<_> = text.lines().filter(|line| !line.starts_with('#')).collect();
        let expected = [
            r#"ticketrail_cap_used{cap="bytes_of_positions"} 5"#,
            r#"ticketrail_cap_max{cap="bytes_of_positions"} 7"#,
            r#"ticketrail_cap_held{cap="bytes_of_positions",namespace="shop",stream="orders"} 3"#,
        ];
        assert_eq!(samples, expected);
    }
}
