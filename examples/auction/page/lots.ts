import type { Client } from "twothirds-verifier";
import { find, newRow, onSubmit, show } from "./dom.js";
import type { Operations } from "./operations.js";
import type { Lot, Page } from "./rules.js";

const pageSize = 6;

/** Shows one page of the open lots, or of those in which the user leads. */
export class Lots {
  /** The cursors that lead from the first page to the current one. */
  #path: readonly string[] = [];

  constructor(
    readonly client: Client,
    readonly operations: Operations,
    readonly changed: () => void,
  ) {
    find("#mine").onchange = () => this.#turnTo([]);
  }

  async refresh(): Promise<void> {
    const path = this.#path;
    const mine = find<HTMLInputElement>("#mine").checked;
    const question = { mine, limit: pageSize, after: path.at(-1) };
    // A signature tells the rules who asks, which the public lots do not need.
    const { records, next } = await this.client.query<Page<Lot>>(question, { anonymous: !mine });
    if (path !== this.#path) return;

    this.#list(records ?? []);
    show("#no-lots", "There are no lots here yet.");
    this.#link("#previous", path.length > 0 ? path.slice(0, -1) : undefined);
    this.#link("#next", next ? [...path, next] : undefined);
    show("#position", `Page ${path.length + 1}`);
  }

  #turnTo(path: readonly string[]): void {
    this.#path = path;
    this.changed();
  }

  #link(selector: string, path: readonly string[] | undefined): void {
    const button = find<HTMLButtonElement>(selector);
    button.disabled = !path;
    button.onclick = () => path && this.#turnTo(path);
  }

  /** Rows stay in place, so that an update takes neither the focus nor the amount that the user is typing. */
  #list(lots: Lot[]): void {
    const list = find("#lots");
    const rows = lots.map((lot) => this.#row(lot));
    for (const old of Array.from(list.children)) {
      if (!rows.includes(old)) old.remove();
    }
    for (const [i, row] of rows.entries()) {
      if (list.children.item(i) !== row) list.insertBefore(row, list.children.item(i));
    }
  }

  #row(lot: Lot): Element {
    const id = `lot-${lot.id}`;
    const row = document.getElementById(id) ?? newRow("#lot");
    row.id = id;
    row.classList.toggle("leading", lot.leader === this.client.user);
    show("h3", lot.title, row);
    show(".note", `Lot ${lot.id} · ${this.#standing(lot)}`, row);
    show(".price", lot.leader ? lot.price.toLocaleString() : "", row);

    const input = find<HTMLInputElement>("input", row);
    input.ariaLabel = `Your bid for ${lot.title}`;
    input.placeholder = `over ${lot.price || lot.reserve}`;
    find("form", row).hidden = lot.closed;
    onSubmit(find("form", row), () => {
      const amount = input.valueAsNumber;
      void this.operations.submit(`Bid of ${amount} for ${lot.title}`, { lot: lot.id, amount });
    });
    return row;
  }

  #standing(lot: Lot): string {
    if (lot.leader === this.client.user) return lot.closed ? "You have won" : "You lead";
    return lot.leader ? `${lot.leader.slice(0, 8)} leads` : "No bids yet";
  }
}
