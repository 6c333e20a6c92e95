// The bodies of staff, the policy, approvals and acts.

type Actor = { kind: "operator" } | { kind: "account"; account: number } | { kind: "staff"; staff: number };

interface Policy extends Record<"payment_threshold" | "market_threshold" | "rest_s", number> {
  four_eyes: boolean;
  four_eyes_for_staff?: boolean;
}

interface StaffMember {
  staff: number;
  user: string;
  name: string;
  roles: Role[];
  has_password: boolean;
  has_factor: boolean;
  created: number;
}

type StaffName = Pick<StaffMember, "staff" | "name">;

interface ServiceKey {
  key: number;
  name: string;
  roles: Role[];
  maker: Actor;
  revoked: boolean;
  networks: string[];
  expires: number | null;
  daily_threshold?: number;
}

interface Deed extends Record<"account" | "market" | "staff" | "amount", number | null> {
  action: string;
  detail: string;
}

interface Outcome {
  deed: Deed;
  reason: string;
  status: "DONE" | "REFUSED" | "PROPOSED" | "REJECTED" | "EXPIRED";
  refusal: string | null;
  decider: Actor | null;
}

interface Approval extends Outcome {
  approval: number;
  proposer: Actor;
  user: string | null;
  role: Role;
  proposed: number;
  due: number;
  runs_unopposed: boolean;
  can_approve: boolean;
  correction?: { fix: { kind: string } };
}

interface Act extends Outcome {
  at: number;
  cell: number;
  number: number;
  actor: Actor;
  approval: number | null;
  decider_reason: string | null;
}
