/** The request that each kind of channel gets. */
import type { Message } from "../ledger/mod.ts";
import { type Channel, formatOf } from "./channel.ts";
import {
  CHAT_TEXT_BYTES,
  DISCORD_TEXT_BYTES,
  NTFY_TEXT_BYTES,
  SLACK_TEXT_BYTES,
} from "./limits.ts";
import { textOf, titleOf } from "./text.ts";

/** Discord's message flag that turns off link previews. */
const SUPPRESS_EMBEDS = 1 << 2;
const NTFY_PRIORITY = { default: 3, high: 4 };

/** Without a body, it is a `GET`. */
export function requestOf(channel: Channel, message: Message): { url: URL; body?: object } {
  const url = new URL(channel.url);
  const title = titleOf(message);
  // Chat servers would render a field named `text` or `content` as markup.
  const fields = { ...message, title, description: textOf(message) };
  switch (formatOf(channel)) {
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
    case "teams": {
      // A workflow may be the user's own, and read a webhook's fields. A connector cannot.
      const isConnector = url.hostname.endsWith(".office.com");
      return { url, body: { ...!isConnector && fields, ...cardOf(message) } };
    }
    case "mattermost":
    case "rocketchat":
      // These ignore a webhook's fields, which a script or a server with a similar URL may read.
      return { url, body: { ...fields, text: codeBlockOf(message) } };
    case "googlechat":
      return { url, body: { text: codeBlockOf(message) } };
    case "telegram": {
      // A URL from an example may bring its own text, or ask for markup.
      const { parse_mode: _markup, ...options } = Object.fromEntries(url.searchParams);
      url.search = "";
      return { url, body: { ...options, text: textOf(message, CHAT_TEXT_BYTES) } };
    }
    case "heartbeat":
      return { url };
    default:
      return { url, body: fields };
  }
}

function escapeForSlack(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
}

/** Some chats find mentions and links even in a code block. */
function codeBlockOf(message: Message): string {
  const escape = (line: string): string =>
    line.replaceAll("`", "'").replaceAll("<", "‹").replace(/\B@/g, "@\u200b");
  return ["```", textOf(message, CHAT_TEXT_BYTES, escape), "```"].join("\n");
}

/** An Adaptive Card. Unlike a `TextBlock`, a `TextRun` is not Markdown. */
function cardOf(message: Message): object {
  const body = textOf(message, CHAT_TEXT_BYTES).split(/\n+/)
    .map((text) => ({ type: "RichTextBlock", inlines: [{ type: "TextRun", text }] }));
  const content = { type: "AdaptiveCard", version: "1.2", body, msteams: { width: "full" } };
  const contentType = "application/vnd.microsoft.card.adaptive";
  return { type: "message", attachments: [{ contentType, contentUrl: null, content }] };
}
