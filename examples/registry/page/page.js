// Events and receipts may contain anything, so they reach the page only through textContent.

import { follow } from "./follow.js";
import { readCluster, verify } from "./twothirds-verifier.js";

const rowsMax = 100;

/**
 * @template {HTMLElement} T
 * @param {string} id
 * @param {new () => T} type
 */
function element(id, type) {
  const found = document.getElementById(id);
  if (found instanceof type) return found;
  throw new Error(`the page has no ${type.name} with the id ${id}`);
}

/**
 * @param {"status" | "verdict"} id
 * @param {"good" | "bad" | ""} style
 * @param {string} text
 */
function show(id, style, text) {
  const target = element(id, HTMLElement);
  target.className = style;
  target.textContent = text;
}

/** @param {unknown} error */
function reason(error) {
  return error instanceof Error ? error.message : String(error);
}

/**
 * Fetches from the gateway, and throws the detail of a problem.
 * @param {string} url
 * @param {RequestInit} [options]
 */
async function request(url, options) {
  const response = await fetch(url, options);
  if (!response.ok) throw new Error((await response.json()).detail);
  return response;
}

/** Each event is either a registration or a transfer, so the totals add up to the last event's number. */
async function lastEvent() {
  /** @type {{text: string}} */
  const totals = await (await request("/v1/queries", { method: "POST", body: "totals" })).json();
  return totals.text.split(",").reduce((sum, total) => sum + Number.parseInt(total, 10), 0);
}

/** @param {MessageEvent<string>} message */
function addEvent(message) {
  /** @type {{text: string} | {base64: string}} */
  const event = JSON.parse(message.data);
  const table = element("events", HTMLTableSectionElement);
  const row = table.insertRow(0);
  row.insertCell().textContent = message.lastEventId.replace(/^.*:/, "");
  row.insertCell().textContent = "text" in event ? event.text : `base64: ${event.base64}`;
  table.rows[rowsMax]?.remove();
}

async function followEvents() {
  const after = Math.max(0, (await lastEvent()) - rowsMax);
  await follow("/v1/events", String(after), addEvent, (outage) => {
    if (outage) show("status", "bad", `Not live: ${outage}. Reconnecting…`);
    else show("status", "good", "Live");
  });
}

/** @param {import("./twothirds-verifier.js").Proof} proof */
function showProof(proof) {
  const decoder = new TextDecoder();
  const result = decoder.decode(proof.result);
  // A declined operation has a valid proof too.
  if (!result.startsWith("+")) {
    show("verdict", "bad", `Declined: this receipt proves that the operation failed, because ${result.slice(1)}.`);
    return;
  }
  const [asset, revision, owner] = decoder.decode(proof.operation).split(" ");
  const deed = `Asset: ${asset}\nRevision: ${revision}\nOwner: ${owner}`;
  show("verdict", "good", `Verified: event ${result.slice(1)}, in block ${proof.block}.\n${deed}`);
}

async function acceptReceipts() {
  const cluster = readCluster(await (await request("genesis.toml", { cache: "no-cache" })).text());
  element("cluster", HTMLElement).textContent = cluster.id;
  const receipt = element("receipt", HTMLTextAreaElement);
  receipt.oninput = () => show("verdict", "", "");
  const button = element("verify", HTMLButtonElement);
  button.disabled = false;
  button.onclick = () => {
    try {
      showProof(verify(cluster, receipt.value.trim()));
    } catch (error) {
      show("verdict", "bad", `Invalid: ${reason(error)}`);
    }
  };
}

followEvents().catch((error) => show("status", "bad", `Not live: ${reason(error)}. Reload the page.`));
acceptReceipts().catch((error) => show("verdict", "bad", `Cannot load genesis.toml: ${reason(error)}`));
