// The parts of the API's bodies that the console reads. `/openapi.json` has the rest.

type Side = "BACK" | "LAY";
type Persistence = "LAPSE" | "PERSIST" | "MARKET_ON_CLOSE";
type MarketStatus = "INACTIVE" | "OPEN" | "SUSPENDED" | "CLOSED";
type Level = [price: number, size: number];
type SpTerms = { limit: number | null; liability: number };
type RunnerSp = { runner: number; near: number | null };
type Category = { id: number; name: string };

type Role = "trader" | "payments" | "support" | "risk" | "auditor" | "admin" | "odds";
type Scope = "read" | "trade" | "withdraw";

interface Me {
  account: number | null;
  staff: number | null;
  user: string | null;
  roles: Role[];
  scopes: Scope[] | null;
  needs_factor: boolean;
  fresh_until: number | null;
}

interface Account {
  account: number;
  name: string;
  available: number;
  in_markets: number;
  owed: number;
  cap: number | null;
  discount_bp: number;
  markets: number[];
}

interface StatementLine {
  number: number;
  at: number;
  kind: string;
  amount: number;
  available: number;
  market: number | null;
  reference?: string | null;
}

interface ClearedMarket {
  market: number;
  event_name: string;
  name: string;
  settlement: number;
  settled_at: number;
  net: number;
  commission: number;
}

interface MarketSummary {
  market: number;
  event: number;
  event_name: string;
  name: string;
  market_type: string;
  status: MarketStatus;
  in_play: boolean;
  matched: number;
  market_time?: number;
  start?: number | null;
  version?: number;
  settled_at?: number;
  finalised?: boolean;
  /** Only in a market that is read by itself. */
  pending_result?: PendingResult;
  flags?: { in_play: boolean; persistence: boolean; cross_matching: boolean };
  event_details?: { name: string; sport: Category | null; competition: Category | null; venue: string | null };
}

type FoundMarket = MarketSummary & { others: number; score: { home: number; away: number } | null };
type MarketGroup = { sport: Category | null; competition: Category | null; markets: number };
type FoundMarkets = { markets: FoundMarket[]; next: string | null; groups: MarketGroup[] };

interface Runner {
  runner: number;
  name: string;
  status: "ACTIVE" | "REMOVED" | "WINNER" | "LOSER" | "VOID";
  removed: number | null;
  factor?: number;
  starting_price?: number;
  selection?: number;
  handicap?: number;
  line_result?: "WON" | "HALF_WON" | "PUSH" | "HALF_LOST" | "LOST";
  last_price: number | null;
  matched: number;
}

interface Market extends MarketSummary {
  runners: Runner[];
  winners: number;
  complete: boolean;
  bet_delay_s: number;
  min_stake: number;
  max_stake: number;
  commission_bp: number;
  non_runners: "NONE" | "COVERED" | "UNCOVERED";
  settlement: number;
  rules?: string;
  reconciliation?: "PENDING" | "RUNNING" | "DONE";
  /** Only in the answer to a result or a removal. */
  related_suspended?: number[];
  result: { void: boolean; fractions: { runner: number; numerator: number; denominator: number }[] } | null;
}

interface PendingResult {
  result: NonNullable<Market["result"]>;
  winners: string[];
  given: number;
  seconds_left: number | null;
  stopped: boolean;
}

interface Score {
  home: number;
  away: number;
}

interface Match {
  event: number;
  name: string;
  home: string | null;
  away: string | null;
  start: number | null;
  live: Score | null;
  half_time: Score | null;
  full_time: Score | null;
  markets: {
    market: number; name: string; status: MarketStatus; in_play: boolean; shut: string | null; disagrees: boolean;
  }[];
}

interface Order {
  account?: number;
  order: number;
  market: number;
  runner: number;
  side: Side;
  price: number;
  size: number;
  persistence: Persistence;
  matched: number;
  average_price?: number | null;
  remaining: number;
  voided: number;
  placed: number;
  sp?: SpTerms;
  self_cancelled?: number[];
  fills?: { at: number; price: number; original_price: number; size: number }[];
}

interface MarketPosition {
  exposure: number;
  runners: { runner: number; if_win: number; if_lose: number; market_if_win: number | null }[];
}

interface CashOutQuote {
  value: number;
  exposure: number;
  funds_needed: number;
  cancelled_orders: number;
  hedges: Pick<Order, "runner" | "side" | "price" | "size">[];
}

interface RunnerTotals {
  runner: number;
  last_price: number | null;
  matched: number;
}

interface FeedItem {
  market: number;
  sequence: number;
  status: MarketStatus;
  in_play: boolean;
  definition?: Market;
}

interface FeedImage extends FeedItem {
  runners: (RunnerTotals & { to_back: Level[]; to_lay: Level[] })[];
}

interface FeedDelta extends FeedItem {
  levels: { runner: number; side: Side; price: number; size: number }[];
  trades: { runner: number; price: number; size: number }[];
}

interface Traded {
  sequence: number;
  runners: (RunnerTotals & { traded: Level[] })[];
}

interface Prices {
  runners: { runner: number; truncated: boolean; candles: { at: number; close: number; volume: number }[] }[];
}

// The console's own types.

/** Content of an element. Strings and numbers become text; `false`, `null` and `undefined` are left out. */
type Child = Node | string | number | false | null | undefined | Child[];

/** Fills `root`. `signal` aborts when the user leaves, and `params` are the groups of the route's pattern. */
type ConsoleScreen = (root: HTMLElement, signal: AbortSignal, params: string[]) => void;

/** Is told the size of a list's first page, and whether others follow. */
type OnCount = (size: number, hasMore: boolean) => void;
