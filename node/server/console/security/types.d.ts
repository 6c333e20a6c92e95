// The bodies that describe a login.

type FactorKind = "TOTP" | "PASSKEY";
type Standing = "ACTIVE" | "BLOCKED" | "CLOSED";
type LoginFactor = { factor: number; kind: FactorKind; name: string; created: number };
type LoginSession = { session: number; created: number; ends: number; network: string; current: boolean };
type ResetCode = { user: string; code: string; approval: number | null };
type LoginStep = { token?: string; ticket?: string; factors?: FactorKind[]; passkey?: { rpId: string } };

interface LoginKey {
  key: number;
  kind: "APPLICATION" | "CERTIFICATE" | "API";
  name: string;
  created: number;
  scopes: Scope[];
  networks: string[];
  expires: number | null;
  suspended: boolean;
}

/** The answers of a holder's `login`, `factors` and `sessions` together. */
interface Login {
  user: string | null;
  has_password: boolean;
  locked_until: number | null;
  standing: Standing;
  withdrawals_held_until: number | null;
  keys: LoginKey[];
  factors: LoginFactor[];
  recovery_codes: number;
  sessions: LoginSession[];
}

/** Whose login a card shows, and what the caller may do to it. */
interface Holder {
  /** Such as `/accounts/me` or `/staff/100001`. */
  path: string;
  isOwn: boolean;
  mayRevoke: boolean;
  /** Reads the login again. */
  refresh: () => void;
}
