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
  form.onsubmit = (event) => {
    event.preventDefault();
    handle();
    form.reset();
  };
}

/** Describes an error. A gateway's words have no proof, so they go only to the console. */
export function messageOf(error: unknown): string {
  if (error instanceof GatewayError || (error instanceof Error && error.cause instanceof GatewayError)) {
    console.warn(error.message);
    return "no gateway has supplied a proved answer";
  }
  return error instanceof Error ? error.message : String(error);
}
