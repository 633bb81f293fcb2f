import { parse } from "smol-toml";

/** Checks the type of a TOML value, and converts it. An omitted value is zero, false or empty. */
type Decoder<T> = (value: unknown, path: string) => T;

export function parseToml<T>(text: string, decode: Decoder<T>): T {
  if (typeof text !== "string") throw new Error("pass the text of the file as a string");
  // The parser would drop a quote there, and so compute another cluster id than the replicas.
  if (/(?<!\\)(\\\\)*\\[ \t\r]*\n\s*""""/.test(text))
    throw new Error('a line that ends in a backslash is followed by four quotes; write the first of them as \\"');
  // A string of several lines must not depend on the line endings of the file.
  return decode(parse(text.replace(/^\uFEFF/, "").replaceAll("\r\n", "\n"), { integersAsBigInt: true }), "");
}

export const string: Decoder<string> = (value = "", path) => {
  if (typeof value !== "string") throw new Error(`${path} must be a string`);
  return value;
};

export const boolean: Decoder<boolean> = (value = false, path) => {
  if (typeof value !== "boolean") throw new Error(`${path} must be true or false`);
  return value;
};

export const integer: Decoder<bigint> = (value = 0n, path) => {
  if (typeof value !== "bigint" || value < 0n || value >= 2n ** 63n) {
    throw new Error(`${path} must be an integer from 0 to 2^63 - 1`);
  }
  return value;
};

export function array<T>(element: Decoder<T>): Decoder<T[]> {
  return (value = [], path) => {
    if (!Array.isArray(value)) throw new Error(`${path} must be an array`);
    return value.map((v, i) => element(v, `${path}[${i}]`));
  };
}

export function table<T>(fields: { [K in keyof T]: Decoder<T[K]> }): Decoder<T> {
  return (value, path) => {
    if (typeof value !== "object" || value === null) throw new Error(`${path} must be a table`);
    const prefix = path && `${path}.`;
    const given = new Map(Object.entries(value));
    for (const key of given.keys()) {
      if (!Object.hasOwn(fields, key))
        throw new Error(`${prefix}${key} is unknown; correct it or use a newer verifier`);
    }
    const decoded = {} as T;
    for (const key in fields) decoded[key] = fields[key](given.get(key), prefix + key);
    return decoded;
  };
}
