//! Distributed traces of sampled calls.
//!
//! The gateway samples a call. Its [`Span`] is then current while the call's future is polled, goes to actors in
//! messages, and to other nodes as a [`SpanContext`] in peer requests. It is never part of a log entry. A call that is
//! not sampled has empty spans, which allocate nothing.

use std::{
    fmt,
    sync::{Arc, OnceLock},
};

use serde::{Deserialize, Serialize};
use stakehold_raft::CellId;

tokio::task_local! {
    static CURRENT: Span;
}

/// Samples calls and exports their spans. No method may block.
pub trait Tracer: Send + Sync + 'static {
    /// Whether to trace the next call.
    fn sample(&self) -> bool;
    /// A random number other than zero.
    fn new_id(&self) -> u64;
    /// Nanoseconds since the Unix epoch.
    fn now_ns(&self) -> u64;
    /// Receives a span when it ends.
    fn export(&self, span: &SpanData);
}

/// Identifies a span across nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpanContext {
    pub trace_id: u128,
    pub span_id: u64,
}

impl SpanContext {
    /// The context of the span that this task is in.
    pub fn current() -> Option<Self> {
        CURRENT.try_with(|span| span.0.as_ref().map(|open| open.data.context)).ok().flatten()
    }
}

#[derive(Debug)]
pub struct SpanData {
    pub context: SpanContext,
    pub parent_id: Option<u64>,
    pub name: &'static str,
    /// Whether the span serves a request from outside this node.
    pub is_server: bool,
    pub start_ns: u64,
    pub attributes: Vec<(&'static str, String)>,
    pub error: OnceLock<String>,
}

/// A step of a traced call, or nothing. It ends when its last clone is dropped.
#[derive(Clone, Default)]
pub(super) struct Span(Option<Arc<OpenSpan>>);

struct OpenSpan {
    tracer: Arc<dyn Tracer>,
    data: SpanData,
}

impl Drop for OpenSpan {
    fn drop(&mut self) {
        self.tracer.export(&self.data);
    }
}

impl Span {
    /// Starts a trace.
    pub fn root(tracer: &Arc<dyn Tracer>, attributes: Vec<(&'static str, String)>) -> Self {
        let trace_id = u128::from(tracer.new_id()) << 64 | u128::from(tracer.new_id());
        Self::open(tracer, (trace_id, None), "gateway", true, attributes)
    }

    /// Continues another node's trace.
    pub(crate) fn remote_child(tracer: &Arc<dyn Tracer>, parent: SpanContext) -> Self {
        Self::open(tracer, (parent.trace_id, Some(parent.span_id)), "peer_request", true, Vec::new())
    }

    pub fn current() -> Self {
        CURRENT.try_with(Self::clone).unwrap_or_default()
    }

    /// Starts a child of the current span.
    pub fn start(name: &'static str, cell: CellId) -> Self {
        CURRENT.try_with(|span| span.child(name, cell)).unwrap_or_default()
    }

    pub fn child(&self, name: &'static str, cell: CellId) -> Self {
        let Some(parent) = &self.0 else { return Self(None) };
        let SpanContext { trace_id, span_id } = parent.data.context;
        Self::open(&parent.tracer, (trace_id, Some(span_id)), name, false, vec![("stakehold.cell", cell.to_string())])
    }

    fn open(
        tracer: &Arc<dyn Tracer>,
        (trace_id, parent_id): (u128, Option<u64>),
        name: &'static str,
        is_server: bool,
        attributes: Vec<(&'static str, String)>,
    ) -> Self {
        let context = SpanContext { trace_id, span_id: tracer.new_id() };
        let (start_ns, error) = (tracer.now_ns(), OnceLock::new());
        let data = SpanData { context, parent_id, name, is_server, start_ns, attributes, error };
        Self(Some(Arc::new(OpenSpan { tracer: tracer.clone(), data })))
    }

    /// Makes this span current while `work` is polled.
    pub fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, work)
    }

    /// Marks the span as failed if `result` is an error.
    pub fn record<T, E: fmt::Debug>(&self, result: &Result<T, E>) {
        if let (Some(open), Err(error)) = (&self.0, result) {
            open.data.error.get_or_init(|| format!("{error:?}"));
        }
    }
}
