import { assertEquals } from "@std/assert";
import {
  CLUSTER_VERSION,
  ClusterError,
  DIAL_STAGGER_MS,
  type LinkFailure,
} from "../../../lib/base/core/mod.ts";
import { dial, openFirstLink } from "../../../lib/base/transport/mod.ts";
import { LATE_WELCOME_MS } from "../../../lib/base/transport/limits.ts";
import { type PlayedDial, PlayedNetwork } from "./played_members.ts";

const HELLO = { type: "hello" };
const TIMEOUT_MS = 100;
const NOT_MUSTER = "what listens there is not Muster";

/** Somebody takes the connection, and it ends so before a word was said. */
function endsWith(failure: LinkFailure): (dial: PlayedDial) => void {
  return (dial) => dial.connect().end(failure);
}

const FAILURES: [
  what: string,
  play: (dial: PlayedDial, network: PlayedNetwork) => void,
  outcome: [kind: string, message: string, refusal?: string],
][] = [
  [
    "nobody answers",
    (_, { clock }) => clock.advance(TIMEOUT_MS),
    ["timeout", "no answer within 100 ms"],
  ],
  [
    "who takes the connection is silent",
    (dial, { clock }) => {
      dial.connect();
      clock.advance(TIMEOUT_MS);
    },
    [
      "timeout",
      "it accepted the connection but sent nothing for 100 ms: it is overloaded or hung, or is not Muster",
    ],
  ],
  [
    "the connection is refused",
    (dial) => dial.fail({ kind: "refused", message: "nothing listens there" }),
    ["refused", "nothing listens there"],
  ],
  [
    "it is closed without a word",
    endsWith({ kind: "closed", message: "The other side closed" }),
    ["closed", "The other side closed, without an answer: it exited, or is not Muster"],
  ],
  [
    "it is reset without a word",
    endsWith({ kind: "reset", message: "It broke" }),
    ["reset", "It broke, without an answer: it exited, or is not Muster"],
  ],
  [
    "the connection stalls",
    endsWith({ kind: "timeout", message: "The other side did not read" }),
    ["timeout", "The other side did not read"],
  ],
  [
    "another server greets us",
    endsWith({ kind: "rejected", message: "a giant frame", foreign: "SSH" }),
    ["rejected", `${NOT_MUSTER}: it speaks SSH`],
  ],
  [
    "a server of no known kind answers",
    endsWith({ kind: "rejected", message: "A frame that is not JSON" }),
    ["rejected", `${NOT_MUSTER}: A frame that is not JSON`],
  ],
  [
    "a program of another kind speaks JSON",
    (dial) => void dial.answer({ type: "hey" }),
    [
      "rejected",
      `${NOT_MUSTER}: The answer to "hello" must be "welcome" or "refuse", not "hey"`,
      "BAD_MESSAGE",
    ],
  ],
  [
    "a node refuses us",
    (dial) => void dial.answer({ type: "refuse", code: "OVERLOADED", message: "full" }),
    ["rejected", "full", "OVERLOADED"],
  ],
];

/** Dials one address, and notes what came of it. */
function dialled(network: PlayedNetwork): { ended: unknown[]; cancel(): void } {
  const ended: unknown[] = [];
  const attempt = dial(network.ports, { host: "10.0.0.1", port: 1 }, HELLO, TIMEOUT_MS, {
    opened: (link, { node }) => ended.push([node.name, link.batch]),
    failed: ({ kind, message }, refusal) =>
      ended.push(refusal === undefined ? [kind, message] : [kind, message, refusal.code]),
  });
  return { ended, cancel: () => attempt.cancel() };
}

for (const [what, play, outcome] of FAILURES) {
  Deno.test(`a dial fails once, and says why, when ${what}`, () => {
    const network = new PlayedNetwork();
    const { ended } = dialled(network);
    const attempt = network.next();
    play(attempt, network);
    assertEquals(ended, [outcome]);
    attempt.fail({ kind: "refused", message: "too late" });
    assertEquals([ended.length, network.clock.due], [1, []]);
  });
}

