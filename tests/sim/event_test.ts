import { Fifo } from "../../lib/base/core/mod.ts";
import { assertRejects } from "@std/assert";
import { Routes, Sequences } from "../../lib/messaging/pubsub/fanout/mod.ts";
import { Mesh } from "../../lib/messaging/pubsub/mesh.ts";
import { RemoteMember } from "../../lib/messaging/pubsub/remote_member.ts";
import { Violation } from "../support/violation.ts";
import { EVENT_SCENARIOS } from "./event_scenarios.ts";

const play = EVENT_SCENARIOS["events under faults"];
const { advance } = Sequences.prototype;
const { groupsFor } = Routes.prototype;
const { push } = Fifo.prototype;
const { send } = Mesh.prototype;

const BUGS: Record<string, [prototype: object, methods: object]> = {
  "a gap is not counted": [Sequences.prototype, {
    advance(...position: [number, number, number]) {
      return Math.min(0, advance.apply(this, position));
    },
  }],
  "the last lost events are never reported": [RemoteMember.prototype, { reportLosses() {} }],
  "subscribe does not wait for the members": [Mesh.prototype, { async sync() {} }],
  "a group gets an event several times": [Routes.prototype, {
    groupsFor(topic: string) {
      return groupsFor.call(this, topic).flat().map((target) => [target]);
    },
  }],
  "plain subscribers share events": [Routes.prototype, {
    groupsFor(topic: string) {
      return [groupsFor.call(this, topic).flat()].filter(({ length }) => length > 0);
    },
  }],
  "events are repeated": [Fifo.prototype, {
    push(item: object) {
      push.call(this, item);
      if ("count" in item) push.call(this, item);
    },
  }],
  "events are reordered": [Mesh.prototype, {
    send(events: []) {
      return send.call(this, events.toReversed());
    },
  }],
};

Deno.test("under faults, events stay in order, and each is received once or counted", async () => {
  for (let seed = 1; seed <= 6; seed++) {
    await play(seed).catch((cause) => {
      throw new Error(`deno task sim --scenario "events under faults" --seed ${seed}`, { cause });
    });
  }
});

for (const [name, [prototype, methods]] of Object.entries(BUGS)) {
  Deno.test(`the event simulation finds that ${name}`, async () => {
    const original = Object.getOwnPropertyDescriptors(prototype);
    Object.assign(prototype, methods);
    try {
      await assertRejects(async () => {
        for (let seed = 1; seed <= 30; seed++) await play(seed);
      }, Violation);
    } finally {
      Object.defineProperties(prototype, original);
    }
  });
}
