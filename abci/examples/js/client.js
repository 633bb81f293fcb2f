// A client that commits a transaction and reads it back. A replica refuses a transaction that it has recently committed.
//
//   node client.js http://127.0.0.1:26657 city=london
import { BroadcastTxError, StargateClient } from "@cosmjs/stargate";
import { connectComet } from "@cosmjs/tendermint-rpc";

const [url = "http://127.0.0.1:26657", tx = `time=${Date.now()}`] = process.argv.slice(2);
/** @param {Uint8Array} bytes */
const text = (bytes) => Buffer.from(bytes).toString();
const client = await connectComet(url);
const stargate = StargateClient.create(client);
console.log(`chain ${await stargate.getChainId()}`);

// broadcastTx throws if CheckTx refuses the transaction. Otherwise it polls tx_search, here every 200 ms.
const { code, height, transactionHash } = await stargate.broadcastTx(Buffer.from(tx), 60_000, 200).catch((err) => {
  console.error(err instanceof BroadcastTxError ? `refused: ${err.log}` : err);
  process.exit(1);
});
if (code !== 0) {
  console.error(`failed with code ${code}`);
  process.exit(1);
}
console.log(`committed at height ${height}`);

const { key, value } = await client.abciQuery({ path: "/store", data: Buffer.from(tx.replace(/=.*/s, "")) });
console.log(`query: ${text(key)} is ${text(value)}`);

const found = await client.tx({ hash: Buffer.from(transactionHash, "hex") });
console.log(`tx: ${text(found.tx)} has code ${found.result.code}`);

const { block } = await client.block(height);
console.log(`block: ${block.txs.map(text).join(", ")}`);
client.disconnect();
