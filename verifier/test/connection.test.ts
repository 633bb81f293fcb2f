import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { EventEmitter, once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer as createProxy } from "node:http";
import { createSecureServer } from "node:http2";
import { type AddressInfo, createConnection, createServer, type Server, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { setImmediate as idle } from "node:timers/promises";
import { setDefaultCACertificates } from "node:tls";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { Client } from "../src/index.js";
import { connect, problem } from "./mock.js";

const pemFile = fileURLToPath(new URL("../../test/testdata/loopback.pem", import.meta.url));
const pem = readFileSync(pemFile, "utf8");
setDefaultCACertificates([pem]);

async function listen(t: TestContext, server: Server): Promise<number> {
  const sockets: Socket[] = [];
  server.on("connection", (socket) => sockets.push(socket));
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

/**
 * A gateway with TLS that prefers HTTP/2, behind a router. It answers queries with their version of HTTP. It emits "held"
 * for the query "hold".
 */
class Path extends EventEmitter {
  url = "";
  connections = 0;
  /** The connections up to this number are silent. */
  forgotten = 0;

  async open(t: TestContext): Promise<this> {
    const gateway = createSecureServer({ key: pem, cert: pem, allowHTTP1: true }, async (request, response) => {
      const body = await text(request);
      if (body.includes(" hold ")) await new Promise((release) => this.emit("held", release));
      if (request.method === "GET") {
        const cluster = "ab".repeat(32);
        const after = request.url.endsWith("oldest") ? 0 : 1;
        response.write(`id: ${cluster}:${after}\n\nid: ${cluster}:${after + 1}\ndata: {"text":"${after + 1}"}\n\n`);
      } else if (body.startsWith("twothirds-query-1?")) {
        response.writeHead(422).end(JSON.stringify(problem(422, "query-failed")));
      } else {
        response.end(JSON.stringify({ text: request.url.includes("operations") ? "+done" : request.httpVersion }));
      }
    });
    const port = await listen(t, gateway);
    const router = createServer((near) => this.#route(near, createConnection(port, "127.0.0.1")));
    this.url = `https://127.0.0.1:${await listen(t, router)}`;
    return this;
  }

  #route(near: Socket, far: Socket): void {
    const number = ++this.connections;
    near.on("data", (bytes) => number > this.forgotten && far.write(bytes));
    far.on("data", (bytes) => number > this.forgotten && near.write(bytes));
    near.on("close", () => far.destroy());
    near.on("error", () => {});
    far.on("error", () => {});
  }
}

const timeout = 3_600_000;

/** Returns a function that lets the client's latest wait for a gateway run out. */
function watchTimers(t: TestContext): () => void {
  const timers = t.mock.method(globalThis, "setTimeout").mock;
  return () => {
    const waits = timers.calls.filter((call) => call.arguments[1] === timeout / 2);
    waits.at(-1)?.arguments[0]();
  };
}

const calls: Record<string, (client: Client) => Promise<unknown>> = {
  query: (client) => client.query("a"),
  operation: async (client) => assert.equal((await client.submit("a")).status, "succeeded"),
};

for (const [name, call] of Object.entries(calls)) {
  test(`the retry of a lost ${name} takes a new connection`, { timeout: 60_000 }, async (t) => {
    const expire = watchTimers(t);
    const path = await new Path().open(t);
    const client = connect([path.url], { timeout });
    await call(client);
    await idle();
    path.forgotten = path.connections;
    const attempts = t.mock.method(globalThis, "fetch").mock;
    const sent = new Promise((resolve) => {
      subscribe("undici:request:bodySent", resolve);
      t.after(() => unsubscribe("undici:request:bodySent", resolve));
    });

    const answer = call(client);
    await sent;
    await idle();
    expire();
    await answer;

    assert.equal(attempts.callCount(), 2);
    assert.equal(path.connections, 2);
  });
}

test("calls share one connection, except for two minutes after an abort", { timeout: 60_000 }, async (t) => {
  const path = await new Path().open(t);
  const client = connect([path.url], { timeout });
  await client.query("version");
  await idle();
  const versions = await Promise.all(Array.from({ length: 20 }, () => client.query("version")));
  assert.deepEqual(new Set(versions), new Set([2]));
  assert.equal(path.connections, 1);

  await abandon(client, path);
  assert.equal(await client.query("version"), 1.1);
  assert.equal(await connect([path.url], { timeout }).query("version"), 1.1);

  const later = performance.now() + 120_000;
  t.mock.method(performance, "now", () => later);
  assert.equal(await client.query("version"), 2);
});

test("an answer on the shared connection shows that it is not lost", { timeout: 60_000 }, async (t) => {
  const path = await new Path().open(t);
  const client = connect([path.url], { timeout });
  const slow = client.query("hold");
  const [release] = await once(path, "held");

  await abandon(client, path);
  release();
  await slow;

  assert.equal(await client.query("version"), 2);
});

/** Aborts a query that has reached the gateway. */
async function abandon(client: Client, path: Path): Promise<void> {
  const control = new AbortController();
  path.once("held", () => control.abort());
  await assert.rejects(client.query("hold", { signal: control.signal }));
  await idle();
}

test("a lost stream of events is resumed on a new connection", { timeout: 60_000 }, async (t) => {
  const expire = watchTimers(t);
  const path = await new Path().open(t);
  const attempts = t.mock.method(globalThis, "fetch").mock;
  const events = connect([path.url], { timeout }).events({ after: "oldest" });
  await events.next();
  path.forgotten = path.connections;

  const next = events.next();
  await idle();
  expire();

  assert.equal((await next).value.text, "2");
  assert.equal(attempts.callCount(), 2);
  assert.ok(path.connections > path.forgotten);
  await events.return(undefined);
});

test("a program keeps its proxy, its certificates and its own HTTP/2, and exits", { timeout: 60_000 }, async (t) => {
  const path = await new Path().open(t);
  let tunnels = 0;
  const proxy = createProxy().on("connect", (_, near: Socket) => {
    tunnels++;
    const far = createConnection(Number(new URL(path.url).port), "127.0.0.1");
    near.write("HTTP/1.1 200 OK\r\n\r\n");
    near.on("error", () => {}).pipe(far);
    far.on("error", () => {}).pipe(near);
  });
  const env = {
    HTTPS_PROXY: `http://127.0.0.1:${await listen(t, proxy)}`,
    NODE_USE_ENV_PROXY: "1",
    NODE_EXTRA_CA_CERTS: pemFile,
  };
  const program = `
    import { Client } from "${import.meta.resolve("../src/index.js")}";
    for await (const event of new Client({ gateways: ["${path.url}"], deployment: "test" }).events({ after: "oldest" })) {
      console.log(event.text, await (await fetch("${path.url}", { method: "POST" })).text());
      break;
    }`;

  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], { env });

  assert.equal(stdout, '1 {"text":"2.0"}\n');
  assert.equal(tunnels, path.connections);
});
