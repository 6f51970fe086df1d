import { assertEquals } from "@std/assert";
import { remedyOf } from "../../../lib/cli/disk/remedy.ts";
import type { VolumeView } from "../../../lib/hosting/apps/protocol/mod.ts";

const member = { id: "1", name: "ada" };
const CASES = [
  { state: "old", path: "files", command: "volume delete shop/files --node ada --context eu" },
  { state: "current", path: null, command: "volume delete shop/files --context eu" },
  { state: "unclaimed", path: "files", command: "volume list shop --context eu" },
  { state: "unclaimed", path: null, command: "volume list shop --context eu" },
  { state: "current", path: "a;b", command: "exec shop --node ada --context eu -- rm 'a;b'/FILE" },
];

Deno.test("a volume's deletion is suggested only if it is unused, and in the same cluster", () => {
  const row = { kind: "volume", apps: ["shop"], name: "files", bytes: 1 } as const;
  for (const { state, path, command } of CASES) {
    const view = { app: "shop", name: "files", kind: "single", path, copies: [{ member, state }] };
    const situation = {
      member,
      rows: [row],
      volumes: [view as unknown as VolumeView],
      clusterFlags: ["--context", "eu"],
    };
    assertEquals(remedyOf(row, situation).command, `muster ${command}`);
  }
});
