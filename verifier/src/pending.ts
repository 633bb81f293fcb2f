// A store has one entry for each pending envelope. Its key is a hash of the deployment and the user, a dash, and the
// operation's id. Its value is JSON: the "envelope" in hexadecimal, the caller's "note", and whether it is "withdrawn".

import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import type { Bytes } from "./bytes.js";
import { askToPersist, transact } from "./database.js";
import type { Outcome } from "./outcome.js";
import { within } from "./wait.js";

export interface PendingOptions {
  /**
   * Gets every outcome, of new operations and of those from before a restart. Unless the outcome is resolvable, the
   * envelope is deleted when this function has finished. If it throws, it gets the outcome again at the next start.
   */
  readonly onOutcome: (outcome: Outcome, operation: PendingOperation) => unknown;
  /** Gets each operation that the client finds in the store at its start, before the outcome is known. */
  readonly onRestore?: ((operation: PendingOperation) => unknown) | undefined;
  /** The default is the browser's IndexedDB. */
  readonly store?: PendingStore | undefined;
}

export interface PendingOperation {
  /** The SHA-256 of the envelope in hexadecimal, by which you can recognize an outcome that is reported again. */
  readonly id: string;
  /** The operation as text. It is empty if the store's entry is damaged or cannot be read. */
  readonly payload: string;
  /** The option note of submit, or an empty string. */
  readonly note: string;
}

/** Durable storage with the methods of a Map, which may return promises. Keys are valid file names. */
export interface PendingStore {
  keys(): Iterable<string> | Promise<Iterable<string>>;
  get(key: string): string | null | undefined | Promise<string | null | undefined>;
  /** Creates or replaces a value atomically, and finishes only when it would survive a crash. */
  set(key: string, value: string): unknown;
  delete(key: string): unknown;
}

export interface Saved {
  readonly envelope: Bytes;
  readonly note: string;
  readonly withdrawn: boolean;
}

export function idOf(envelope: Bytes): string {
  return bytesToHex(sha256(envelope));
}

/** One user's entries in a store. Each call ends within the timeout. */
export class Journal {
  readonly #store: PendingStore;
  readonly #prefix: string;
  /** The unfinished change of each entry. */
  readonly #changes = new Map<string, Promise<unknown>>();

  constructor(
    readonly options: PendingOptions,
    owner: string,
    readonly timeout: number,
  ) {
    if (typeof options?.onOutcome !== "function") throw new TypeError("the option pending needs a function onOutcome");
    this.#store = options.store ?? browserStore();
    for (const method of ["keys", "get", "set", "delete"] as const) {
      if (typeof this.#store[method] !== "function") throw new TypeError(`pending.store needs the method ${method}`);
    }
    this.#prefix = `${idOf(utf8ToBytes(owner)).slice(0, 32)}-`;
  }

  async ids(): Promise<string[]> {
    const keys = await this.#bounded(this.#store.keys());
    const own = [...keys].filter((key) => key.startsWith(this.#prefix));
    return own.map((key) => key.slice(this.#prefix.length)).filter((id) => /^[0-9a-f]{64}$/.test(id));
  }

  async read(id: string): Promise<Saved | "absent" | "damaged"> {
    const value = await this.#bounded(this.#store.get(this.#prefix + id));
    if (value === undefined || value === null) return "absent";
    try {
      const { envelope, note, withdrawn } = JSON.parse(value);
      const saved = { envelope: hexToBytes(envelope), note: String(note), withdrawn: withdrawn !== false };
      return idOf(saved.envelope) === id ? saved : "damaged";
    } catch {
      return "damaged";
    }
  }

  async write(id: string, saved: Saved): Promise<void> {
    const value = JSON.stringify({ ...saved, envelope: bytesToHex(saved.envelope) });
    await this.#change(id, () => this.#store.set(this.#prefix + id, value));
  }

  async delete(id: string): Promise<void> {
    await this.#change(id, () => this.#store.delete(this.#prefix + id));
  }

  /** A change that has timed out may still happen, and would undo a later one. So an entry has only one at a time. */
  async #change(id: string, act: () => unknown): Promise<void> {
    while (this.#changes.has(id)) await this.#bounded(this.#changes.get(id));
    const changed = Promise.resolve(act());
    const forget = () => this.#changes.delete(id);
    this.#changes.set(id, changed.then(forget, forget));
    await this.#bounded(changed);
  }

  #bounded<T>(result: T | Promise<T>): Promise<T> {
    return within(this.timeout, Promise.resolve(result));
  }
}

function browserStore(): PendingStore {
  if (!globalThis.indexedDB) throw new TypeError("without a browser's IndexedDB, the option pending needs a store");
  askToPersist();
  const run = <T>(mode: IDBTransactionMode, act: (table: IDBObjectStore) => IDBRequest<T>) =>
    transact("twothirds-pending", "envelopes", mode, act);
  return {
    keys: () => run("readonly", (table) => table.getAllKeys()).then((keys) => keys.map(String)),
    get: (key) => run("readonly", (table) => table.get(key)),
    set: (key, value) => run("readwrite", (table) => table.put(value, key)),
    delete: (key) => run("readwrite", (table) => table.delete(key)),
  };
}
