/**
 * Follows the gateway's events through outages. The promise is rejected when a problem will not pass by itself.
 * @param {string} url of the route /v1/events
 * @param {string} after a cursor, "oldest" or "now"
 * @param {(message: MessageEvent<string>) => void} onEvent
 * @param {(outage: string) => void} onStatus gets "" when a stream opens
 * @returns {Promise<never>}
 */
export async function follow(url, after, onEvent, onStatus) {
  for (;;) {
    const source = new EventSource(`${url}?after=${after}`);
    let outage = "the stream has ended";
    source.onopen = () => onStatus("");
    source.onmessage = (message) => {
      after = message.lastEventId;
      onEvent(message);
    };
    source.addEventListener("start", (message) => {
      after = message.lastEventId;
    });
    source.addEventListener("problem", (message) => {
      outage = JSON.parse(message.data).detail;
    });
    await new Promise((resolve) => source.addEventListener("error", resolve));
    const refused = source.readyState === EventSource.CLOSED;
    source.close();
    onStatus(outage);
    if (refused) {
      // An EventSource hides the status, which tells a lost cursor from a proxy without its gateway.
      const response = await fetch(source.url).catch(() => Response.error());
      if ([400, 401, 403, 404, 410, 501].includes(response.status)) {
        const problem = await response.json().catch(() => null);
        if (problem?.type?.startsWith("/problems/")) throw new Error(problem.detail, { cause: problem });
      }
      await response.body?.cancel().catch(() => {});
    }
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
}
