// The bodies of payments through a provider.

interface Payment {
  payment: number;
  account: number;
  id: string;
  flow: "DEPOSIT" | "WITHDRAWAL";
  status: "AWAITING_APPROVAL" | "REQUESTED" | "OPEN" | "CAPTURED" | "SENDING" | "PAID" | "FAILED" | "RETURNED";
  amount: number;
  provider: string;
  provider_id: string | null;
  checkout: string | null;
  refunded: number;
  disputed: number;
  created: number;
  updated: number;
  by_staff: boolean;
}

interface PaymentProviders {
  deposits: string | null;
  withdrawals: string | null;
  staff_payouts: boolean;
}

interface PaymentReconciliation {
  started: number;
  finished: number | null;
  compared: number;
  booked: number;
  only_at_provider: number;
  only_at_exchange: number;
  mismatched: number;
  error: string | null;
}
