//! The exposition formats of `/metrics`, and the choice between them.

/// The old name of `stakehold_outbox_age_seconds`. `promtool check metrics` rejects its abbreviated unit.
const DEPRECATED: &str = "stakehold_outbox_age_ms";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Format {
    /// The default, with all names.
    OpenMetrics,
    /// Prometheus text 0.0.4. A scraper that also accepts OpenMetrics may rely on the deprecated name, and gets it.
    Text { deprecated: bool },
}

impl Format {
    /// The format that an `Accept` header prefers.
    pub(crate) fn negotiate(accept: &str) -> Self {
        let first_of = |ranges: [&str; 3]| ranges.iter().find_map(|range| quality(accept, range)).unwrap_or(0.0);
        let open = first_of(["application/openmetrics-text", "application/*", "*/*"]);
        let text = first_of(["text/plain", "text/*", "*/*"]);
        if text > open { Self::Text { deprecated: open > 0.0 } } else { Self::OpenMetrics }
    }

    pub(crate) fn media_type(self) -> &'static str {
        match self {
            Self::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
            Self::Text { .. } => "text/plain; version=0.0.4; charset=utf-8",
        }
    }

    /// Converts from OpenMetrics, the only text that `prometheus-client` writes. Prometheus text has no `UNIT` and
    /// `EOF` lines, and a counter's metadata includes the `_total` suffix.
    pub(super) fn convert(self, open_metrics: String) -> String {
        let Self::Text { deprecated } = self else { return open_metrics };
        let counters: Vec<&str> =
            open_metrics.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.strip_suffix(" counter")).collect();
        let mut text = String::with_capacity(open_metrics.len());
        for line in open_metrics.lines().filter(|line| deprecated || !line.contains(DEPRECATED)) {
            match line.splitn(4, ' ').collect::<Vec<_>>()[..] {
                ["#", "UNIT" | "EOF", ..] => {}
                ["#", kind, name, rest] if counters.contains(&name) => {
                    text += &format!("# {kind} {name}_total {rest}\n")
                }
                _ => text.extend([line, "\n"]),
            }
        }
        text
    }
}

/// The highest `q` that the header gives this media range.
fn quality(accept: &str, range: &str) -> Option<f32> {
    let of_entry = |entry: &str| {
        let mut parts = entry.split(';').map(str::trim);
        let matches = parts.next()?.eq_ignore_ascii_case(range);
        matches.then(|| parts.find_map(|part| part.strip_prefix("q=")?.parse().ok()).unwrap_or(1.0))
    };
    accept.split(',').filter_map(of_entry).reduce(f32::max)
}
