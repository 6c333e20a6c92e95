// The sportsbook's bodies.

type EachWayTerms = { place_market: number; divisor: number };
type RunnerPrice = { runner: number; price: number };
type NewLeg = RunnerPrice & { market: number };
type PricePolicy = "EXACT" | "BETTER" | "ANY";
type LegOutcome = { outcome: "WON" | "LOST" | "DEAD_HEAT" | "VOID"; numerator: number; denominator: number };
type SportsbookTotals = Record<"open_tickets" | "stakes" | "risk" | "result", number>;
type House = { terms: Record<"min_stake" | "max_return", number>; totals: SportsbookTotals; total_bankroll: number };

interface Odds {
  market: number;
  status: MarketStatus;
  epoch: number;
  sequence: number;
  each_way: EachWayTerms | null;
  runners: { runner: number; price: number | null }[];
}

interface TicketLeg extends NewLeg {
  each_way: EachWayTerms | null;
  deduction: number;
  win: LegOutcome | null;
  place: LegOutcome | null;
}

interface Ticket extends Record<"ticket" | "unit" | "lines" | "stake" | "max_return" | "paid" | "placed", number> {
  settled: number | null;
  status: "OPEN" | "SETTLED" | "FINAL";
  legs: TicketLeg[];
  sizes: number[];
  each_way: boolean;
}

interface Offer {
  singles_limit: number;
  multiples_limit: number;
  derived: { depth: number; margin_bp: number; max_spread: number; ceilings: RunnerPrice[] } | null;
  related: string[];
  each_way: EachWayTerms | null;
  standard_each_way?: "NON_HANDICAP" | "HANDICAP";
}

interface MarketOffer {
  withheld?: { message: string };
  offer: Offer | null;
  risks: { runner: number; singles: number; multiples: number }[];
}
