import { assert, assertEquals, assertThrows } from "@std/assert";
import {
  BATCH_DELIVERIES,
  type EncodedEvent,
  EVENT_BATCH_BYTES,
  Routes,
  Sequences,
} from "../../../../lib/messaging/pubsub/fanout/mod.ts";

const nodeOf = (name: string) => ({ name, isReachable: true });
type Node = ReturnType<typeof nodeOf>;

const eventsOn = (topics: string, bytes = 1): EncodedEvent[] =>
  Array.from(topics, (topic, at) => ({ topic, text: `${at}`, bytes }));

/** For each round, the events that each subscription gets: `NODE/ID: POSITIONS`. */
function route(routes: Routes<Node>, all: EncodedEvent[]): string[][] {
  const rounds: string[][] = [];
  routes.route(all, ({ events, targets }) => {
    const lines = [...targets].flatMap(([{ name }, receivers]) =>
      receivers.map(({ interest: [id], picked }) =>
        `${name}/${id}: ${picked.map((at) => events[at]?.text)}`
      )
    );
    rounds.push(lines.sort());
  });
  return rounds;
}

Deno.test("an event goes to every plain subscription, and to each group's members in turn", () => {
  const routes = new Routes<Node>();
  const [x, y] = [nodeOf("x"), nodeOf("y")];
  const targets = [
    routes.add(x, [1, "a", null]),
    routes.add(y, [2, "a", null]),
    routes.add(x, [3, "b", null]),
    routes.add(x, [4, "a", "g"]),
    routes.add(y, [5, "a", "g"]),
  ];
  assertEquals(route(routes, eventsOn("aazba")), [
    ["x/1: 0,1,4", "x/3: 3", "x/4: 0,4", "y/2: 0,1,4", "y/5: 1"],
  ]);
  routes.delete(targets[0]!);
  assertEquals(route(routes, eventsOn("a")), [["y/2: 0", "y/5: 0"]]);
  assertEquals(targets.map(({ sequence }) => sequence), [3, 4, 1, 2, 2]);
  assertEquals(route(routes, eventsOn("zz")), []);
});

Deno.test("a group prefers responsive subscribers, then reachable ones, then any", () => {
  const routes = new Routes<Node>();
  const [x, y, z] = ["x", "y", "z"].map((name) => routes.add(nodeOf(name), [1, "a", "g"]));
  const candidates = () => routes.groupsFor("a").flat().map(({ destination }) => destination.name);
  x!.destination.isReachable = false;
  assertEquals(candidates(), ["y", "z"]);
  y!.isSilent = true;
  assertEquals(candidates(), ["z"]);
  z!.isSilent = true;
  assertEquals(candidates(), ["y", "z"]);
  y!.destination.isReachable = z!.destination.isReachable = false;
  assertEquals(candidates(), ["x", "y", "z"]);
});

Deno.test("a round ends at its limit of bytes or of deliveries", () => {
  const routes = new Routes<Node>();
  const node = nodeOf("x");
  routes.add(node, [0, "a", null]);
  assertEquals(route(routes, eventsOn("azaaaa", EVENT_BATCH_BYTES / 2)).flat(), [
    "x/0: 0,2",
    "x/0: 3,4",
    "x/0: 5",
  ]);
  assertEquals(route(routes, eventsOn("aa", EVENT_BATCH_BYTES + 1)), [["x/0: 0"], ["x/0: 1"]]);
  for (let id = 1; id < BATCH_DELIVERIES / 256; id++) routes.add(node, [id, "a", null]);
  const sizes: number[] = [];
  routes.route(eventsOn("a".repeat(513)), ({ events }) => sizes.push(events.length));
  assertEquals(sizes, [256, 256, 1]);
});

Deno.test("a round that could not be sent leaves a gap in the sequence, and nothing else", () => {
  const routes = new Routes<Node>();
  const target = routes.add(nodeOf("x"), [1, "a", null]);
  assertThrows(() => routes.route(eventsOn("aa"), () => assert(false)));
  assertEquals([route(routes, eventsOn("a")), target.sequence], [[["x/1: 0"]], 3]);
});

Deno.test("events that were reported as lost are dropped if they still arrive", () => {
  const sequences = new Sequences();
  assertEquals(sequences.advance(1, 5, 2), 3);
  assert(sequences.advance(1, 3, 3) < 0);
  assertEquals([sequences.advance(1, 6, 1), sequences.advance(1, 7, 1)], [0, 0]);
  sequences.delete(1);
  assertEquals(sequences.advance(1, 1, 1), 0);
});
