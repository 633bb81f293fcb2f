// ABCI's socket protocol. Each message is a protobuf after its length as a varint. A replica opens four connections,
// and each gets its responses in the order of its requests.
import { createServer } from "node:net";
import { Request, Response } from "cosmjs-types/tendermint/abci/types";

/**
 * @import { DeepPartial } from "cosmjs-types/helpers"
 * @typedef {keyof Request & keyof Response} Method
 * @typedef {{ [M in Method]?: (request: NonNullable<Request[M]>) => DeepPartial<Response[M]> }} Application
 */

// serve answers requests on a port of 127.0.0.1. app has a function for each kind of request, such as checkTx, which
// returns the fields of the response.
/** @param {Application} app @param {number} port */
export function serve(app, port) {
  // Responses are sent as soon as they exist, so Flush only needs its own response.
  /** @type {Application} */
  const methods = { echo: ({ message }) => ({ message }), flush: () => ({}), ...app };
  const server = createServer({ noDelay: true }, (socket) => {
    /** @type {Buffer} */
    let buffer = Buffer.alloc(0);
    socket.on("error", (err) => console.error(err.message));
    socket.on("data", (/** @type {Buffer} */ chunk) => {
      buffer = Buffer.concat([buffer, chunk]);
      socket.cork();
      for (let frame; (frame = cut(buffer)); buffer = frame.rest) {
        const response = Response.encode(Response.fromPartial(answer(methods, frame.message))).finish();
        socket.write(Buffer.concat([varint(response.length), response]));
      }
      socket.uncork();
    });
  });
  server.listen(port, "127.0.0.1", () => console.log(`listening on tcp://127.0.0.1:${port}`));
}

// answer turns a failure into an exception, which stops the replica.
/** @param {Application} methods @param {Uint8Array} message @returns {DeepPartial<Response>} */
function answer(methods, message) {
  try {
    const [name, request] = Object.entries(Request.decode(message)).find(([, value]) => value) ?? [];
    const method = methods[/** @type {Method} */ (name)];
    if (!name || !method) {
      throw new Error(`the application does not implement ${name ?? "this request"}`);
    }
    return { [name]: method(request) };
  } catch (err) {
    return { exception: { error: String(err) } };
  }
}

// cut splits the first message off a buffer. It returns undefined if that message is not complete yet.
/** @param {Buffer} buffer */
function cut(buffer) {
  const start = buffer.findIndex((byte) => byte < 128) + 1;
  const end = start + buffer.subarray(0, start).reduceRight((length, byte) => length * 128 + (byte & 127), 0);
  if (start > 0 && end <= buffer.length) {
    return { message: buffer.subarray(start, end), rest: buffer.subarray(end) };
  }
}

/** @param {number} n */
function varint(n) {
  const bytes = [];
  for (; n >= 128; n >>>= 7) {
    bytes.push((n & 127) | 128);
  }
  return Buffer.from([...bytes, n]);
}
