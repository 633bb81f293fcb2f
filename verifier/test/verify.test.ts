import assert from "node:assert/strict";
import { createPublicKey } from "node:crypto";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { bytesToHex } from "@noble/hashes/utils.js";
import { decodePosition, decodeRange, verifyRead } from "../src/answer.js";
import {
  type Cluster,
  type Expected,
  keySigner,
  readCluster,
  signOperation,
  VerificationError,
  verify,
  verifyAnswer,
} from "../src/index.js";

interface Vector {
  name: string;
  rule?: string;
  error?: string;
}

// TestJavaScript in package cert sets VECTORS to a file that also has mutated proofs. Those name no rule.
const vectors: {
  clusters: (Vector & { genesis: string; epochs?: string; id?: string })[];
  proofs: (Vector & { cluster: string; proof: string })[];
} = JSON.parse(readFileSync(process.env.VECTORS ?? "../cert/testdata/vectors.json", "utf8"));

// That test runs in a copy of this package, so ENVELOPES also tells where the repository is.
const envelopesFile = process.env.ENVELOPES ?? "../state/signed/testdata/vectors.json";
const readsFile = process.env.READS ?? join(dirname(envelopesFile), "../../../cert/testdata/reads.json");

function named<T extends Vector>(list: T[], name: string): T {
  return list.find((v) => v.name === name) ?? assert.fail(`there is no vector "${name}"`);
}

/** Checks that f returns the values of a vector, or throws its error. */
function agrees({ name, ...want }: Vector, f: () => object): void {
  let got: object;
  try {
    got = f();
  } catch (error) {
    assert(error instanceof VerificationError, `${name}: ${error}`);
    got = { error: error.code, ...(want.rule && { rule: error.rule }) };
  }
  assert.deepEqual({ [name]: got }, { [name]: want });
}

test(`${vectors.clusters.length} clusters`, () => {
  for (const { genesis, epochs, ...want } of vectors.clusters) {
    agrees(want, () => ({ id: readCluster(genesis, epochs).id }));
  }
});

test(`${vectors.proofs.length} proofs`, () => {
  const clusters = vectors.clusters.filter((v) => v.id).map((v) => ({ ...v, read: readCluster(v.genesis, v.epochs) }));
  for (const { cluster, proof, ...want } of vectors.proofs) {
    agrees(want, () => {
      const p = verify(named(clusters, cluster).read, Buffer.from(proof, "hex"));
      return {
        epoch: String(p.epoch),
        block: String(p.block),
        operation: bytesToHex(p.operation),
        result: bytesToHex(p.result),
        request_digest: p.requestDigest,
        ...(p.client && { client: p.client }),
      };
    });
  }
});

const reads: {
  clusters: typeof vectors.clusters;
  proofs: (Vector & { cluster: string; proof: string; topic: string; challenge?: string; query?: string })[];
} = JSON.parse(readFileSync(readsFile, "utf8"));

/** Returns what the proof of a read proves, in the terms of the vectors. */
function readVerdict(cluster: Cluster, proof: Buffer, topic: string, challenge: Buffer, query: Buffer) {
  if (topic === "0") return { answer: verifyAnswer(cluster, proof, { query, challenge }) };
  if (topic === "1") {
    const { answer } = verifyRead(cluster, proof, { topic: "position", query, challenge });
    return { answer, ...(answer.status === "answered" && decodePosition(answer.bytes)) };
  }
  const read = verifyRead(cluster, proof, { topic: "range" });
  const { generation, after, last } = decodeRange(read.query, read.answer);
  return { answer: read.answer, generation, after, last };
}

test(`${reads.proofs.length} reads`, () => {
  const clusters = reads.clusters.map((v) => ({ ...v, read: readCluster(v.genesis, v.epochs) }));
  const unhex = (hex = "") => Buffer.from(hex, "hex");
  for (const { cluster, proof, topic, challenge, query, ...want } of reads.proofs) {
    agrees(want, () => {
      const { read } = named(clusters, cluster);
      const { answer, ...decoded } = readVerdict(read, unhex(proof), topic, unhex(challenge), unhex(query));
      const code = ["answered", "refused", "unsupported", "too-long"].indexOf(answer.status);
      const data = Buffer.from(answer.status === "answered" ? answer.bytes : answer.reason).toString("hex");
      const values = { ...decoded, epoch: answer.epoch, client: answer.client, code, data };
      return Object.fromEntries(Object.entries(values).map(([key, value]) => [key, String(value)]));
    });
  }
});

const { genesis } = named(vectors.clusters, "plain");
const cluster = readCluster(genesis);
const proof = Buffer.from(named(vectors.proofs, "epoch 0").proof, "hex");

test("an answer is verified only against a whole question", () => {
  const challenge = new Uint8Array(32);
  const mistakes = [
    { query: "" },
    { challenge },
    { query: "", challenge: challenge.slice(1) },
    { query: "", challenge, key: "" },
  ];
  for (const mistake of mistakes) assert.throws(() => verifyAnswer(cluster, proof, Object(mistake)), TypeError);
  assert.throws(() => verifyAnswer(cluster, proof, { query: "", challenge }), { rule: "header" });
});

