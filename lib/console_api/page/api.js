// Requests to the node. URLs are relative, so that a proxy can serve the console under any path.
import { useEffect, useState } from "./libraries.js";
import { store } from "./store.js";

/** Milliseconds between reloads of a view's data. */
const POLL_MS = 2_000;

/** Where the token is stored. One origin may proxy several clusters, each under its own path. */
export const TOKEN_KEY = `token ${location.pathname}`;

/** Whether `muster console` serves this page, and not a node. */
export const IS_LOCAL = globalThis.document?.documentElement.dataset["signIn"] === "link";

/** All tabs share the credential of `muster console`, which is void once the command ends. */
export const tokens = IS_LOCAL ? localStorage : sessionStorage;

const NO_ANSWER = IS_LOCAL
  ? "muster console has ended, or reaches no member"
  : "The node does not answer";

/** An error from the node. Its code is empty if the node did not answer. */
export class ApiError extends Error {
  /** @param {{ code?: string, message?: string }} error */
  constructor({ code = "", message = NO_ANSWER } = {}, status = 0) {
    super(message);
    this.code = code;
    this.status = status;
  }

  /** @param {unknown} thrown */
  static from(thrown) {
    return thrown instanceof ApiError ? thrown : new ApiError();
  }
}

/**
 * A template tag that percent-encodes its values.
 *
 * @param {TemplateStringsArray} parts
 * @param {(string | number)[]} values
 */
export function url(parts, ...values) {
  return String.raw(parts, ...values.map((value) => encodeURIComponent(`${value}`.toWellFormed())));
}

/**
 * @param {string} path
 * @param {RequestInit} [options]
 * @throws {ApiError} unless the status is 2xx.
 */
export async function request(path, options = {}, token = tokens.getItem(TOKEN_KEY)) {
  const headers = new Headers(options.headers);
  headers.set("Content-Type", "application/json");
  if (token) headers.set("Authorization", `Bearer ${token}`);
  const response = await fetch(`api/v1/${path}`, { ...options, headers });
  if (response.ok) return response;
  throw new ApiError(await response.json().catch(() => null) ?? {}, response.status);
}

/**
 * @param {string} path
 * @param {object} [body]
 */
export async function post(path, body = {}) {
  return await (await request(path, { method: "POST", body: JSON.stringify(body) })).json();
}

/**
 * Yields server-sent events in batches. EventSource is no option: it cannot send a token.
 *
 * @param {Response} response
 */
export async function* eventsOf({ body }) {
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let read = await reader?.read(); read && !read.done; read = await reader?.read()) {
    const records = (rest + read.value).split("\n\n");
    rest = records.pop() ?? "";
    yield records.map(parseEvent);
  }
}

/** @typedef {ReturnType<typeof parseEvent>} ServerEvent */

/** @param {string} record */
function parseEvent(record) {
  // A regular expression would also end a line at U+2028, which JSON does not escape.
  const field = (/** @type {string} */ name) =>
    record.split("\n").find((line) => line.startsWith(`${name}: `))?.slice(name.length + 2);
  return { id: field("id"), type: field("event"), data: JSON.parse(field("data") ?? "{}") };
}

/**
 * @template T
 * @typedef {{ data?: T, error?: ApiError }} Query
 */

/**
 * @template T
 * @typedef {object} Pace
 * @property {(data: T) => number} pauseMs The least time until the next reload.
 * @property {string} version When it changes, the document is reloaded at once.
 */

/**
 * Loads a document, and keeps it fresh while the tab is visible.
 *
 * @template T
 * @param {string | false} path `false` loads nothing.
 * @param {object} [message] Makes the request a POST with this body.
 * @param {string} [paged] The field of the reply that is read in pages, with `after` and `next`.
 * @param {Pace<T>} [pace] For a document that is costly to load.
 * @returns {Query<T>}
 */
export function useQuery(path, message, paged, pace) {
  const body = JSON.stringify(message);
  const key = `${path} ${body}`;
  const [state, setState] = useState(/** @type {Query<T> & { key?: string }} */ ({}));
  useEffect(() => {
    if (path === false || document.hidden) return undefined;
    const stop = new AbortController();
    const { signal } = stop;
    /** @param {string} [after] */
    const read = async (after) => {
      const post = message && { method: "POST", body: JSON.stringify({ ...message, after }) };
      return await (await request(path, { signal, ...post })).json();
    };
    const load = async () => {
      let pauseMs = POLL_MS;
      try {
        let data = await read(paged && "");
        while (paged && data.next !== undefined) {
          const page = await read(data.next);
          data = { ...page, [paged]: [...data[paged], ...page[paged]] };
        }
        setState({ key, data });
        pauseMs = Math.max(POLL_MS, pace?.pauseMs(data) ?? 0);
      } catch (thrown) {
        if (signal.aborted) return;
        const error = ApiError.from(thrown);
        const isGone = error.status === 403 || error.status === 404;
        setState((old) => ({ ...old.key === key && !isGone && old, key, error }));
      }
      setTimeout(load, pauseMs);
    };
    void load();
    return () => stop.abort();
  }, [key, pace?.version, store.changes, document.hidden]);
  return state.key === key ? state : {};
}
