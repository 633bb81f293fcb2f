// Sends a stream of payments to a new account, and checks its balance, its history and what the chain mints meanwhile.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { coins, DirectSecp256k1Wallet } from "@cosmjs/proto-signing";
import {
  assertIsDeliverTxSuccess,
  type MsgSendEncodeObject,
  QueryClient,
  SigningStargateClient,
  setupBankExtension,
} from "@cosmjs/stargate";
import { connectComet } from "@cosmjs/tendermint-rpc";
import { TxRaw } from "cosmjs-types/cosmos/tx/v1beta1/tx";

const payments = 60; // A search returns 30 on a page.
const inflation = 0.13; // This is the SDK's initial rate.
const secondsPerYear = 365 * 24 * 60 * 60;

const [url, hexKey] = process.argv.slice(2);
assert(url && hexKey, "usage: node payments.js URL PRIVATE_KEY_IN_HEX");
const payer = await account(Buffer.from(hexKey, "hex"));
const payee = await account(randomBytes(32));
const client = await SigningStargateClient.connectWithSigner(url, payer.wallet);
const { bank } = QueryClient.withExtensions(await connectComet(url), setupBankExtension);

async function account(key: Uint8Array): Promise<{ wallet: DirectSecp256k1Wallet; address: string }> {
  const wallet = await DirectSecp256k1Wallet.fromKey(key, "wasm");
  const [first] = await wallet.getAccounts();
  assert(first);
  return { wallet, address: first.address };
}

async function supply(): Promise<number> {
  const coin = await bank.supplyOf("stake");
  return Number(coin.amount);
}

/** Signs the payments, with consecutive sequence numbers. */
async function sign(): Promise<Uint8Array[]> {
  const message: MsgSendEncodeObject = {
    typeUrl: "/cosmos.bank.v1beta1.MsgSend",
    value: { fromAddress: payer.address, toAddress: payee.address, amount: coins(1, "stake") },
  };
  const signer = { ...(await client.getSequence(payer.address)), chainId: await client.getChainId() };
  const txs: Uint8Array[] = [];
  while (txs.length < payments) {
    const tx = await client.sign(payer.address, [message], { amount: [], gas: "200000" }, "", signer);
    txs.push(TxRaw.encode(tx).finish());
    signer.sequence++;
  }
  return txs;
}

/** Sends the transactions, waits until the last has succeeded, and returns their hashes. */
async function send(txs: Uint8Array[]): Promise<string[]> {
  const hashes: string[] = [];
  for (const tx of txs.slice(0, -1)) {
    hashes.push(await client.broadcastTxSync(tx));
    await sleep(100); // A burst would fit into a few heights, even on a chain that is not paced.
  }
  const last = txs.at(-1);
  assert(last);
  const result = await client.broadcastTx(last, 60_000, 200);
  assertIsDeliverTxSuccess(result);
  return [...hashes, result.transactionHash];
}

const txs = await sign();
const began = performance.now();
const before = await supply();
const hashes = await send(txs);
const minted = (await supply()) - before;
const seconds = (performance.now() - began) / 1000;

// A slow machine only mints less. The three extra seconds cover heights that were in flight at the first reading.
const perSecond = (before * inflation) / secondsPerYear;
console.log(
  `${payments} payments took ${seconds.toFixed(1)} s, and the chain minted for ${Math.round(minted / perSecond)} s`,
);
assert(minted > 0, "the chain mints nothing");
assert(minted <= perSecond * (seconds + 3), "load has raised the inflation");

const balance = await client.getBalance(payee.address, "stake");
assert.equal(Number(balance.amount), payments);

const history = await client.searchTx([{ key: "transfer.recipient", value: payee.address }]);
const found = history.map((tx) => tx.hash);
assert.deepEqual(found, hashes);
