import { GatewayError } from "twothirds-verifier";

/** Returns an element that index.html has. */
export function find<E extends HTMLElement>(selector: string, parent: ParentNode = document): E {
  const element = parent.querySelector<E>(selector);
  if (!element) throw new Error(`the page has no element ${selector}`);
  return element;
}

/** Returns a copy of a template's list item. */
export function newRow(template: string): HTMLElement {
  return document.importNode(find("li", find<HTMLTemplateElement>(template).content), true);
}

/** Shows a string as text, never as HTML. It leaves an equal text alone, which a screen reader would read again. */
export function show(selector: string, text: string, parent: ParentNode = document): void {
  const element = find(selector, parent);
  if (element.textContent !== text) element.textContent = text;
}

/** Handles a form, and clears it so that a double click cannot submit it twice. */
export function onSubmit(form: HTMLFormElement, handle: () => void): void {
  form.oninput = (event) => limitBytes(event.target as HTMLInputElement);
  form.onsubmit = (event) => {
    event.preventDefault();
    handle();
    form.reset();
  };
}

/** The rules count bytes of UTF-8, whereas a browser applies maxlength to characters. */
function limitBytes(input: HTMLInputElement): void {
  const { length } = new TextEncoder().encode(input.value);
  const fits = input.maxLength < 0 || length <= input.maxLength;
  input.setCustomValidity(fits ? "" : `Shorten this text: it takes ${length} bytes, and ${input.maxLength} fit.`);
}

/**
 * Starts a stream whenever the tab becomes visible, and aborts it when the tab is hidden. Without HTTP/2, all tabs share
 * six connections to a gateway, so the streams of six tabs would leave none for a bid.
 */
export async function whileVisible(follow: (signal: AbortSignal) => Promise<void>): Promise<never> {
  for (;;) {
    const stop = new AbortController();
    const changed = new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
    const stopped = changed.then(() => stop.abort());
    try {
      if (!document.hidden) await follow(stop.signal);
    } catch (error) {
      if (!stop.signal.aborted) throw error;
    }
    await stopped;
  }
}

/** Describes an error. A read's permanent error is proved. A gateway's words are not, so they go only to the console. */
export function messageOf(error: unknown): string {
  if (error instanceof GatewayError && error.permanent) return error.refusal ?? `the cluster reports ${error.problem}`;
  if (error instanceof GatewayError || (error instanceof Error && error.cause instanceof GatewayError)) {
    console.warn(error.message);
    return "no gateway has supplied a proved answer";
  }
  return error instanceof Error ? error.message : String(error);
}
