import { assertEquals } from "@std/assert";
import {
  upgradeChannel,
  upgradeTracked,
  type WrittenProblem,
} from "../../../lib/base/migrations/alerts/mod.ts";

const url = "https://chat.test/hook";

Deno.test("a channel's URL is read from either field", () => {
  const channel = { kind: "teams", url, ca: "PEM" } as const;
  assertEquals(upgradeChannel({ kind: "teams", chatUrl: url, ca: "PEM" }, () => "teams"), channel);
  assertEquals(upgradeChannel(channel, () => "teams"), channel);
});

Deno.test("a channel that was stored under another service's kind gets its own", () => {
  const cases = [
    { kind: "slack", inferred: "mattermost", expected: "mattermost" },
    { kind: "webhook", inferred: "mattermost", expected: "mattermost" },
    { kind: "slack", inferred: "rocketchat", expected: "rocketchat" },
    { kind: "webhook", inferred: "rocketchat", expected: "rocketchat" },
    { kind: "webhook", inferred: "teams", expected: "teams" },
    { kind: "slack", inferred: "teams", expected: "slack" },
    { kind: "heartbeat", inferred: "mattermost", expected: "heartbeat" },
    { kind: "webhook", inferred: "discord", expected: "webhook" },
  ];
  for (const { kind, inferred, expected } of cases) {
    assertEquals(upgradeChannel({ kind, url }, () => inferred).kind, expected);
  }
});

Deno.test("an alert without a start time gets its problem's, but none after it was sent", () => {
  const startOf = (tracked: WrittenProblem) => upgradeTracked(tracked).sent?.since;
  assertEquals(startOf({ since: 5, sent: { at: 7 } }), 5);
  assertEquals(startOf({ since: 9, sent: { at: 7 } }), 7);
  assertEquals(startOf({ since: 9, sent: { at: 7, since: 2 } }), 2);
  assertEquals(upgradeTracked({ since: 9, sent: null }), { since: 9, sent: null });
});
