import { ClusterError } from "../errors.ts";
import { FRAME_BYTES } from "../limits.ts";
import { utf8Bytes } from "../text/text.ts";

/** Bytes of the items in a page, unless the first alone is larger. */
const PAGE_BYTES = FRAME_BYTES / 2;

/** A reply with its items in `Field`. `next` is the `after` of the following page, if any. */
export type Listing<Field extends string, Item> = Record<Field, Item[]> & { next?: string };

/** The first of the items that fit a page. */
export function fitPage<Item>(items: readonly Item[]): Item[] {
  let bytes = 0;
  const end = items.findIndex((item) => (bytes += utf8Bytes(JSON.stringify(item))) > PAGE_BYTES);
  return items.slice(0, end < 0 ? Infinity : Math.max(1, end));
}

/**
 * Answers a request for a listing that may exceed a frame. With a string `after`, that is a page of
 * the items whose names follow it. Without, it is all of them.
 */
export function listing<Field extends string, Item>(
  field: Field,
  items: Item[],
  nameOf: (item: Item) => string,
  after: unknown,
): Listing<Field, Item> {
  if (typeof after !== "string") return { [field]: items } as Listing<Field, Item>;
  const rest = items.filter((item) => nameOf(item) > after)
    .sort((a, b) => nameOf(a) < nameOf(b) ? -1 : 1);
  const page = fitPage(rest);
  const more = page.length < rest.length && { next: nameOf(page.at(-1) as Item) };
  return { [field]: page, ...more } as Listing<Field, Item>;
}

/** Reads a whole listing: at once, or if that is too large, in pages. */
export async function readListing<Reply>(
  field: string,
  ask: (page: { after?: string }) => Promise<Reply>,
): Promise<Reply> {
  try {
    return await ask({});
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code !== "TOO_LARGE") throw error;
  }
  const items: unknown[] = [];
  for (let after = "";;) {
    const { next, ...reply } = await ask({ after }) as Record<string, unknown>;
    items.push(...reply[field] as unknown[]);
    if (typeof next !== "string") return { ...reply, [field]: items } as Reply;
    after = next;
  }
}
