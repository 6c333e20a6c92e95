// The bodies that only the operator's screens read.

interface ClusterNode {
  node: number;
  reachable: boolean;
  leads: number;
  log_bytes: number;
  version: string;
  note: string | null;
  role?: Member["role"];
  state?: Member["state"];
  encryption?: Encryption | null;
}

interface Encryption {
  key: string | null;
  pending: number;
  files: { key: string | null; segments: number; snapshots: number; volumes: number }[];
}

interface ClusterCell {
  cell: string;
  group?: string;
  voters?: number[];
  leader: number | null;
  term: number;
  replicas: { node: number; applied: number; committed: number; halted: string | null }[];
  outbox: { to: string; waiting: number; age_ms?: number }[];
}

interface Cluster {
  cluster: string;
  nodes: ClusterNode[];
  cells: ClusterCell[];
  backup?: { restorable_at: number; age_ms: number };
  hold?: { cluster: string; restored_to: number };
}

interface ClusterSettings {
  in_force: boolean;
  currency_fixed: boolean;
  problem: string | null;
  settings: { name: string; value: string; disagreeing: { node: number; value: string }[] }[];
}

type LostWithdrawal = { account: number; reference: string; amount: number };

interface Activity {
  at: number;
  errors: number;
  bets: number;
  refusals: number;
  matched: number;
  p50_us: number | null;
  p99_us: number | null;
}

interface ClusterStats {
  total: Activity;
  seconds: Activity[];
  missing_nodes: number[];
}

interface DevNodes {
  serving: number;
  nodes: { node: number; running: boolean; http: string }[];
}

type LedgerClass = "available" | "margin" | "held" | "in_flight" | "clearing" | "owed" | "commission" | "rounding";

interface Audit extends Record<LedgerClass, number> {
  sum: number;
  external: number;
  /** Part of `rounding`. */
  cross: number;
  /** Its `stakes` are part of `margin`, and its `result` is part of `rounding`. */
  sportsbook?: SportsbookTotals | null;
  worst_case?: Record<"ticket_risk" | "debt" | "total", number> & { unrecoverable_winnings: number | null };
  conserved: boolean;
  cells: number;
  ledgers: { cell: string; postings: number; hash: string }[];
  problems: string[];
  warnings: string[];
}

type AccountSummary = Pick<Account, "account" | "name" | "available" | "in_markets" | "owed">;
type SportingEvent = { event: number; name: string; sport?: Category | null };
type MarketResult = NonNullable<Market["result"]> & { score?: Score };
type MarketName = Pick<MarketSummary, "market" | "event" | "event_name" | "name">;
type PendingMarket = MarketName & { pending_result: PendingResult; giver: Actor; at_stake: number; can_confirm: boolean };
type WrongResult = MarketName & { due: MarketResult; winners: string[] };
type PendingResults = { results: PendingMarket[]; wrong: WrongResult[]; complete: boolean };

type MinuteLoad = Record<"commands" | "requests" | "connections", number>;
type ForecastMinute = { at: number; actual: MinuteLoad | null; forecast: MinuteLoad | null };
type CalendarEntry = { entry: number; name: string; start: number; end: number; peak: MinuteLoad };

interface Forecast extends Record<"storage" | "edge", { desired: number; current: number }> {
  lead_s: number;
  capacity: MinuteLoad;
  peak: MinuteLoad | null;
  minutes: ForecastMinute[];
  entries: CalendarEntry[];
  events: { event: number; name: string; start: number }[];
}

interface Member extends Record<"name" | "zone" | "http", string>, Record<"reachable" | "absent" | "can_sign", boolean> {
  node: number;
  role: "storage" | "edge";
  state: "active" | "drained" | "leaving" | "removed";
  busy_percent: number | null;
  replicas: number;
  leads: number;
}

interface Move {
  group: string;
  kind: "move" | "split";
  reason: string | null;
  add: number[];
  remove: number[];
  cells: string[];
  cancelled: boolean;
  began_at: number;
  stage: string | null;
}

type JoinToken = { role: Member["role"]; uses: number; expires_at: number; replaces: number | null };

interface Members {
  settled: boolean;
  balanced: boolean;
  steps_left: number;
  settings: { replicas: number; survive: string; primary_region: string | null; paused: boolean };
  nodes: Member[];
  groups: { group: string; cells: string[]; voters: number[]; leader: number | null; target: number[] }[];
  moves: Move[];
  join_tokens: JoinToken[];
  warnings: string[];
}
type WaitingMatch = {
  event: number; name: string; competition: string | null; start: number | null;
  cause: "MOVED" | "UNOPENED" | "SUSPENDED"; moved_from: number | null; at_stake: number | null;
};
