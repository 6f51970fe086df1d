import { assertEquals } from "@std/assert";
import type { AppDependencies } from "../../../../lib/hosting/apps/mod.ts";
import type { AppRecord } from "../../../../lib/hosting/apps/records.ts";
import { secretUsers } from "../../../../lib/hosting/apps/secret_users.ts";

Deno.test("a --join machine may have a secret only if it is approved and runs a program that uses it", () => {
  const db = { role: "db" };
  // Any member can forge a voter's tags in gossip.
  const voter = { "muster.observer": "true" };
  const tags = { voter, approved: db, unapproved: db, elsewhere: {} };
  const below = {
    membership: { record: (id: keyof typeof tags) => ({ tags: tags[id] }) },
    consensus: { hasCopyHere: true, electorate: { mayVote: (id: string) => id === "voter" } },
  } as unknown as AppDependencies;
  const release = (number: number, secret: string) => ({
    number,
    application: { programs: { db: { on: db, secrets: [secret] }, web: {} } },
  });
  const record = {
    live: { release: 2, secrets: { KEY: 1 } },
    releases: [release(2, "KEY"), release(1, "OLD")],
    rollouts: [],
    approved: [{ id: "approved" }, { id: "elsewhere" }],
  } as unknown as AppRecord;
  const users = secretUsers(below, (app) => app === "shop" ? record : undefined, {
    rolled: () => Promise.resolve(),
    behind: () => Promise.resolve([]),
  });
  const holders = (app: string, name: string) =>
    Object.keys(tags).filter((id) => users.mayHave(id, app, name));
  assertEquals(holders("shop", "KEY"), ["voter", "approved"]);
  assertEquals([holders("shop", "OLD"), holders("other", "KEY")], [[], []]);
});
