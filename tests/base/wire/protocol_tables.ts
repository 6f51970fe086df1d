import { markdownTable, withGenerated } from "../../../scripts/dev/markdown_table.ts";
import { type RegisteredParts, registeredParts } from "../../support/registered_parts.ts";

/** The document that holds the tables. */
export const DOCUMENT = new URL("../../../scripts/spec/members.md", import.meta.url);

const SENDERS = {
  member: "members",
  voter: "members that may vote",
  client: "clients",
  stranger: "clients, strangers too",
  anyone: "anyone",
};

/** The document with its generated tables as the parts of a node declare them. */
export function withTables(document: string, { messages, services }: RegisteredParts): string {
  const byPart = <T extends { part: string; from: keyof typeof SENDERS }>(
    declared: readonly T[],
    nameOf: (each: T) => string,
  ) => {
    const rows = new Map<string, string[]>();
    for (const each of declared) {
      const row = `${SENDERS[each.from]} | ${each.part}`;
      rows.set(row, [...rows.get(row) ?? [], `\`${nameOf(each)}\``]);
    }
    return [...rows].map(([row, names]) => [names.join(", "), ...row.split(" | ")])
      .toSorted(([, from = "", part = ""], [, otherFrom = "", other = ""]) =>
        part.localeCompare(other) || from.localeCompare(otherFrom)
      );
  };
  const tables = {
    messages: markdownTable(
      ["messages", "sent by", "taken by"],
      byPart(messages, ({ type }) => type),
    ),
    services: markdownTable(
      ["service", "called by", "of"],
      byPart(services, ({ service }) => service),
    ),
  };
  return withGenerated(document, tables);
}

/** Rewrites the tables of the members' protocol. */
export async function writeTables(): Promise<void> {
  const document = Deno.readTextFileSync(DOCUMENT);
  Deno.writeTextFileSync(DOCUMENT, withTables(document, await registeredParts()));
}

if (import.meta.main) await writeTables();
