import { bytesToNumberBE, numberToBytesBE } from "@noble/curves/utils.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";
import { check, type Rule } from "./rules.js";

/**
 * A Uint8Array that fetch and WebCrypto accept. Unlike Uint8Array<ArrayBuffer>, it can also be assigned a plain
 * Uint8Array, which programs do. Compilers before TypeScript 5.7 have only the plain type, and choose that.
 */
// biome-ignore lint/suspicious/noExplicitAny: no other type is assignable in both directions.
export type Bytes = Uint8Array extends ReturnType<typeof Uint8Array.of> ? Uint8Array : Uint8Array<any>;

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Decodes UTF-8, with U+FFFD in place of invalid bytes. */
export function toText(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

export const magic = utf8ToBytes("twothirds");

const domains = { checkpoint: 9, result: 25, request: 66, members: 67, genesis: 69, initialData: 76, attestation: 77 };

export function domain(name: keyof typeof domains): Uint8Array {
  return Uint8Array.of(...magic, 1, domains[name]);
}

export function u64(n: bigint | number): Uint8Array {
  return numberToBytesBE(n, 8);
}

export function fromBase64(text: string): Uint8Array {
  // Uint8Array.from would first build an array of all characters, which takes many times the memory.
  const binary = atob(text);
  return new Uint8Array(binary.length).map((_, i) => binary.charCodeAt(i));
}

/** Reads fields without copying them. Reading beyond the end violates the given rule. */
export class Reader {
  #rest: Uint8Array;
  readonly #rule: Rule;

  constructor(bytes: Uint8Array, rule: Rule) {
    this.#rest = bytes;
    this.#rule = rule;
  }

  get done(): boolean {
    return this.#rest.length === 0;
  }

  bytes(n: number): Uint8Array {
    check(n <= this.#rest.length, this.#rule);
    const field = this.#rest.subarray(0, n);
    this.#rest = this.#rest.subarray(n);
    return field;
  }

  u8(): number {
    return Number(bytesToNumberBE(this.bytes(1)));
  }

  u32(): number {
    return Number(bytesToNumberBE(this.bytes(4)));
  }

  u64(): bigint {
    return bytesToNumberBE(this.bytes(8));
  }

  sized(): Uint8Array {
    return this.bytes(this.u32());
  }

  /** Reads a count of at most max, and that many elements. */
  counted<T>(max: number, read: (r: Reader) => T): T[] {
    const length = this.u32();
    check(length <= max, this.#rule);
    return Array.from({ length }, () => read(this));
  }

  /** Reads elements up to the end. */
  remaining<T>(read: (r: Reader) => T): T[] {
    const list: T[] = [];
    while (!this.done) list.push(read(this));
    return list;
  }
}
