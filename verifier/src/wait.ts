/** Waits for a promise, but throws the signal's reason as soon as it is aborted. */
export function until<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (!signal) return promise;
  return new Promise((resolve, reject) => {
    const own = AbortSignal.any([signal]); // Node.js warns if many calls listen to one signal.
    const abort = () => reject(signal.reason);
    if (signal.aborted) abort();
    own.addEventListener("abort", abort, { once: true });
    promise.then(resolve, reject).finally(() => own.removeEventListener("abort", abort));
  });
}

/** Waits for a promise, but throws an error after some milliseconds. */
export function within<T>(ms: number, promise: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`no answer within ${ms} ms`)), ms);
    promise.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

/** Waits for some milliseconds, or until the signal is aborted. */
export async function pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const elapsed = new Promise((resolve) => {
    timer = setTimeout(resolve, ms);
  });
  await until(elapsed, signal).catch(() => clearTimeout(timer));
}

export function describe(error: unknown): string {
  try {
    return error instanceof Error ? error.message : String(error);
  } catch {
    return "an error without a text";
  }
}
