// These types have the fields of ../rules.go and ../tables.go that the page uses.

/** The client decodes an integer above 2^53 - 1 as a bigint, and any user can bid that much. */
type Amount = number | bigint;

export type Command =
  | { title: string; reserve: number } // an offer
  | { lot: number; amount: number }; // a bid

export interface Lot {
  id: number;
  title: string;
  closed: boolean;
  price: Amount;
  leader: string;
  reserve: Amount;
}

export interface Bid {
  key: { lot: number; number: number };
  status: "pending" | "accepted" | "refused";
}

export interface Page<R> {
  records: R[] | null;
  next?: string;
}
