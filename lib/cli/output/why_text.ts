import { isJsonObject, type JsonObject } from "../../base/core/mod.ts";
import type { MemberView } from "../../base/wire/mod.ts";
import {
  byText,
  type MemberNames,
  nameAndAddress,
  shown,
} from "../../messaging/client/events/mod.ts";
import { readMemberView } from "./members_table.ts";
import { formatTable, type Paint, toneOfState } from "../terminal/mod.ts";

const HEADER = ["TIME", "STATE", "INCARNATION", "CAUSE", "BY"];
const MASTER_HEADER = ["TIME", "TERM", "MASTER", "REASON"];

/** Formats the reply to `why master`: leadership changes, and the previous master's history. */
export function leaderText(answer: JsonObject, names: MemberNames, paint: Paint): string {
  const { member, events, predecessor, recordedBy, stalls } = answer;
  const changes = Array.isArray(events) ? events.filter(isJsonObject) : [];
  const title = isJsonObject(member)
    ? `${paint("name", nameAndAddress(member))} is the master, term ${shown(answer["term"])}`
    : paint("bad", "there is no master");
  const rows = changes.map((change) => [
    shown(change["time"]),
    shown(change["term"]),
    change["master"] === null ? "-" : shown(change["name"] ?? names.of(change["master"])),
    shown(change["reason"]),
  ]);
  const header = MASTER_HEADER.map((heading) => paint("heading", heading));
  const text = `${title} (recorded by ${shown(recordedBy)})\n${
    formatTable([header, ...rows], [1], {
      columns: paint.columns,
      leaveOut: [],
      whole: [0],
      wrap: 3,
    })
  }`;
  const sections = [text];
  if (Array.isArray(stalls)) {
    const lines = stalls.filter(isJsonObject).map((
      { time, message },
    ) => [shown(time), shown(message)]);
    const fit = { columns: paint.columns, leaveOut: [], whole: [0], wrap: 1 };
    sections.push(
      formatTable([[paint("heading", "TIME"), paint("heading", "WARNING")], ...lines], [], fit),
    );
  }
  if (isJsonObject(predecessor)) {
    sections.push(`Before it: ${historyText(predecessor, names, paint)}`);
  }
  return sections.join("\n\n");
}

/** Formats the reply to `why NODE`: the member's state changes. */
export function historyText(answer: JsonObject, names: MemberNames, paint: Paint): string {
  const member = isJsonObject(answer["member"]) ? answer["member"] : {};
  const { state } = readMemberView(member);
  const events = Array.isArray(answer["events"]) ? answer["events"].filter(isJsonObject) : [];
  const rows = events.map((event) => {
    const state = shown(event["state"]);
    return [
      shown(event["time"]),
      paint(toneOfState(state), state),
      shown(event["incarnation"]),
      shown(event["cause"]),
      byText(event["by"], names).replace(/^by /, ""),
    ];
  });
  const title = `${nameAndAddress(member)}: ${paint(toneOfState(state), state)}`;
  const header = HEADER.map((heading) => paint("heading", heading));
  const fit = { columns: paint.columns, leaveOut: [2, 4], whole: [0], wrap: 3 };
  return `${title}\n${formatTable([header, ...rows], [2], fit)}`;
}

/**
 * What to do about a dead member that is neither removed nor replaced. The alert about such a
 * member tells its reader to run `muster why`, which prints this.
 */
export function adviceText(answer: JsonObject, members: readonly MemberView[]): string {
  const id = isJsonObject(answer["member"]) ? answer["member"]["id"] : undefined;
  const member = members.find((each) => each.id === id);
  if (member?.state !== "dead" || member.removed || member.superseded) return "";
  return `

Check its host and network. It rejoins when it is running and reachable again.
If it is gone for good, replace it with muster machine remove and muster machine add,
or use muster remove if it was set up by hand.`;
}
