//! The `forecast.*` settings.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Forecast {
    /// Time until a new node is usable.
    pub lead_s: u64,
    /// Time of lower need before the desired size falls.
    pub quiet_s: u64,
    pub headroom_percent: u32,
    pub storage_min: u32,
    /// Commands that one storage node carries in a minute.
    pub storage_commands: u64,
    pub edge_min: u32,
    /// Requests that one edge carries in a minute.
    pub edge_requests: u64,
    pub edge_connections: u64,
}
