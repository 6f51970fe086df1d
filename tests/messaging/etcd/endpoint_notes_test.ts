import { assertEquals } from "@std/assert";
import type { EtcdEndpointView } from "../../../lib/base/etcd_protocol/mod.ts";
import { endpointNotes } from "../../../lib/messaging/etcd/endpoint_notes.ts";

const ANSWERS: EtcdEndpointView = { address: "10.0.0.1:2379", state: "answers" };
const UNTRIED: EtcdEndpointView = { address: "10.0.0.2:2379", state: "untried" };
const FULL: EtcdEndpointView = {
  ...ANSWERS,
  member: { isLeader: true, version: "3.4.23", alarms: ["NOSPACE"] },
};
const REFUSED: EtcdEndpointView = {
  address: "10.0.0.3:2379",
  state: "refused",
  lastError: "nothing listens there",
};

Deno.test("the notes name the endpoints of an etcd that fail, and what that means", () => {
  const where = "etcd does not answer at 10.0.0.3:2379 (nothing listens there)";
  const table: [endpoints: EtcdEndpointView[], isLeaderless: boolean, notes: string[]][] = [
    [[], false, []],
    [[ANSWERS, UNTRIED], false, []],
    [[ANSWERS, { ...UNTRIED, state: "silent" }], false, [
      "etcd does not answer at 10.0.0.2:2379; it does at the other endpoints",
    ]],
    [[ANSWERS, REFUSED], false, [`${where}; it does at the other endpoints`]],
    [[ANSWERS], true, [
      "There is no master: one will be elected when the previous master's lease expires",
    ]],
    [[FULL, { ...FULL, address: "10.0.0.4:2379" }], false, [
      "etcd is full, and accepts only deletions: delete keys, compact and defragment it, then " +
      "etcdctl alarm disarm",
    ]],
    [[REFUSED], true, [
      `${where}: until it does nothing can be read or written, and there is no master; members, ` +
      "calls and events work",
    ]],
  ];
  for (const [endpoints, isLeaderless, notes] of table) {
    assertEquals(endpointNotes(endpoints, isLeaderless), notes);
  }
});
