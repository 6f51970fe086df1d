import { assertEquals } from "@std/assert";
import type { CommandContext } from "../../lib/cli/context.ts";
import { lookUpVoters, voterAddresses } from "../../lib/cli/access/voter_addresses.ts";
import type { MembersView } from "../../lib/base/wire/mod.ts";
import { Street } from "../support/street.ts";
import { filesIn } from "./played_machine.ts";
import { membersAnswer } from "./played_member.ts";
import { SimulatedMachines } from "./simulated_machines.ts";

const CONTEXTS = "/person/.config/muster.contexts.json";
const HOME = { environment: { HOME: "/person" } };

Deno.test("after a login, commands need no token or address, unless they name another cluster", async () => {
  const machines = new SimulatedMachines();
  const secure = ["--makeMasterOnError", "--secure", "--data", "/node"];
  const node = await machines.node(1, ["--clusterip", "10.0.0.1", ...secure]);
  await machines.until(node.line(/full access/));
  await machines.node(5, ["--clusterip", "10.0.0.5", "--makeMasterOnError", "--insecure"]);
  const muster = (...args: string[]) => machines.run(args, HOME);
  const login = ["login", "--clusterip", "10.0.0.1", "--token"];
  const memberOf = async (...flags: string[]) => {
    const { code, out, err } = await muster("members", "--json", ...flags);
    return code === 0 ? JSON.parse(out).members[0].name : JSON.parse(err).message;
  };

  const table: [args: string[], code: number, says: string][] = [
    [
      login.slice(0, -1),
      2,
      "muster: login needs --token @FILE: the first admin token is on the node that created the " +
      "cluster",
    ],
    [
      [...login, "@/node/join.token"],
      2,
      "muster: That is a join token: clients need an access token (muster token create --role " +
      "ROLE)",
    ],
    [
      [...login, "@/node/admin.token", "--name", "shop"],
      0,
      "Logged in to shop: commands now use this cluster by default",
    ],
  ];
  for (const [args, code, says] of table) {
    const run = await muster(...args);
    assertEquals([run.code, run.out + run.err], [code, says], args.join(" "));
  }
  const token = machines.files.get("/node/admin.token")?.trim();
  assertEquals(JSON.parse(machines.files.get(CONTEXTS) ?? ""), {
    current: "shop",
    contexts: { shop: { addresses: ["10.0.0.1:8001"], token } },
  });
  assertEquals(machines.secrets.has(CONTEXTS), true);
  assertEquals(await memberOf(), "node1");
  assertEquals(await memberOf("--clusterip", "10.0.0.5"), "node5");
  assertEquals(await memberOf("--clusterip", "10.0.0.1", "--context", "shop"), "node1");
  for (const other of ["work", "constructor"]) {
    assertEquals(
      await memberOf("--context", other),
      `There is no login "${other}" (shop): muster login --clusterip HOST:PORT --token @FILE`,
    );
  }
  const { cluster, ...again } = JSON.parse(
    (await muster(...login, "@/node/admin.token", "--json")).out,
  );
  assertEquals(again, { name: cluster.slice(0, 8), addresses: ["10.0.0.1:8001"] });
  await muster("context", "shop", "--delete");
  await muster("context", again.name, "--delete");
  assertEquals(
    await memberOf("--context", "shop"),
    'There is no login "shop" (none): muster login --clusterip HOST:PORT --token @FILE',
  );
  // Without a login this machine's own node is meant.
  assertEquals((await muster("members")).code, 3);
});

Deno.test("a plain cluster has no tokens to list, and says so", async () => {
  const machines = new SimulatedMachines();
  const at = ["--clusterip", "10.0.0.1"];
  await machines.node(1, [...at, "--makeMasterOnError", "--insecure"]);
  const { code, err } = await machines.run(["token", "list", ...at]);
  assertEquals([code, err], [
    4,
    "muster: This cluster is not secured: it has no tokens or CA. Create a secured cluster with " +
    "muster --secure --makeMasterOnError",
  ]);
});

Deno.test("a login saves the live voters, starting with those that were named", () => {
  const view = membersAnswer({ a: "alive", b: "alive", c: "dead", d: "suspect", e: "alive" });
  const { members } = view as MembersView;
  Object.assign(members[4] ?? {}, { role: "observer" });
  const at = (number: number) => `10.0.0.${number}:8001`;
  const found = voterAddresses(view as MembersView, [at(9), at(1), at(4)]);
  assertEquals(found, [at(1), at(0), at(9), at(4)]);
});

Deno.test("a login's voters are refreshed while few are known, and then hourly", async () => {
  const at = (number: number) => `10.0.0.${number}:8001`;
  const three = [at(0), at(1), at(2)];
  const HOUR_MS = 3_600_000;
  const table: [known: string[], ageMs: number, voters: number, learns: string[] | undefined][] = [
    [[at(0)], 0, 3, three],
    [[at(0)], 0, 1, undefined],
    [three, HOUR_MS - 100, 2, undefined],
    [three, HOUR_MS, 2, [at(0), at(1)]],
    // That they are the same is worth to be known, too: nobody looks for another hour.
    [three, HOUR_MS, 3, three],
    [[at(7)], HOUR_MS, 3, undefined],
  ];
  for (const [addresses, ageMs, voters, learns] of table) {
    const street = new Street([{ afterMs: 10 }, ...Array(7).fill("silent")]);
    street.clock.time = 2 * HOUR_MS;
    const saved = { addresses, token: "secret", seenAt: street.clock.time - ageMs };
    const before = { contexts: { shop: saved, work: { addresses: [], token: "other" } } };
    const files = new Map([[CONTEXTS, JSON.stringify(before)]]);
    const environment = (name: string) => name === "HOME" ? "/person" : undefined;
    const context = { ...filesIn(files), environment, ports: () => street.ports };
    const names = ["a", "b", "c"].slice(0, voters).map((name) => [name, "alive"]);
    const answer = membersAnswer(Object.fromEntries(names));
    const looking = lookUpVoters("shop", saved, context as unknown as CommandContext);
    await street.comesTo(looking, (link) => {
      for (const { type, id } of link.take()) {
        if (type === "members") link.receive({ ...answer, type, id });
      }
    });
    const after = JSON.parse(files.get(CONTEXTS) ?? "");
    const shop = learns === undefined
      ? saved
      : { ...saved, addresses: learns, seenAt: after.contexts.shop.seenAt };
    assertEquals(after, { ...before, contexts: { ...before.contexts, shop } });
    assertEquals(after.contexts.shop.seenAt === saved.seenAt, learns === undefined || ageMs === 0);
  }
});
