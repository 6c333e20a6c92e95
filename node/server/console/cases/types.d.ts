// The body of a case of suspected fraud.

interface Case {
  case: number;
  rule: string;
  account: number | null;
  market: number | null;
  at: number;
  summary: string;
  figures: { name: string; value: string; threshold: string | null }[];
  leaves: { cell: number; sequence: number }[];
  related: number[];
  opened: number;
  opened_by: Actor;
  status: "OPEN" | "CONFIRMED" | "DISMISSED";
  hold: boolean;
  held: boolean;
  hold_lapses: number | null;
  reviewed: number | null;
  reviewer: Actor | null;
  note: string | null;
}
