//! Draws latency against throughput as an SVG. It has no background, and colours that show on light and dark pages.

use std::fmt::{self, Formatter};

use super::report::Report;

const LEFT: f64 = 56.0;
const RIGHT: f64 = 610.0;
const TOP: f64 = 36.0;
const BOTTOM: f64 = 290.0;
const GREY: &str = "#777f89";

struct Series {
    name: &'static str,
    colour: &'static str,
    dashes: &'static str,
    latency_ms: fn(&Report) -> f64,
}

const SERIES: [Series; 2] = [
    Series { name: "p50", colour: "#2f81f7", dashes: "none", latency_ms: |report| report.p50_ms },
    Series { name: "p99", colour: "#d9651a", dashes: "6 3", latency_ms: |report| report.p99_ms },
];

/// One point per report and series. An infinite latency is drawn as a hollow point at the top.
pub struct Plot<'a> {
    reports: Vec<&'a Report>,
    /// Bets per second between two ticks.
    step: f64,
    steps: u32,
    /// The powers of ten at the ends of the latency axis.
    decades: (i32, i32),
}

impl<'a> Plot<'a> {
    pub fn new(reports: Vec<&'a Report>) -> Self {
        let fastest = reports.iter().map(|report| report.bets_per_second).fold(10.0, f64::max);
        let power = 10_f64.powi((fastest / 6.0).log10().floor() as i32);
        let step = power * [1.0, 2.0, 5.0].into_iter().find(|unit| unit * power * 6.0 >= fastest).unwrap_or(10.0);
        let latencies = reports.iter().flat_map(|report| SERIES.map(|series| (series.latency_ms)(report)));
        let decades: Vec<i32> = latencies.filter(|ms| ms.is_normal()).map(|ms| ms.log10().floor() as i32).collect();
        let decades = (*decades.iter().min().unwrap_or(&0), decades.iter().max().unwrap_or(&0) + 1);
        Self { reports, step, steps: (fastest / step).ceil() as u32, decades }
    }

    fn x(&self, rate: f64) -> f64 {
        LEFT + (RIGHT - LEFT) * rate / (self.step * f64::from(self.steps))
    }

    fn y(&self, ms: f64) -> f64 {
        let (low, high) = self.decades;
        BOTTOM - (BOTTOM - TOP) * ((ms.log10() - f64::from(low)) / f64::from(high - low)).clamp(0.0, 1.0)
    }

    fn axes(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let grid = format!(r#"stroke="{GREY}" stroke-opacity=".3""#);
        for rate in (0..=self.steps).map(|n| f64::from(n) * self.step) {
            writeln!(f, r#"<path d="M{:.1} {TOP}V{BOTTOM}" {grid}/>"#, self.x(rate))?;
            label(f, (self.x(rate), BOTTOM + 18.0), "middle", rate)?;
        }
        let (low, high) = self.decades;
        let ticks = (low..high).flat_map(|decade| [(1.0, decade), (3.0, decade)]).chain([(1.0, high)]);
        for (unit, decade) in ticks {
            let (ms, digits) = (unit * 10_f64.powi(decade), decade.min(0).unsigned_abs() as usize);
            writeln!(f, r#"<path d="M{LEFT} {:.1}H{RIGHT}" {grid}/>"#, self.y(ms))?;
            label(f, (LEFT - 8.0, self.y(ms) + 4.0), "end", format_args!("{ms:.digits$}"))?;
        }
        label(f, (8.0, 18.0), "start", "latency in ms")?;
        label(f, ((LEFT + RIGHT) / 2.0, BOTTOM + 40.0), "middle", "acknowledged bets a second")
    }

    fn series(&self, f: &mut Formatter<'_>, series: &Series, legend_x: f64) -> fmt::Result {
        let Series { name, colour, dashes, latency_ms } = series;
        let mut path = format!("M{legend_x} 14h24");
        for (n, report) in self.reports.iter().enumerate() {
            let (x, y) = (self.x(report.bets_per_second), self.y(latency_ms(report)));
            let fill = if latency_ms(report).is_finite() { colour } else { "none" };
            writeln!(f, r#"<circle cx="{x:.1}" cy="{y:.1}" r="3.5" fill="{fill}" stroke="{colour}"/>"#)?;
            path += &format!("{}{x:.1} {y:.1}", if n == 0 { 'M' } else { 'L' });
        }
        writeln!(
            f,
            r#"<path d="{path}" fill="none" stroke="{colour}" stroke-width="2" stroke-dasharray="{dashes}"/>"#
        )?;
        label(f, (legend_x + 30.0, 18.0), "start", name)
    }
}

fn label(f: &mut Formatter<'_>, (x, y): (f64, f64), anchor: &str, text: impl fmt::Display) -> fmt::Result {
    writeln!(f, r#"<text x="{x:.1}" y="{y:.1}" text-anchor="{anchor}">{text}</text>"#)
}

impl fmt::Display for Plot<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, r#"<svg xmlns="http://www.w3.org/2000/svg" width="640" height="340" viewBox="0 0 640 340" "#)?;
        writeln!(f, r#"role="img" font-family="sans-serif" font-size="13" fill="{GREY}">"#)?;
        writeln!(f, "<title>Latency against throughput</title>")?;
        self.axes(f)?;
        for (series, legend_x) in SERIES.iter().zip([RIGHT - 130.0, RIGHT - 55.0]) {
            self.series(f, series, legend_x)?;
        }
        if self.reports.iter().any(|report| report.p99_ms.is_infinite()) {
            label(f, (RIGHT - 150.0, 18.0), "end", "hollow: no answer")?;
        }
        writeln!(f, "</svg>")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn points_lie_on_a_logarithmic_axis_and_infinity_is_hollow() {
        let reports = [(2_000.0, 1.0, 10.0), (4_000.0, 10.0, f64::INFINITY)]
            .map(|(bets_per_second, p50_ms, p99_ms)| Report { bets_per_second, p50_ms, p99_ms, ..Report::default() });
        let svg = Plot::new(reports.iter().collect()).to_string();
        for part in ["M333.0 290.0L610.0 163.0", "M333.0 163.0L610.0 36.0", r#"cy="36.0" r="3.5" fill="none""#] {
            assert!(svg.contains(part), "{part}: {svg}");
        }
        assert!(!Plot::new(vec![&Report::default()]).to_string().contains("NaN"));
    }
}
