import { Buffer } from "node:buffer";
import { type Clock, type Millis, VERSION } from "../../core/mod.ts";
import type { Message } from "../ledger/mod.ts";
import { type Channel, credentialsOf } from "./channel.ts";
import { DeliveryError } from "./delivery_error.ts";
import { DISCORD_TEXT_BYTES, NTFY_TEXT_BYTES, SLACK_TEXT_BYTES } from "./limits.ts";
import { textOf, titleOf } from "./text.ts";

/** Discord's message flag that turns off link previews. */
const SUPPRESS_EMBEDS = 1 << 2;
const NTFY_PRIORITY = { default: 3, high: 4 };

const STATUS_MEANINGS: Readonly<Record<number, string>> = {
  400: "it expects another format; see --kind",
  401: "the credentials are missing or wrong",
  403: "the credentials are wrong, or may not post there",
  404: "the URL is wrong, or the webhook was deleted",
  410: "the channel was archived or deleted",
  429: "too many requests",
};

/** Sends a message in the channel's format. A redirect is a failure: it could lead anywhere. */
export async function sendRequest(
  clock: Clock,
  channel: Channel,
  message: Message,
  signal: AbortSignal,
): Promise<void> {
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
    // The console checks this file against the browser's types, which lack this option.
    ...{ client },
    signal,
  });
  await response.body?.cancel();
  if (response.ok) return;
  const { status } = response;
  const meaning = status < 400 ? "redirects are not followed" : STATUS_MEANINGS[status];
  throw new DeliveryError(`it answered ${status}${meaning ? ` (${meaning})` : ""}`, {
    retryAfterMs: pauseOf(response.headers.get("retry-after") ?? "0", clock.wallTime()),
    isRejected: [400, 413, 422].includes(status),
  });
}

function requestOf(channel: Channel, message: Message): { url: URL; body?: object } {
  const url = new URL(channel.url);
  const title = titleOf(message);
  switch (channel.kind) {
    case "slack": {
      const text = textOf(message, SLACK_TEXT_BYTES, escapeForSlack);
      const blocks = [{ type: "section", text: { type: "plain_text", text, emoji: false } }];
      return { url, body: { text: escapeForSlack(title), mrkdwn: false, parse: "none", blocks } };
    }
    case "discord": {
      // Without this, Discord reports success for a message that it does not save.
      url.searchParams.set("wait", "true");
      const text = textOf(message, DISCORD_TEXT_BYTES, (line) => line.replaceAll("`", "'"));
      const content = ["```", text, "```"].join("\n");
      return { url, body: { content, allowed_mentions: { parse: [] }, flags: SUPPRESS_EMBEDS } };
    }
    case "ntfy": {
      // JSON goes to the server's root, and keeps names out of the headers.
      const topic = url.pathname.slice(url.pathname.lastIndexOf("/") + 1);
      url.pathname = url.pathname.slice(0, -topic.length);
      const isUrgent = message.items
        .some(({ state, severity }) => state !== "resolved" && severity === "critical");
      const priority = isUrgent ? NTFY_PRIORITY.high : NTFY_PRIORITY.default;
      return { url, body: { topic, title, message: textOf(message, NTFY_TEXT_BYTES), priority } };
    }
    case "heartbeat":
      return { url };
    default:
      // Chat servers would render a field named `text` or `content` as markup.
      return { url, body: { ...message, title, description: textOf(message) } };
  }
}

function escapeForSlack(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
}

/** `Retry-After` has seconds or a date. */
function pauseOf(header: string, now: number): Millis {
  const pauseMs = /^[\d.]+$/.test(header) ? Number(header) * 1_000 : Date.parse(header) - now;
  return Math.max(0, pauseMs || 0);
}
