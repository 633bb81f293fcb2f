// The client keeps each envelope until this file has shown its final outcome. So after a lost reply, a reload or a crash,
// it sends the same envelope again, and the page never signs a second one for the same offer or bid.

import type { Client, Outcome, PendingOperation } from "twothirds-verifier";
import { find, messageOf, newRow, show } from "./dom.js";
import type { Bid, Command } from "./rules.js";

const settlements = {
  pending: "The bid is waiting for its settlement.",
  accepted: "Settled: the bid was accepted.",
  refused: "Settled: the bid was too late, or another came first.",
};

/** Submits the user's offers and bids, and shows what becomes of them. */
export class Operations {
  readonly #unsettled = new Map<HTMLElement, Bid["key"]>();

  constructor(
    readonly client: Client,
    readonly changed: () => void,
  ) {}

  async submit(label: string, command: Command): Promise<void> {
    const note = `${crypto.randomUUID()} ${label}`;
    showStatus(rowOf(note), "sending", "Waiting for the outcome.");
    await this.client.submit(command, { note }).catch((error) => {
      showStatus(rowOf(note), "unsent", `You can try again, because ${messageOf(error)}`);
    });
  }

  showWaiting(note: string): void {
    showStatus(rowOf(note), "sending", "Asking for the outcome again.");
  }

  showOutcome(outcome: Outcome, { id, note, payload }: PendingOperation): void {
    const row = rowOf(note || `${id} An earlier offer or bid`);
    showStatus(row, outcome.status, explain(outcome));
    if (outcome.status === "unknown") {
      console.warn(outcome.reason); // The user does not see it, because a gateway can choose its words.
      find("button", row).hidden = !outcome.resolvable;
      find("button", row).onclick = () => {
        this.showWaiting(note);
        void this.client.resolve(outcome.envelope);
      };
    }
    if (outcome.status !== "succeeded") return;
    const command: Command = JSON.parse(payload);
    if (!("lot" in command)) return;
    this.#unsettled.set(row, { lot: command.lot, number: Number(outcome.value) });
    this.changed();
  }

  /** Reads the settlements of the bids that were pending. */
  async refresh(): Promise<void> {
    for (const [row, { lot, number }] of this.#unsettled) {
      const signal = AbortSignal.timeout(30_000);
      for await (const bid of this.client.records<Bid>({ lot, descending: true }, { signal, anonymous: true })) {
        if (bid.key.number !== number) continue;
        show(".settlement", settlements[bid.status], row);
        if (bid.status !== "pending") this.#unsettled.delete(row);
        break;
      }
    }
  }
}

/** Finds or adds the row of an operation, whose note has an id, a space and a label. */
function rowOf(note: string): HTMLElement {
  const [id, ...label] = note.split(" ");
  const existing = document.getElementById(`operation-${id}`);
  if (existing) return existing;
  const row = newRow("#operation");
  row.id = `operation-${id}`;
  show("h3", label.join(" "), row);
  find("#operations").prepend(row);
  return row;
}

function showStatus(row: HTMLElement, status: Outcome["status"] | "sending" | "unsent", note: string): void {
  row.className = status;
  show(".status", status, row);
  show(".note", note, row);
  find("button", row).hidden = true;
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
