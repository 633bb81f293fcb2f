// Each IndexedDB database has one table and stays at version 1, so that a page with an older client can still open it.

/** Runs a transaction, and returns the result of its request once all changes are on the disk. */
export async function transact<T>(
  name: string,
  table: string,
  mode: IDBTransactionMode,
  act: (table: IDBObjectStore) => IDBRequest<T>,
): Promise<T> {
  const database = await open(name, table);
  const committed = new Promise<T>((resolve, reject) => {
    const transaction = database.transaction(table, mode, { durability: "strict" });
    const request = act(transaction.objectStore(table));
    transaction.oncomplete = () => resolve(request.result);
    transaction.onabort = () => reject(transaction.error);
  });
  return committed.finally(() => database.close());
}

function open(name: string, table: string): Promise<IDBDatabase> {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open(name, 1);
    request.onupgradeneeded = () => request.result.createObjectStore(table);
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

/** Asks the browser not to evict the site's data. It does not wait, because the browser may ask its user. */
export function askToPersist(): void {
  globalThis.navigator?.storage?.persist?.().catch(() => {});
}
