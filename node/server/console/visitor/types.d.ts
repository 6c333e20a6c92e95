interface RegistrationRules {
  countries: string[];
  min_age: number;
  terms_version: string;
}

interface Site {
  name: string;
  url: string | null;
  has_logo: boolean;
  colour: string | null;
  bar_colour: string | null;
  terms_url: string | null;
  help_url: string | null;
  public_markets: boolean;
  registration: RegistrationRules | null;
  has_mail: boolean;
  is_dev: boolean;
}

type BestOffer = { price: number; size: number } | null;
type PublicMarket = FoundMarket & { runners: { runner: number; name: string; back: BestOffer; lay: BestOffer }[] };

interface Identity {
  email: string | null;
  name: string | null;
  date_of_birth: string | null;
  country: string | null;
  registered: number | null;
  terms_version: string | null;
  identity: "UNVERIFIED" | "PENDING" | "VERIFIED" | "REJECTED";
  required_for: string[];
  namesakes: number[];
  erased: boolean;
}

interface ActivityLine {
  number: number;
  at: number;
  entry: string;
  amount: number;
  available: number;
  market: number | null;
  ticket: number | null;
  bets: { event_name: string; market_name: string; runner_name: string; side: Side; price: number; size: number | null }[];
  more_bets: number;
  note: string | null;
  event_name: string | null;
  market_name: string | null;
}
