//! Draws values over the time of a drill as SVG, with the faults as bands behind them.

use maud::{Markup, html};

use super::Sample;
use crate::faults::FaultRecord;

const WIDTH: f64 = 1000.0;
const LEFT: f64 = 50.0;
const RIGHT: f64 = WIDTH - 20.0;
const TOP: f64 = 18.0;
const PLOT_HEIGHT: f64 = 90.0;
const STRIP_HEIGHT: f64 = 24.0;
/// About how wide a letter of a label is.
const LETTER: f64 = 6.5;

pub(super) struct Series {
    pub(super) name: &'static str,
    /// The CSS class that gives it its colour.
    pub(super) class: &'static str,
    /// Seconds and values. The line has a gap where there is no value.
    pub(super) points: Vec<(f64, Option<f64>)>,
}

#[derive(Clone, Copy)]
pub(super) enum Scale {
    Linear,
    /// From 1 upwards, with a line at each power of ten.
    Logarithmic,
}

pub(super) struct TimeAxis<'a> {
    pub(super) from_s: f64,
    pub(super) to_s: f64,
    pub(super) faults: &'a [FaultRecord],
}

impl TimeAxis<'_> {
    pub(super) fn lines(&self, title: &str, scale: Scale, series: &[Series]) -> Markup {
        let largest =
            series.iter().flat_map(|one| &one.points).filter_map(|(_, value)| *value).fold(2.0, f64::max);
        let ticks: Vec<f64> = match scale {
            Scale::Linear => [0.0, 1.0, 2.0].map(|tick| tick * round_up(largest / 2.0)).into(),
            Scale::Logarithmic => {
                (0..9).map(|power| 10f64.powi(power)).take_while(|tick| *tick < largest * 10.0).collect()
            }
        };
        let top = ticks.last().copied().unwrap_or(largest);
        let y = |value: f64| {
            let share = match scale {
                Scale::Linear => value / top,
                Scale::Logarithmic => value.max(1.0).log10() / top.log10(),
            };
            (TOP + PLOT_HEIGHT * (1.0 - share)).round()
        };
        let plot = html! {
            @for tick in ticks {
                line.grid x1=(LEFT) x2=(RIGHT) y1=(y(tick)) y2=(y(tick)) {}
                text x=(LEFT - 6.0) y=(y(tick) + 4.0) text-anchor="end" { (tick) }
            }
            @for one in series {
                @for run in one.points.split(|(_, value)| value.is_none()).filter(|run| !run.is_empty()) {
                    // The first point is there twice, so that a single one shows as a dot.
                    @let points = run.iter().take(1).chain(run).map(|(at_s, value)| format!("{},{} ", self.x(*at_s), y(value.unwrap_or(0.0))));
                    polyline class=(one.class) points=(points.collect::<String>()) {}
                }
            }
        };
        let legend = html! { @for one in series.iter().filter(|one| !one.name.is_empty()) { span class={ "key " (one.class) } { (one.name) } } };
        self.frame(title, &legend, PLOT_HEIGHT, &plot)
    }

    pub(super) fn leaders(&self, samples: &[&Sample]) -> Markup {
        let reigns: Vec<&Sample> = samples
            .chunk_by(|one, next| one.leader == next.leader)
            .filter_map(|run| run.first().copied())
            .collect();
        let ends = reigns.iter().skip(1).map(|next| next.at_s).chain([self.to_s]);
        let plot = html! {
            @for (reign, end_s) in reigns.iter().zip(ends) {
                @if let Some((name, term)) = &reign.leader {
                    (self.band("leader", (reign.at_s, end_s), STRIP_HEIGHT, &format!("{name}, term {term}")))
                    (self.label((reign.at_s, end_s), TOP + 16.0, [format!("{name}, term {term}"), term.to_string()]))
                }
            }
        };
        self.frame(
            "Leader and term",
            &html! { span.note { "A gap means that the site reported no leader." } },
            STRIP_HEIGHT,
            &plot,
        )
    }

    fn frame(&self, title: &str, legend: &Markup, height: f64, plot: &Markup) -> Markup {
        let step_s = round_up((self.to_s - self.from_s) / 14.0);
        let ticks = (0..16)
            .map(|tick| ((self.from_s / step_s).ceil() + f64::from(tick)) * step_s)
            .filter(|at_s| *at_s <= self.to_s);
        html! { figure {
            figcaption { b { (title) } (legend) }
            svg viewBox={ "0 0 " (WIDTH) " " (TOP + height + 20.0) } role="img" aria-label=(title) {
                @for (number, fault) in (1..).zip(self.faults) {
                    @let (name, recovered_s) = (format!("{number} {}", fault.name), fault.recovered_s.unwrap_or(self.to_s));
                    (self.band("fault", (fault.began_s, fault.ended_s), height, &name))
                    (self.band("recovery", (fault.ended_s, recovered_s), height, &format!("recovery from {name}")))
                    (self.label((fault.began_s, recovered_s), TOP - 5.0, [name, format!("{number}")]))
                }
                @for at_s in ticks { text x=(self.x(at_s)) y=(TOP + height + 15.0) text-anchor="middle" { (at_s) " s" } }
                (plot)
            }
        } }
    }

    fn band(&self, class: &str, (from_s, to_s): (f64, f64), height: f64, tip: &str) -> Markup {
        html! { rect class=(class) x=(self.x(from_s)) width=(self.x(to_s) - self.x(from_s)) y=(TOP) height=(height) { title { (tip) } } }
    }

    /// Writes the first of the texts that fits into a span of time.
    fn label(&self, (from_s, to_s): (f64, f64), y: f64, texts: [String; 2]) -> Markup {
        let fitting =
            texts.into_iter().find(|text| text.len() as f64 * LETTER + 3.0 <= self.x(to_s) - self.x(from_s));
        html! { @if let Some(fitting) = fitting { text x=(self.x(from_s) + 3.0) y=(y) { (fitting) } } }
    }

    fn x(&self, at_s: f64) -> f64 {
        (LEFT + (RIGHT - LEFT) * ((at_s - self.from_s) / (self.to_s - self.from_s)).clamp(0.0, 1.0)).round()
    }
}

/// The least of 1, 2, 3, 5, 10, 20 and so on that is no smaller.
fn round_up(value: f64) -> f64 {
    let power = 10f64.powf(value.max(1.0).log10().floor());
    [1.0, 2.0, 3.0, 5.0]
        .into_iter()
        .map(|digit| digit * power)
        .find(|round| *round >= value)
        .unwrap_or(10.0 * power)
}
