import { browserSigner, Client, type PendingOptions } from "twothirds-verifier";
import { find, messageOf, onSubmit, show, whileVisible } from "./dom.js";
import { Lots } from "./lots.js";
import { Operations } from "./operations.js";

/** The page's own server supplies these. A gateway that supplied the genesis could forge proofs. */
interface Settings {
  gateways: string[];
  deployment: string;
  genesis: string;
}

async function main(): Promise<void> {
  const response = await fetch("settings.json");
  const { gateways, deployment, genesis }: Settings = await response.json();
  const signer = await browserSigner("auction");
  const pending: PendingOptions = {
    onRestore: ({ note }) => operations.showWaiting(note),
    onOutcome: (outcome, operation) => operations.showOutcome(outcome, operation),
  };
  const client = new Client({ gateways, deployment, genesis, proveReads: true, signer, pending, timeout: 15_000 });

  const refresh = coalesce(() => Promise.all([lots.refresh(), operations.refresh()]));
  const operations: Operations = new Operations(client, refresh);
  const lots: Lots = new Lots(client, operations, refresh);
  onSubmit(find("#offer"), () => {
    const title = find<HTMLInputElement>("#title").value;
    const reserve = find<HTMLInputElement>("#reserve").valueAsNumber;
    void operations.submit(`Offer of ${title}`, { title, reserve });
  });
  show("#user", client.user.slice(0, 8));
  find("main").inert = false;

  refresh(); // The tab may be hidden from the start.
  await whileVisible(async (signal) => {
    // The stream begins before a read of the lots, so that the page misses no change.
    const last = await retry(() => client.query<number>({ events: true }, { anonymous: true }));
    refresh();
    for await (const event of client.events({ after: String(last), signal })) {
      show("#news", `Latest: ${event.text}`);
      refresh();
    }
  });
}

/** Repeats a read until it succeeds, and shows its error meanwhile. */
async function retry<T>(read: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      const answer = await read();
      show("#problem", "");
      return answer;
    } catch (error) {
      show("#problem", `The page may be out of date, and keeps trying: ${messageOf(error)}`);
      await new Promise((resolve) => setTimeout(resolve, 1000));
    }
  }
}

/** Returns a function that asks for a read. Reads run one at a time, and a burst of events causes at most two. */
function coalesce(read: () => Promise<unknown>): () => void {
  let last: Promise<unknown> = Promise.resolve();
  let queued = false;
  return () => {
    if (queued) return;
    queued = true;
    last = last.then(() => {
      queued = false;
      return retry(read);
    });
  };
}

main().catch((error) => {
  show("#problem", `Reload the page, because it has stopped: ${messageOf(error)}`);
  find("main").inert = true;
});
