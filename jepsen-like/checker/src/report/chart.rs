//! The lanes, the outages, the throughput and the latency on one time axis.

use std::ops::Range;

use super::lanes::{Lanes, Leader};
use super::violations::Case;
use super::{clock, number, seconds};
use crate::availability::gaps;
use crate::history::{Action, History, Micros, SECOND, SettleKind, Settlement};

/// The size of a plot, in pixels. Its labels have negative coordinates.
pub(super) const WIDTH: f64 = 1_080.0;
const HEIGHT: f64 = 110.0;
/// The most points of a curve.
const POINTS_MAX: u64 = 300;
/// A longer gap between confirms counts as time without service.
pub(super) const GAP_MAX: Micros = SECOND / 2;
/// A long run is also drawn in parts of this length, or of a multiple if they would be too many.
const PART: Micros = 300 * SECOND;
const PARTS_MAX: u64 = 25;

/// A drawing of a span of time. It grows downwards, and each `y` counts from the current `top`.
#[derive(Default)]
pub(super) struct Chart {
    span: Range<Micros>,
    pub(super) top: f64,
    svg: String,
    /// Drawn last, so that no bar covers them.
    texts: String,
}

/// What was answered during one point of the curves.
#[derive(Clone, Default)]
struct Bucket {
    confirmed: usize,
    acknowledged: usize,
    latencies: Vec<Micros>,
}

pub(super) fn html(history: &History, leaders: &[Leader], cases: &[Case]) -> String {
    let Some(end) = history.operations().iter().map(|step| step.end).max() else {
        return "<p>The history is empty.</p>".to_owned();
    };
    let (lanes, mut gaps) = (Lanes::of(history, leaders), gaps(history));
    // The producers stop after the last recovery, which is no outage.
    let mut steps = history.operations().iter();
    let last = steps.rfind(|step| matches!(step.action, Action::Fault { .. } | Action::Recover));
    gaps.retain(|gap| {
        gap.end - gap.start > GAP_MAX && gap.start < last.map_or(end, |step| step.end)
    });
    let draw = |span| {
        let mut chart = Chart {
            span,
            ..Chart::default()
        };
        lanes.draw(&mut chart);
        chart.outages(&gaps);
        chart.traffic(history);
        chart.finish(cases)
    };
    let mut html = draw(0..end.max(SECOND)) + &lanes.legend();
    if end > PART * 3 / 2 {
        let length = PART * end.div_ceil(PART * PARTS_MAX);
        html += "<div class='parts'>Zoom in at";
        for start in (0..end).step_by(length as usize) {
            let (name, part) = (clock(start), draw(start..start + length.min(end - start)));
            html += &format!("<details><summary>{name}</summary>{part}</details>");
        }
        html += "</div>";
    }
    html
}

impl Chart {
    pub(super) fn x(&self, time: Micros) -> f64 {
        let Range { start, end } = self.span;
        (time.clamp(start, end) - start) as f64 / (end - start) as f64 * WIDTH
    }

    pub(super) fn shows(&self, time: &Range<Micros>) -> bool {
        time.start <= self.span.end && time.end >= self.span.start
    }

    pub(super) fn text(&mut self, class: &str, x: f64, y: f64, html: &str) {
        let y = self.top + y;
        self.texts += &format!("<text class='{class}' x='{x:.0}' y='{y:.0}'>{html}</text>");
    }

    /// A rectangle with a tooltip. The style sheet colours it by its `kind`.
    pub(super) fn bar(&mut self, kind: &str, time: &Range<Micros>, y: Range<f64>, tip: &str) {
        if self.shows(time) {
            let (x, from, to) = (self.x(time.start), clock(time.start), clock(time.end));
            let width = (self.x(time.end) - x).max(0.3);
            let (y, height) = (self.top + y.start, y.end - y.start);
            self.svg += &format!(
                "<rect data-kind='{kind}' x='{x:.1}' y='{y:.0}' width='{width:.1}' \
                 height='{height:.0}'><title>{tip} ({from} to {to})</title></rect>"
            );
        }
    }

    fn outages(&mut self, gaps: &[Range<Micros>]) {
        self.text("label", -8.0, 20.0, "no service");
        for gap in gaps {
            let tip = format!("no confirm for {}", seconds(gap.end - gap.start));
            self.bar("outage", gap, 10.0..22.0, &tip);
        }
        self.top += 22.0;
    }

