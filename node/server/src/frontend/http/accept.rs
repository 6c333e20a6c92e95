//! Content negotiation with the `Accept` header.

use crate::frontend::service::metrics::Format;

/// The format that an `Accept` header prefers.
pub(super) fn metrics_format(accept: &str) -> Format {
    let first_of = |ranges: [&str; 3]| ranges.iter().find_map(|range| quality(accept, range)).unwrap_or(0.0);
    let open = first_of(["application/openmetrics-text", "application/*", "*/*"]);
    let text = first_of(["text/plain", "text/*", "*/*"]);
    if text > open { Format::Text } else { Format::OpenMetrics }
}

/// The highest `q` that the header gives this media range.
pub(in crate::frontend) fn quality(accept: &str, range: &str) -> Option<f32> {
    let of_entry = |entry: &str| {
        let mut parts = entry.split(';').map(str::trim);
        let matches = parts.next()?.eq_ignore_ascii_case(range);
        matches.then(|| parts.find_map(|part| part.strip_prefix("q=")?.parse().ok()).unwrap_or(1.0))
    };
    accept.split(',').filter_map(of_entry).reduce(f32::max)
}
