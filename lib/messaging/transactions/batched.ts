import { TX_BATCH } from "./protocol/mod.ts";

/** Answers many questions with one query, which always starts after they were asked. */
export function batched(
  query: (ids: string[]) => Promise<string[]>,
): (id: string) => Promise<boolean> {
  let previous: Promise<unknown> = Promise.resolve();
  let next: { ids: string[]; found: Promise<Set<string>> } | undefined;
  return async (id) => {
    if (next === undefined || next.ids.length >= TX_BATCH) {
      const ids: string[] = [];
      const found = previous.then(async () => {
        if (next?.ids === ids) next = undefined;
        return new Set(await query(ids));
      });
      next = { ids, found };
      previous = found.catch(() => {});
    }
    next.ids.push(id);
    return (await next.found).has(id);
  };
}
