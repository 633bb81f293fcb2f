// An envelope stays in localStorage from before it is sent until a repeat can tell no more. So after a lost reply or a
// reload, the page sends the same envelope again, and never signs a second one for the same offer or bid.

import type { Client, Outcome } from "twothirds-verifier";
import { find, messageOf, newRow, show } from "./dom.js";
import type { Bid, Command } from "./rules.js";

interface Saved {
  label: string;
  command: Command;
  envelope: string;
}

interface Operation {
  /** Each operation has its own key in localStorage, so that tabs do not overwrite each other's. */
  key: string;
  command: Command;
  row: HTMLElement;
}

const settlements = {
  pending: "The bid is waiting for its settlement.",
  accepted: "Settled: the bid was accepted.",
  refused: "Settled: the bid was too late, or another came first.",
};

/** Submits the user's offers and bids, and shows what becomes of them. */
export class Operations {
  readonly #prefix: string;
  readonly #unsettled = new Map<HTMLElement, Bid["key"]>();

  constructor(
    readonly client: Client,
    deployment: string,
    readonly changed: () => void,
  ) {
    this.#prefix = `${deployment} ${client.user} `;
  }

  async submit(label: string, command: Command): Promise<void> {
    const op = { key: this.#prefix + crypto.randomUUID(), command, row: addRow(label) };
    const save = (envelope: Uint8Array) => {
      const saved: Saved = { label, command, envelope: new TextDecoder().decode(envelope) };
      localStorage.setItem(op.key, JSON.stringify(saved));
    };
    showStatus(op.row, "sending", "Waiting for the outcome.");
    const outcome = await this.client.submit(command, { save }).catch((error) => {
      localStorage.removeItem(op.key);
      showStatus(op.row, "unsent", `You can try again, because ${messageOf(error)}`);
    });
    if (outcome) this.#report(op, outcome);
  }

  /** Learns the outcomes that an earlier visit has missed. Call it before the first submit. */
  resolveSaved(): void {
    for (const [key, text] of Object.entries<string>(localStorage)) {
      if (!key.startsWith(this.#prefix)) continue;
      const { label, command, envelope }: Saved = JSON.parse(text);
      void this.#resolve({ key, command, row: addRow(label) }, envelope);
    }
  }

  /** Reads the settlements of the bids that were pending. */
  async refresh(): Promise<void> {
    for (const [row, { lot, number }] of this.#unsettled) {
      const signal = AbortSignal.timeout(30_000);
      for await (const bid of this.client.records<Bid>({ lot, descending: true }, { signal })) {
        if (bid.key.number !== number) continue;
        show(".settlement", settlements[bid.status], row);
        if (bid.status !== "pending") this.#unsettled.delete(row);
        break;
      }
    }
  }

  async #resolve(op: Operation, envelope: Uint8Array | string): Promise<void> {
    showStatus(op.row, "sending", "Asking for the outcome again.");
    this.#report(op, await this.client.resolve(envelope));
  }

  #report(op: Operation, outcome: Outcome): void {
    showStatus(op.row, outcome.status, explain(outcome));
    if (outcome.status === "unknown") {
      console.warn(outcome.reason); // The user does not see it, because a gateway can choose its words.
      find("button", op.row).onclick = () => this.#resolve(op, outcome.envelope);
      if (outcome.resolvable) return;
    }
    localStorage.removeItem(op.key);
    if (outcome.status === "succeeded" && "lot" in op.command) {
      this.#unsettled.set(op.row, { lot: op.command.lot, number: Number(outcome.value) });
      this.changed();
    }
  }
}

function addRow(label: string): HTMLElement {
  const row = newRow("#operation");
  show("h3", label, row);
  find("#operations").prepend(row);
  return row;
}

function showStatus(row: HTMLElement, status: Outcome["status"] | "sending" | "unsent", note: string): void {
  row.className = status;
  show(".status", status, row);
  show(".note", note, row);
  find("button", row).hidden = status !== "unknown";
}

function explain(outcome: Outcome): string {
  switch (outcome.status) {
    case "succeeded":
      return `Recorded in block ${outcome.block}, with a verified proof.`;
    case "refused":
      return `It had no effect: ${outcome.reason}.`;
    case "unknown":
      return "It may have taken effect, so do not enter it again.";
  }
}
