import { equalBytes } from "@noble/curves/utils.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { domain, fromBase64, u64 } from "./bytes.js";
import { isWeak, type Member, Members } from "./members.js";
import { attempt, check } from "./rules.js";
import { array, boolean, integer, parseToml, string, table } from "./toml.js";

/** What a verifier needs of a genesis.toml. */
export interface Genesis {
  readonly id: Uint8Array;
  readonly name: string;
  readonly unsigned: boolean;
  readonly members: Members;
  readonly rootBlock: bigint;
  /** Returns the first feature level with which this genesis would have a cluster id, if there is one. */
  readonly levelOf: (id: Uint8Array) => bigint | undefined;
}

function hex32(value: unknown, path: string): Uint8Array {
  const digits = string(value, path).replace(/^0x|[\s:]/g, "");
  if (!/^[0-9a-f]{64}$/i.test(digits)) throw new Error(`write ${path} as 64 hexadecimal digits`);
  return hexToBytes(digits);
}

/** Also accepts the output of `openssl pkey -pubout`, in which an Ed25519 key always has the same prefix. */
function key(value: unknown, path: string): Uint8Array {
  const bare = string(value, path).replace(/-----(BEGIN|END) PUBLIC KEY-----|\s/g, "");
  return /^MCowBQYDK2VwAyEA[A-Za-z0-9+/]{43}=$/.test(bare) ? fromBase64(bare).subarray(-32) : hex32(value, path);
}

function member(value: unknown, path: string): Member {
  const m = table({ id: integer, key, power: integer, address: string })(value, path);
  if (m.id >= 2n ** 32n) throw new Error(`${path}.id must be below 2^32`);
  return { ...m, id: Number(m.id), address: new Uint8Array() };
}

const originTable = table({ cluster: hex32, backup: hex32, nonce: hex32, block: integer, founder: array(member) });

const genesisFile = table({
  name: string,
  interval: integer,
  unsigned: boolean,
  level: integer,
  op_bytes: integer,
  block_bytes: integer,
  sessions: integer,
  session_window: integer,
  reply_bytes: integer,
  initial_data: string,
  member: array(member),
  origin: (value, path) => (value === undefined ? undefined : originTable(value, path)),
});

function founding(list: readonly Member[]): Members {
  const members = new Members([...list].sort((a, b) => a.id - b.id));
  check(members.valid && list.every((m) => m.power > 0n), "genesis-members");
  check(!list.some((m) => isWeak(m.key)), "genesis-weak-key");
  return members;
}

type GenesisFile = ReturnType<typeof genesisFile>;

function clusterId({ origin, ...g }: GenesisFile, members: Members): Uint8Array {
  const name = utf8ToBytes(g.name);
  const parts = [domain("genesis"), u64(name.length), name, u64(g.interval)];
  parts.push(u64(g.op_bytes || 65536), u64(g.block_bytes || 1048576));
  parts.push(Uint8Array.of(g.unsigned ? 0 : 1), members.digest(0));
  if (g.sessions || g.session_window || g.reply_bytes || g.level || origin) {
    parts.push(u64(g.sessions), u64(g.session_window), u64(g.reply_bytes));
  }
  if (g.level || origin) {
    parts.push(u64(g.level));
  }
  if (origin) {
    parts.push(origin.cluster, origin.backup, origin.nonce, founding(origin.founder).digest(0), u64(origin.block));
  }

  const id = sha256(concatBytes(...parts));
  if (g.initial_data) {
    id.set(sha256(concatBytes(domain("initialData"), id, utf8ToBytes(g.initial_data))).subarray(0, 28));
  }
  return id;
}

export function readGenesis(toml: string): Genesis {
  const g = attempt("genesis-form", () => parseToml(toml, genesisFile));
  check(g.interval > 0n, "genesis-form", "interval must be at least 1");
  const members = founding(g.member);
  const rootBlock = g.origin ? (g.origin.block / g.interval + 1n) * g.interval : 0n;
  const levelOf = (id: Uint8Array) =>
    [0n, 1n, 2n, 3n, 4n].find((level) => equalBytes(id, clusterId({ ...g, level }, members)));
  return { id: clusterId(g, members), name: g.name, unsigned: g.unsigned, members, rootBlock, levelOf };
}
