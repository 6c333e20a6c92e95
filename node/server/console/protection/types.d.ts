// The body of an account's limits, time-out and self-exclusion.

interface Limit {
  kind: "DEPOSIT" | "STAKE" | "LOSS";
  period: "DAY" | "WEEK" | "MONTH";
  amount: number;
  used: number;
  pending: { amount: number | null; confirm_from: number; lapses: number } | null;
}

interface Protection {
  account: number;
  limits: Limit[];
  time_out_ends: number | null;
  exclusion: { term_ends: number; ends: number | null } | null;
}
