//! The exposition formats of `/metrics`.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Format {
    /// The default.
    OpenMetrics,
    /// Prometheus text 0.0.4.
    Text,
}

impl Format {
    pub(crate) fn media_type(self) -> &'static str {
        match self {
            Self::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
            Self::Text => "text/plain; version=0.0.4; charset=utf-8",
        }
    }

    /// Converts from OpenMetrics, the only text that `prometheus-client` writes. Prometheus text has no `UNIT` and
    /// `EOF` lines, and a counter's metadata includes the `_total` suffix.
    pub(super) fn convert(self, open_metrics: String) -> String {
        let Self::Text = self else { return open_metrics };
        let counters: Vec<&str> =
            open_metrics.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.strip_suffix(" counter")).collect();
        let mut text = String::with_capacity(open_metrics.len());
        for line in open_metrics.lines() {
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