    fn traffic(&mut self, history: &History) {
        let length = self.span.end - self.span.start;
        let points = (length / (SECOND / 4)).clamp(1, POINTS_MAX);
        let step = length.div_ceil(points);
        let mut buckets = vec![Bucket::default(); points as usize];
        let calls = history.operations().iter();
        for call in calls.filter(|call| call.is_ok() && self.span.contains(&call.end)) {
            let bucket = &mut buckets[((call.end - self.span.start) / step) as usize];
            if let Action::Publish { items, .. } = &call.action {
                bucket.confirmed += items.iter().filter(|item| !item.refused).count();
                bucket.latencies.push(call.end - call.start);
            }
            if let Action::Publish { acks, .. } | Action::Settle(acks) = &call.action {
                let is_ack = |ack: &&Settlement| ack.kind == SettleKind::Ack && !ack.refused;
                bucket.acknowledged += acks.iter().filter(is_ack).count();
            }
        }
        self.throughput(&buckets, step);
        self.latency(&mut buckets);
    }

    fn throughput(&mut self, buckets: &[Bucket], step: Micros) {
        let rate = |count| count as f64 * SECOND as f64 / step as f64;
        let peaks = buckets.iter().map(|at| at.confirmed.max(at.acknowledged));
        let quarter = peaks.map(rate).fold(4.0, f64::max) / 4.0;
        let unit = 10_f64.powf(quarter.log10().floor());
        let tick = (quarter / unit).ceil() * unit;
        let labels = [0, 1, 2, 3, 4].map(|ticks| number(ticks * tick as usize));
        let share = |count| Some(rate(count) / (4.0 * tick));
        self.plot("Messages per second", "confirmed", "acknowledged", &labels);
        self.curve("second", buckets.iter().map(|at| share(at.acknowledged)));
        self.curve("first", buckets.iter().map(|at| share(at.confirmed)));
    }

    fn latency(&mut self, buckets: &mut [Bucket]) {
        let labels = ["0.1 ms", "1 ms", "10 ms", "100 ms", "1 s", "10 s"].map(String::from);
        self.plot("Latency of confirmed publishes", "p50", "p99", &labels);
        for (class, percent) in [("second", 99), ("first", 50)] {
            let shares = buckets.iter_mut().map(|Bucket { latencies, .. }| {
                let rank = (latencies.len() * percent).div_ceil(100).checked_sub(1)?;
                let (_, latency, _) = latencies.select_nth_unstable(rank);
                Some((*latency as f64 / 100.0).log10() / (labels.len() - 1) as f64)
            });
            self.curve(class, shares);
        }
    }

    /// Draws the title and the grid for two curves, and moves down to their base line.
    fn plot(&mut self, title: &str, first: &str, second: &str, labels: &[String]) {
        let title = format!(
            "{title}<tspan class='first' dx='16'>● {first}</tspan>\
             <tspan class='second' dx='12'>● {second}</tspan>"
        );
        self.text("title", 0.0, 30.0, &title);
        self.top += 40.0 + HEIGHT;
        for (at, label) in labels.iter().enumerate() {
            let rise = HEIGHT * at as f64 / (labels.len() - 1) as f64;
            self.svg += &format!("<path class='grid' d='M0 {}H{WIDTH}'/>", self.top - rise);
            self.text("label", -8.0, 4.0 - rise, label);
        }
    }

    /// Each point is a share of the plot's height. The line breaks where one is missing.
    fn curve(&mut self, class: &str, shares: impl ExactSizeIterator<Item = Option<f64>>) {
        let (step, mut path, mut joined) = (WIDTH / shares.len() as f64, String::new(), false);
        for (at, share) in shares.enumerate() {
            if let Some(rise) = share.map(|share| share.clamp(0.0, 1.0) * HEIGHT) {
                let point = format!("{:.0} {:.0}", (at as f64 + 0.5) * step, self.top - rise);
                if !joined {
                    path += &format!("M{point}");
                }
                path += &format!("L{point}");
            }
            joined = share.is_some();
        }
        self.svg += &format!("<path class='curve {class}' d='{path}'/>");
    }

    /// Adds the time axis, with a link to each violation.
    fn finish(mut self, cases: &[Case]) -> String {
        let least = (self.span.end - self.span.start) / 15;
        let steps = [1, 2, 5, 10, 30, 60, 120, 300, 600].map(|step| step * SECOND);
        let step = steps.into_iter().find(|step| *step >= least);
        let (bottom, mut grid) = (self.top, String::new());
        for time in self.span.clone().step_by(step.unwrap_or(least) as usize) {
            grid += &format!("M{:.0} 0V{bottom}v5", self.x(time));
            self.text("tick", self.x(time), 22.0, &clock(time));
        }
        for Case { id, time, .. } in cases {
            if self.shows(&(*time..*time)) {
                let x = self.x(*time);
                self.svg += &format!(
                    "<a href='#{id}'><title>violation {id}</title>\
                     <path class='violation' d='M{x:.0} 0V{bottom}l6 10h-12l6 -10'/></a>"
                );
            }
        }
        let (width, height, svg) = (WIDTH + 110.0, bottom + 30.0, self.svg + &self.texts);
        format!(
            "<svg viewBox='-75 0 {width} {height}'><path class='grid' d='{grid}'/>{svg}</svg>\n"
        )
    }
}
