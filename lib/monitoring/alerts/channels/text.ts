/** Renders an alert message as plain text. */
import { formatAge, sanitize, utf8Bytes } from "../../../base/core/mod.ts";
import { type Item, type Message, shortened } from "../ledger/mod.ts";
import { TITLE_CHARACTERS } from "./limits.ts";

const TEST_TEXT = "Test: this channel gets the cluster's alerts";

/** One line, for a notification or a mail's subject. */
export function titleOf({ items: [first, ...others], omitted, at }: Message): string {
  const headline = shortened(sanitize(first ? headlineOf(first, at) : TEST_TEXT), TITLE_CHARACTERS);
  const more = others.length + omitted;
  return `[muster] ${headline}${more > 0 ? ` (and ${more} more)` : ""}`;
}

/**
 * The text of a message, with `escape` applied to each line. To fit `limitBytes`, it drops items
 * from the end, and then lines of the only remaining item. The footer is always kept.
 */
export function textOf(
  message: Message,
  limitBytes = Infinity,
  escape: (line: string) => string = (line) => line,
): string {
  const { items, at, isTest } = message;
  const blocks = isTest ? [[TEST_TEXT]] : items.map((item) => linesOf(item, at));
  while (true) {
    const omitted = message.omitted + Math.max(0, items.length - blocks.length);
    const text = [...blocks, footerOf(message, omitted)]
      .map((lines) => lines.map((line) => escape(sanitize(line))).join("\n")).join("\n\n");
    const [first] = blocks;
    if (utf8Bytes(text) <= limitBytes || first === undefined) return text;
    if (blocks.length === 1 && first.length > 1) first.pop();
    else blocks.pop();
  }
}

function headlineOf(item: Item, at: number): string {
  const { state, severity, message, since, endedAt, outcome, subject: { name } } = item;
  const age = formatAge(Math.max(0, (endedAt ?? at) - since));
  if (outcome === "removed") return `Closed after ${age}, as ${name} was removed: ${message}`;
  if (outcome === "forgotten") {
    return `Unresolved for ${age}: ${message}. The cluster has forgotten ${name}, so no reminder follows`;
  }
  if (state === "resolved") return `Resolved after ${age}: ${message}`;
  if (state === "reminder") return `Unresolved for ${age}: ${message}`;
  return `${severity === "critical" ? "Critical" : "Warning"}: ${message}`;
}

function linesOf(item: Item, at: number): string[] {
  const lines = [headlineOf(item, at)];
  if (item.next !== null) lines.push(`Next: ${item.next}`);
  if (item.effects.length > 0) {
    lines.push(item.state === "resolved" ? "Not over yet:" : "As a result:");
  }
  lines.push(...item.effects.map((effect) => `- ${effect}`));
  return lines;
}

function footerOf({ clusterName, from, at, dropped }: Message, omitted: number): string[] {
  const lines: string[] = [];
  if (omitted > 0) lines.push(`And ${omitted} more: see muster status`);
  if (dropped > 0) lines.push(`Earlier messages that this channel missed: ${dropped}`);
  const time = new Date(at).toISOString().slice(0, 19).replace("T", " ");
  return [...lines, `From ${from} in cluster ${clusterName}, ${time} UTC`];
}