test("a proof must be about what is expected", () => {
  verify(cluster, proof, { operation: "lock db", result: Buffer.from("33") });
  for (const other of [{ operation: "lock d" }, { operation: "" }, { operation: "lock db", result: "34" }]) {
    assert.throws(() => verify(cluster, proof, other), { code: "mismatch" });
  }
  for (const mistake of [{ operation: undefined }, { op: "lock db" }, "lock db"]) {
    assert.throws(() => verify(cluster, proof, mistake as Expected), TypeError);
  }
});

test("an expectation that is not a plain object does not turn the comparison off", () => {
  const other = { operation: "other" };
  const wrapped = [Promise.resolve(other), new Map(Object.entries(other)), Object.create(other), () => other];
  for (const mistake of [...wrapped, new ArrayBuffer(5), new Uint8Array(), "", 34, false, null]) {
    assert.throws(() => verify(cluster, proof, mistake as Expected), TypeError);
  }
});

test("an error does not repeat the control characters of a file", () => {
  for (const text of ['"\\u001b[2J" = 1', "\x1b[2J"]) {
    for (const read of [() => readCluster(text), () => readCluster(genesis, text)]) {
      assert.throws(read, (e: Error) => e.message.includes("[2J") && !e.message.includes("\x1b"));
    }
  }
});

test("a proof is bytes or base64", () => {
  assert.deepEqual(verify(cluster, `${proof.toString("base64")}\n`), verify(cluster, proof));
  for (const other of ["<html>", undefined, null, 2 ** 40, { length: 2 ** 40 }]) {
    assert.throws(() => verify(cluster, other as string), { code: "malformed" });
  }
});

test("a verified proof does not change with the input", () => {
  const input = Buffer.from(proof);
  const verified = verify(cluster, input);
  input.fill(0);
  assert.deepEqual(verified, verify(cluster, proof));
});

test("the way in which a genesis is written does not change the id", () => {
  const pem = (hex: string) => {
    const key = { kty: "OKP", crv: "Ed25519", x: Buffer.from(hex, "hex").toString("base64url") };
    return createPublicKey({ key, format: "jwk" }).export({ type: "spki", format: "pem" });
  };
  for (const form of [pem, (hex: string) => `0x${hex.toUpperCase()}`]) {
    const text = genesis.replace(/"([0-9a-f]{64})"/g, (_, hex) => `"""${form(hex)}"""`);
    assert.equal(readCluster(`\uFEFF${text.replaceAll("\n", "\r\n")}`).id, cluster.id);
  }
});

test("a cluster has its name and its newest known epoch", () => {
  const informed = readCluster(genesis, named(vectors.clusters, "known history").epochs);
  assert.deepEqual([cluster.name, cluster.epoch, informed.epoch], ["vectors", 0n, 2n]);
});

test("the error names the level if the genesis differs in nothing else", () => {
  assert.throws(() => verify(readCluster(`level = 3\n${genesis}`), proof), { code: "cluster", message: /level = 0$/ });
  assert.throws(() => verify(readCluster(`sessions = 9\n${genesis}`), proof), { message: /genesis\.toml$/ });
});

test("a proof says who has signed it, and may need a quorum", () => {
  const weak = verify(cluster, proof, { quorum: false });
  assert.deepEqual([weak.power, weak.totalPower, weak.quorum], [2n, 4n, false]);
  assert.throws(() => verify(cluster, proof, { quorum: true }), { code: "too_few" });
  const strong = verify(cluster, Buffer.from(named(vectors.proofs, "more votes than needed").proof, "hex"), {
    quorum: true,
  });
  assert.equal(strong.quorum, true);
  for (const mistake of [{ quorum: "true" }, { quorum: 1 }, { quorum: undefined }]) {
    assert.throws(() => verify(cluster, proof, mistake as unknown as Expected), TypeError);
  }
});

test("envelopes are those of package state/signed", async () => {
  const envelopes: Record<"deployment" | "nonce" | "payload" | "envelope", string>[] = JSON.parse(
    readFileSync(envelopesFile, "utf8"),
  );
  const signer = keySigner(new Uint8Array(32).fill(7));
  for (const v of envelopes) {
    const got = await signOperation(signer, v.deployment, BigInt(v.nonce), Buffer.from(v.payload, "base64"));
    assert.equal(Buffer.from(got).toString("base64"), v.envelope);
  }
  await assert.rejects(signOperation(signer, "a b", 1n, ""), TypeError);
  await assert.rejects(signOperation(signer, "shop\n", 1n, ""), TypeError);
  await assert.rejects(signOperation(signer, "shop", -1n, ""), RangeError);
  await assert.rejects(signOperation(signer, "shop", 1n << 64n, ""), RangeError);
});

test("a string that the parser would misread is refused", () => {
  const genesis = vectors.clusters.find((v) => v.id && !v.genesis.includes("initial_data"))?.genesis;
  const id = (data: string) => readCluster(`initial_data = ${data}\n${genesis}`).id;

  assert.throws(() => id('"""a\\\n""""'), VerificationError);
  assert.equal(id('"""a\\\n\\""""'), id("'a\"'"));
  assert.equal(id('"""a\\\\\n""""'), id('"a\\\\\\n\\""'));
});
