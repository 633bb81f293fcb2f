// A client that commits a transaction and reads it back. A replica refuses a transaction that it has recently committed.
//
//   node client.js http://127.0.0.1:26657 city=london
import { connectComet } from "@cosmjs/tendermint-rpc";

const [url = "http://127.0.0.1:26657", tx = `time=${Date.now()}`] = process.argv.slice(2);
const text = (bytes) => Buffer.from(bytes).toString();
const client = await connectComet(url);

const { nodeInfo } = await client.status();
console.log(`chain ${nodeInfo.network}`);

const { checkTx, txResult, hash, height } = await client.broadcastTxCommit({ tx: Buffer.from(tx) });
if (checkTx.code !== 0 || txResult.code !== 0) {
  console.error(`refused: ${checkTx.log || txResult.log}`);
  process.exit(1);
}
console.log(`committed at height ${height}`);

const { key, value } = await client.abciQuery({ path: "/store", data: Buffer.from(tx.split("=")[0]) });
console.log(`query: ${text(key)} is ${text(value)}`);

const found = await client.tx({ hash });
console.log(`tx: ${text(found.tx)} has code ${found.result.code}`);

const { block } = await client.block(height);
console.log(`block: ${block.txs.map(text).join(", ")}`);
client.disconnect();