Deno.test("a welcome ends the dial, and says whether messages may share a frame", () => {
  for (const batch of [true, false]) {
    const network = new PlayedNetwork();
    const { ended } = dialled(network);
    const attempt = network.next();
    const node = { id: "01a2059b-5e02-7f88-922f-000000000001", name: "n", address: "10.0.0.1:1" };
    const link = attempt.answer({
      type: "welcome",
      protocol: 1,
      version: CLUSTER_VERSION,
      node,
      batch,
    });
    attempt.fail({ kind: "refused", message: "too late" });
    assertEquals([ended, link.isClosed, network.clock.due], [[["n", batch]], false, []]);
  }
});

Deno.test("a dial that is given up tells nobody, and keeps no connection", () => {
  const network = new PlayedNetwork();
  const before = dialled(network);
  const late = network.next();
  before.cancel();
  assertEquals([late.isCancelled, late.connect().isClosed], [true, true]);
  const during = dialled(network);
  const link = network.next().connect();
  during.cancel();
  assertEquals(link.isClosed, true);
  assertEquals([before.ended, during.ended, network.clock.due], [[], [], []]);
});

/** Dials one address, and waits for a welcome that is late. */
function patiently(network: PlayedNetwork): unknown[] {
  const told: unknown[] = [];
  dial(network.ports, { host: "10.0.0.1", port: 1 }, HELLO, TIMEOUT_MS, {
    late: ({ kind }) => told.push(["late", kind]),
    opened: (_, { node }) => told.push(node.name),
    failed: ({ kind, message }) => told.push([kind, message]),
  });
  return told;
}

Deno.test("a peer that waits for a late welcome hears that it is late, and then takes it", () => {
  const network = new PlayedNetwork();
  const told = patiently(network);
  const link = network.next().connect();
  network.clock.advance(TIMEOUT_MS - 1);
  assertEquals(told, []);
  network.clock.advance(TIMEOUT_MS + LATE_WELCOME_MS - 1);
  assertEquals([told, link.isClosed], [[["late", "timeout"]], false]);
  const node = { id: "01a2059b-5e02-7f88-922f-000000000001", name: "slow", address: "10.0.0.1:1" };
  link.receive({ type: "welcome", protocol: 1, version: CLUSTER_VERSION, node });
  assertEquals([told.slice(1), link.isClosed, network.clock.due], [["slow"], false, []]);
});

Deno.test("a late welcome is waited for so long, and only where somebody took the connection", () => {
  const network = new PlayedNetwork();
  const told = patiently(network);
  const link = network.next().connect();
  network.clock.advance(TIMEOUT_MS);
  network.clock.advance(TIMEOUT_MS + LATE_WELCOME_MS);
  const silence = `sent nothing for ${
    TIMEOUT_MS + LATE_WELCOME_MS
  } ms: it is overloaded or hung, or is not Muster`;
  assertEquals(told, [["late", "timeout"], [
    "timeout",
    `it accepted the connection but ${silence}`,
  ]]);
  assertEquals([link.isClosed, network.clock.due], [true, []]);
  const nobody = new PlayedNetwork();
  const missed = patiently(nobody);
  nobody.clock.advance(TIMEOUT_MS);
  assertEquals([missed, nobody.next().isCancelled], [
    [["timeout", `no answer within ${TIMEOUT_MS} ms`]],
    true,
  ]);
});

/** Dials three addresses, the first of which is objected to by its name. */
function firstOfThree(network: PlayedNetwork, signal?: AbortSignal): unknown[] {
  const ended: unknown[] = [];
  const addresses = [1, 2, 3].map((port) => ({ host: "10.0.0.1", port }));
  const objection = ({ node }: { node: { name: string } }) =>
    node.name === "node1" ? new ClusterError("OTHER_CLUSTER", "another cluster") : undefined;
  openFirstLink(network.ports, addresses, HELLO, { eachMs: 9_000, signal, objection }, {
    opened: (_, { node }) => ended.push(node.name),
    failed: (tried) =>
      ended.push(
        ...tried.map(({ address, failure, refusal }) =>
          `${address.port}: ${failure.message} (${refusal?.code})`
        ),
      ),
  });
  return ended;
}

Deno.test("a welcome that the caller rejects counts as a failure, and the next address is tried", () => {
  const network = new PlayedNetwork();
  const ended = firstOfThree(network);
  assertEquals(network.next().welcome(1).isClosed, true);
  assertEquals([ended, network.dials.length], [[], 1], "the next is dialled at once");
  network.next().welcome(2);
  assertEquals([ended, network.dials.length, network.clock.due], [["node2"], 0, []]);
});

