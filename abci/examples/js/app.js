// A key-value store as an ABCI 2.0 application. A transaction is KEY=VALUE, and a query is a key.
//
//   node app.js 26658
//
// The state is in memory. After a restart, Info reports height 0 and the replica replays all heights.
import { createHash } from "node:crypto";
import { ResponseProcessProposal_ProposalStatus as Status } from "cosmjs-types/tendermint/abci/types";
import { serve } from "./server.js";

/** @type {{ height: bigint, entries: Map<string, string>, appHash: Uint8Array }} */
let committed = { height: 0n, entries: new Map(), appHash: new Uint8Array() };
let finalized = committed; // the state between FinalizeBlock and Commit, which queries must not see yet

// Latin-1 maps each byte to one character, so keys and values may be any bytes.
/** @param {Uint8Array} bytes */
const text = (bytes) => Buffer.from(bytes).toString("latin1");
/** @param {Uint8Array} tx */
const parse = (tx) => /^([^=]+)=(.*)$/s.exec(text(tx))?.slice(1);
const invalid = { code: 1, log: "a transaction is KEY=VALUE" };

// The hash covers the entries in the order of their keys. A large store would use a Merkle tree.
/** @param {Map<string, string>} entries */
function hash(entries) {
  const sorted = [...entries.keys()].sort().map((key) => [key, entries.get(key)]);
  return createHash("sha256").update(JSON.stringify(sorted)).digest();
}

/** @type {import("./server.js").Application} */
const app = {
  info: () => ({ version: "1.0.0", lastBlockHeight: committed.height, lastBlockAppHash: committed.appHash }),

  initChain: () => ({ appHash: hash(committed.entries) }),

  checkTx: ({ tx }) => (parse(tx) ? {} : invalid),

  // The replica offers no more transactions than fit into maxTxBytes.
  prepareProposal: ({ txs }) => ({ txs }),

  // A Byzantine validator can propose anything, whatever CheckTx says.
  processProposal: ({ txs }) => ({ status: txs.every(parse) ? Status.ACCEPT : Status.REJECT }),

  finalizeBlock({ height, txs }) {
    const entries = new Map(committed.entries);
    for (const [key, value] of txs.map(parse).filter((entry) => entry !== undefined)) {
      entries.set(key, value);
    }
    finalized = { height, entries, appHash: hash(entries) };
    return { txResults: txs.map(() => ({ code: 0 })), appHash: finalized.appHash };
  },

  commit() {
    committed = finalized;
    return {};
  },

  query({ data, height }) {
    if (height !== 0n && height !== committed.height) {
      return { code: 2, log: "only the latest height can be queried", height: committed.height };
    }
    const value = committed.entries.get(text(data));
    if (value === undefined) {
      return { code: 1, log: "no such key", key: data, height: committed.height };
    }
    return { key: data, value: Buffer.from(value, "latin1"), height: committed.height };
  },

  listSnapshots: () => ({}),
};

serve(app, Number(process.argv[2] ?? 26658));
