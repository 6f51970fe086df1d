/**
 * Formats an alert as the HTTP request that each kind of channel expects. Alerts contain names that
 * users chose, so every format keeps them from being rendered as markup or mentions.
 */
import type { Message } from "../ledger/mod.ts";
import type { Channel } from "./channel.ts";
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

/**
 * The URL and the JSON body to post. A heartbeat, which pings an uptime monitor, has no body, and
 * is sent as a `GET`.
 */
export function requestOf(channel: Channel, message: Message): { url: URL; body?: object } {
  const url = new URL(channel.url);
  const title = titleOf(message);
  // These are the generic webhook's fields. The text is named `description`, because a chat server
  // would render a field named `text` or `content` as markup.
  const fields = { ...message, title, description: textOf(message) };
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
      // ntfy takes JSON at its root URL. Posting to the topic's URL instead would put the title,
      // with arbitrary names in it, into an HTTP header.
      const topic = url.pathname.slice(url.pathname.lastIndexOf("/") + 1);
      url.pathname = url.pathname.slice(0, -topic.length);
      const isUrgent = message.items
        .some(({ state, severity }) => state !== "resolved" && severity === "critical");
      const priority = isUrgent ? NTFY_PRIORITY.high : NTFY_PRIORITY.default;
      return { url, body: { topic, title, message: textOf(message, NTFY_TEXT_BYTES), priority } };
    }
    case "teams": {
      // A Teams workflow can be customized to read the generic fields, so it gets them besides the
      // card. An Office 365 connector cannot, and gets only the card.
      const isConnector = url.hostname.endsWith(".office.com");
      return { url, body: { ...!isConnector && fields, ...cardOf(message) } };
    }
    case "mattermost":
    case "rocketchat":
      // Both show only `text`. The generic fields are for an integration script, or for a custom
      // webhook whose URL merely looks like theirs.
      return { url, body: { ...fields, text: codeBlockOf(message) } };
    case "googlechat":
      return { url, body: { text: codeBlockOf(message) } };
    case "telegram": {
      // A URL copied from an example may have `text` or `parse_mode` in its query. The options move
      // to the body, where `text` is overwritten and `parse_mode` is left out.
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

/**
 * The message as a code block. Some chats parse mentions and links even there, so `<` is replaced,
 * and a zero-width space follows a leading `@`.
 */
function codeBlockOf(message: Message): string {
  const escape = (line: string): string =>
    line.replaceAll("`", "'").replaceAll("<", "‹").replace(/\B@/g, "@\u200b");
  return ["```", textOf(message, CHAT_TEXT_BYTES, escape), "```"].join("\n");
}

/** An Adaptive Card for Teams. It uses `TextRun`, since a `TextBlock` is rendered as Markdown. */
function cardOf(message: Message): object {
  const body = textOf(message, CHAT_TEXT_BYTES).split(/\n+/)
    .map((text) => ({ type: "RichTextBlock", inlines: [{ type: "TextRun", text }] }));
  const content = { type: "AdaptiveCard", version: "1.2", body, msteams: { width: "full" } };
  const contentType = "application/vnd.microsoft.card.adaptive";
  return { type: "message", attachments: [{ contentType, contentUrl: null, content }] };
}