Deno.test("each address is told our hello, and nothing else before it answers", () => {
  const network = new PlayedNetwork();
  firstOfThree(network);
  network.clock.advance(DIAL_STAGGER_MS);
  for (const dial of network.dials.splice(0)) assertEquals(dial.connect().take(), [HELLO]);
});

Deno.test("failed addresses are reported in their order, whichever failed first", () => {
  const network = new PlayedNetwork();
  const ended = firstOfThree(network);
  const silent = network.next();
  network.clock.advance(DIAL_STAGGER_MS);
  network.next().fail({ kind: "refused", message: "refused" });
  network.next().welcome(1);
  assertEquals(ended, []);
  silent.fail({ kind: "unreachable", message: "no route" });
  assertEquals(ended, [
    "1: no route (undefined)",
    "2: refused (undefined)",
    "3: another cluster (OTHER_CLUSTER)",
  ]);
  assertEquals(network.clock.due, []);
});

Deno.test("an abort fails every remaining address at once, and only once", () => {
  const network = new PlayedNetwork();
  const abort = new AbortController();
  const ended = firstOfThree(network, abort.signal);
  network.next().fail({ kind: "refused", message: "refused" });
  abort.abort();
  assertEquals(ended, [
    "1: refused (undefined)",
    "2: given up (undefined)",
    "3: given up (undefined)",
  ]);
  const late = network.next();
  assertEquals([late.isCancelled, late.connect().isClosed, network.clock.due], [true, true, []]);
  assertEquals(ended.length, 3);
});

Deno.test("at the overall deadline, each address reports how long it was silent", () => {
  const network = new PlayedNetwork();
  const ended: string[] = [];
  const addresses = [1, 2, 3].map((port) => ({ host: "10.0.0.1", port }));
  const withinMs = DIAL_STAGGER_MS + 60;
  openFirstLink(network.ports, addresses, HELLO, { eachMs: 9_000, withinMs }, {
    opened: () => {},
    failed: (tried) => ended.push(...tried.map(({ failure }) => failure.message)),
  });
  network.next().connect();
  network.clock.advance(DIAL_STAGGER_MS);
  network.clock.advance(withinMs - 1);
  assertEquals(ended, []);
  network.clock.advance(withinMs);
  assertEquals(ended, [
    `it accepted the connection but sent nothing for ${withinMs} ms: it is overloaded or hung, or is not ` +
    "Muster",
    "no answer within 60 ms",
    `not tried within ${withinMs} ms`,
  ]);
  assertEquals(network.clock.due, []);
});

Deno.test("of a secured cluster only members that may vote say that a node was removed", () => {
  const table: [kind: string | undefined, code: string, believed: string][] = [
    [undefined, "REMOVED", "REMOVED"],
    ["voter", "REMOVED", "REMOVED"],
    ["node", "REMOVED", "UNREACHABLE"],
    ["node", "OTHER_CLUSTER", "UNREACHABLE"],
    ["node", "OVERLOADED", "OVERLOADED"],
  ];
  for (const [kind, code, believed] of table) {
    const network = new PlayedNetwork();
    const { ended } = dialled(network);
    const link = network.next().connect();
    if (kind !== undefined) {
      Object.assign(link, { standing: { standing: "member", identity: { kind } } });
    }
    link.receive({ type: "refuse", code, message: "go away" });
    assertEquals((ended[0] as string[]).at(-1), believed, `${kind} ${code}`);
  }
});

Deno.test("a node that welcomes us is the one that its certificate names, or the link is closed", () => {
  const node = { id: "01a2059b-5e02-7f88-922f-000000000001", name: "n", address: "10.0.0.1:1" };
  for (const id of [node.id, "01a2059b-5e02-7f88-922f-000000000002"]) {
    const network = new PlayedNetwork();
    const { ended } = dialled(network);
    const link = network.next().connect();
    Object.assign(link, { standing: { standing: "member", identity: { id } } });
    link.receive({ type: "welcome", protocol: 1, version: CLUSTER_VERSION, node });
    const isNamed = id === node.id;
    assertEquals([(ended[0] as string[]).at(-1), link.isClosed], [
      isNamed ? false : "IDENTITY_MISMATCH",
      !isNamed,
    ] as never);
  }
});
