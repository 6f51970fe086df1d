/** Delivers an alert over HTTP, and decides from the response whether it was accepted. */
import { Buffer } from "node:buffer";
import { type Clock, type Millis, VERSION } from "../../../base/core/mod.ts";
import type { Message } from "../ledger/mod.ts";
import { type Channel, credentialsOf } from "./channel.ts";
import { DeliveryError } from "./delivery_error.ts";
import { requestOf } from "./formats.ts";
import { ANSWER_BYTES, ANSWER_MS } from "./limits.ts";
import { deliveryCaveat } from "./receivers.ts";

/** What is known about a message that a channel has accepted. */
export interface Receipt {
  /** A warning for the operator, if there is reason to think that nobody will see the message. */
  readonly caveat?: string | undefined;
}

/** The failures that Healthchecks, Teams connectors, DingTalk and WeCom report with a 2xx. */
const FAILED_ANSWERS: readonly { pattern: RegExp; meaning: string }[] = [
  { pattern: /^OK \(not found\)/, meaning: "it has no such check" },
  { pattern: /^OK \(rate limited\)/, meaning: "it ignored the request, as there were too many" },
  {
    pattern: /Microsoft Teams endpoint returned HTTP error/,
    meaning: "Teams did not take the message",
  },
  { pattern: /^\{\s*"errcode"\s*:\s*-?[1-9]/, meaning: "its reply reports a failure" },
];
/** Matches `"ok": false`. From a chat service that is a failure; from other URLs, a warning. */
const NEGATIVE_ANSWER = /^\{[^{]*"(?:ok|success)"\s*:\s*false/;
/** Matches HTML. It suggests a wrong URL, but only warns, since some webhooks reply with a page. */
const WEB_PAGE = /^<(?:!doctype html|html)/i;

const STATUS_MEANINGS: Readonly<Record<number, string>> = {
  400: "it expects another format; see --kind",
  401: "the credentials are missing or wrong",
  403: "the credentials are wrong, or may not post there",
  404: "the URL is wrong, or the webhook was deleted",
  405: "the URL is probably a page, and not a webhook",
  410: "the channel was archived or deleted",
  429: "too many requests",
};

/** Sends a message in the channel's format. A redirect is a failure: it could lead anywhere. */
export async function sendRequest(
  clock: Clock,
  channel: Channel,
  message: Message,
  signal: AbortSignal,
): Promise<Receipt> {
  const { url, body } = requestOf(channel, message);
  const agent = channel.kind === "discord"
    ? `DiscordBot (muster, ${VERSION})`
    : `muster/${VERSION}`;
  const headers = new Headers({ "user-agent": agent });
  if (body) headers.set("content-type", "application/json");
  const credentials = credentialsOf(url);
  if (credentials) {
    const pair = Buffer.from(`${credentials.user}:${credentials.pass}`);
    headers.set("authorization", `Basic ${pair.toString("base64")}`);
    url.username = url.password = "";
  }
  using client = Deno.createHttpClient({ caCerts: channel.ca ? [channel.ca] : [] });
  const response = await fetch(url, {
    method: body ? "POST" : "GET",
    headers,
    body: body ? JSON.stringify(body) : null,
    redirect: "manual",
    // The web console's type check reaches this file with the browser's types, whose `fetch` has no
    // `client` option. A spread avoids the excess property error.
    ...{ client },
    signal,
  });
  const { status } = response;
  if (response.ok) return receiptOf(channel, status, await readAnswer(clock, response));
  await response.body?.cancel();
  const meaning = meaningOf(status, channel);
  throw new DeliveryError(`it answered ${status}${meaning ? ` (${meaning})` : ""}`, {
    retryAfterMs: parseRetryAfter(response.headers.get("retry-after") ?? "0", clock.wallTime()),
    isRejected: [400, 413, 422].includes(status),
  });
}

function meaningOf(status: number, { kind }: Channel): string | undefined {
  if (status < 400) return "redirects are not followed";
  if (status === 400 && kind === "telegram") {
    return "check chat_id, and that the bot is in that chat";
  }
  if (status === 400 && kind !== "webhook") return "the URL is wrong, or is of another --kind";
  return STATUS_MEANINGS[status];
}

/** Reads the start of a response body. After a timeout or an error, it returns what has arrived. */
async function readAnswer(clock: Clock, { body }: Response): Promise<string> {
  if (body === null) return "";
  const reader = body.getReader();
  const cancel = () => reader.cancel().catch(() => {});
  const timer = clock.setTimer(ANSWER_MS, cancel);
  let bytes = Buffer.alloc(0);
  while (bytes.length < ANSWER_BYTES) {
    const chunk = await reader.read().then(({ value }) => value, () => undefined);
    if (chunk === undefined) break;
    bytes = Buffer.concat([bytes, chunk]);
  }
  timer.cancel();
  await cancel();
  return bytes.toString("utf8", 0, ANSWER_BYTES).trim();
}

/** Interprets the body of a 2xx response, and throws if it reports a failure. */
function receiptOf({ kind, url }: Channel, status: number, answer: string): Receipt {
  const failure = FAILED_ANSWERS.find(({ pattern }) => pattern.test(answer));
  if (failure) throw new DeliveryError(`it answered ${status}, but ${failure.meaning}`);
  if (NEGATIVE_ANSWER.test(answer)) {
    if (kind === "webhook" || kind === "heartbeat") {
      return { caveat: "The reply reports a failure" };
    }
    throw new DeliveryError(`it answered ${status}, but its reply reports a failure`);
  }
  if (WEB_PAGE.test(answer)) return { caveat: "The URL answered with a web page" };
  return { caveat: deliveryCaveat(kind, new URL(url)) };
}

/** Converts a `Retry-After` header, which holds seconds or a date, to a delay. */
function parseRetryAfter(header: string, now: number): Millis {
  const pauseMs = /^[\d.]+$/.test(header) ? Number(header) * 1_000 : Date.parse(header) - now;
  return Math.max(0, pauseMs || 0);
}
