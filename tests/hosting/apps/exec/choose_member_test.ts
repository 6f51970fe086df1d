import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import { systemPorts } from "../../../../lib/base/io/mod.ts";
import {
  chooseMember,
  chooseOnceReported,
} from "../../../../lib/hosting/apps/exec/choose_member.ts";
import type { AppView } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { onceReported } from "../../../../lib/hosting/procedures/mod.ts";

/** The choice between the voter ada, in that state, and the approved `--join` machine bob. */
function chosen(state: string, program?: string, volumeOn?: string): string {
  const members = [
    { id: "bob", name: "bob", release: 1, state: "current", programs: ["web", "batch"] },
    ...state === "away" ? [] : [{ id: "cy", name: "cy", release: 1, state, programs: [] }],
    { id: "ada", name: "ada", release: 1, state, programs: ["web"] },
  ];
  const copies = [{ member: { id: volumeOn }, state: "current" }];
  const volumes = volumeOn ? [{ name: "files", kind: "single", path: "files", copies }] : [];
  const view = { name: "shop", live: 1, members, approved: [{ id: "bob" }], volumes };
  return chooseMember(view as unknown as AppView, program, "cy").name;
}

Deno.test("a command waits for the members' first reports to a new master", async () => {
  const choose = (...releases: (number | null)[]) =>
    chooseOnceReported(systemPorts().clock, { self: "ada" }, () => {
      const members = [{ name: "ada", state: "behind", release: releases.shift(), programs: [] }];
      const view = { name: "shop", live: 2, members, approved: [] };
      return Promise.resolve(view as unknown as AppView);
    });
  assertEquals((await choose(null, 2)).name, "ada");
  await assertRejects(() => choose(1, 2), Error, "ada runs another release");
});

/** Shows a database whose standby on ada reports to a new master before its primary on bob. */
function showAfterElection(): () => Promise<AppView> {
  const states = [{ role: "standby", isUnreported: true }, { role: "primary" }];
  return () => {
    const state = states.shift();
    const ada = { id: "ada", name: "ada", release: 1, programs: ["postgres"] };
    const bob = { ...ada, id: "bob", name: "bob", release: state?.isUnreported ? null : 1 };
    const copies = [{ member: ada, role: "standby" }, { member: bob, ...state }];
    const view = {
      live: 1,
      releases: [{ number: 1, kind: "postgres" }],
      privatePorts: [{ port: 15432 }],
      members: [ada, bob],
      approved: [],
      volumes: [{ name: "data", path: null, replication: { copies } }],
    };
    return Promise.resolve(view as unknown as AppView);
  };
}

Deno.test("commands find the primary even if a standby reports to a new master first", async () => {
  const { clock } = systemPorts();
  assertEquals((await chooseOnceReported(clock, { self: "ada" }, showAfterElection())).name, "bob");
  const show = showAfterElection();
  const [database] = await onceReported(clock, async () => [await show()]);
  assertEquals(database?.replication.copies.map(({ role }) => role), ["standby", "primary"]);
});

Deno.test("a command goes to a --join machine only for a program or volume that no voter has", () => {
  assertEquals(chosen("current"), "ada");
  assertEquals(chosen("current", "web"), "ada");
  assertEquals(chosen("current", "batch"), "bob");
  assertEquals(chosen("current", undefined, "bob"), "bob");
  assertThrows(() => chosen("away"), Error, "ada is away");
  assertThrows(
    () => chosen("current", undefined, "dan"),
    Error,
    "cannot use the volume shop/files",
  );
});
