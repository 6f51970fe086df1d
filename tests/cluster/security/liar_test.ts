import { assert, assertEquals } from "@std/assert";
import type { JsonObject, Link, Message, Millis } from "../../../lib/base/core/mod.ts";
import { admissionProof, LinkGuard, renewalRequest } from "../../../lib/cluster/security/mod.ts";
import { COMMAND_FAULTS } from "../../../lib/cluster/security/security_commands.ts";
import { hostOf } from "../../support/simulation/mod.ts";
import { helloMessage } from "../../../lib/base/transport/mod.ts";
import { type SecuredMember, SecuredWorld } from "../../sim/secured_world.ts";

const ASK_MS: Millis = 2_000;
/** Lies of one story, one every tenth of a second. */
const LIES = 50;

/** A member that says what it likes to others, over links of its own. */
class Liar {
  readonly #cluster: SecuredWorld;
  readonly #as: SecuredMember;
  readonly #links = new Map<number, Promise<Link>>();
  readonly #answers = new Map<unknown, (answer: Message) => void>();
  #asked = 0;

  constructor(cluster: SecuredWorld, as: SecuredMember) {
    this.#cluster = cluster;
    this.#as = as;
  }

  /** Says something to a member, as the member that it is. */
  async say(number: number, message: Message): Promise<void> {
    const linking = this.#links.get(number) ?? this.#dial(number);
    this.#links.set(number, linking);
    const link = await this.#cluster.world.complete(linking, ASK_MS, "a link");
    link.send(message);
  }

  /** What a member answers to a request of the liar. */
  async ask(number: number, request: Message): Promise<Message> {
    const id = ++this.#asked;
    const answer = new Promise<Message>((resolve) => this.#answers.set(id, resolve));
    await this.say(number, { ...request, id });
    return await this.#cluster.world.complete(answer, ASK_MS, "an answer");
  }

  #dial(number: number): Promise<Link> {
    const process = this.#cluster.outside();
    const guard = new LinkGuard(this.#cluster.certificates, () => process.clock.wallTime());
    guard.become(this.#as.identity.current);
    const network = this.#cluster.securedPorts(process).network(guard);
    const { id, name, address, cluster } = this.#as.node;
    return new Promise((resolve, reject) => {
      const connected = (link: Link) => {
        link.attach({
          message: (message) => this.#answers.get(message["id"])?.(message),
          closed: () => this.#links.delete(number),
        });
        const node = { id, name, address };
        link.send(helloMessage({ role: "member", channel: "control", cluster, node }));
        resolve(link);
      };
      network.dial({ host: hostOf(number), port: 8001 }, 1_000, { connected, failed: reject });
    });
  }
}

Deno.test("one lying member cannot remove others or take their votes", async () => {
  const cluster = await SecuredWorld.of(3, 2, 11);
  const { world } = cluster;
  const liar = new Liar(cluster, cluster.member(5));
  const victims = cluster.running.filter(({ number }) => number !== 5);
  const ends = victims.map(({ node, number }) => node.stopped.then(() => number));
  let ended: number | undefined;
  void Promise.race(ends).then((number) => ended = number);
  const voters = () => cluster.member(4).node.statusView()["voters"] as unknown[];
  let incarnation = 1;
  for (let lie = 0; lie < LIES; lie++) {
    const [state, more] = [["left", { forced: true }], ["left", {}], ["dead", {}]][lie % 3] as [
      string,
      JsonObject,
    ];
    incarnation += 7;
    const gossip = victims.map(({ node: { id, name, address } }) => ({
      ...{ id, name, address, tags: {}, services: [], state, incarnation, ...more },
    }));
    for (const { number } of victims) await liar.say(number, { type: "gossip", gossip });
    await world.run(100);
    assertEquals(
      [ended, voters().length],
      [undefined, 3],
      `after ${state} ${JSON.stringify(more)}`,
    );
  }
  const isWhole = () =>
    victims.every(({ node }) =>
      victims.every(({ node: { id } }) =>
        node.members.find((member) => member.id === id)?.state === "alive"
      )
    );
  assert(await world.runUntil(isWhole, 10_000) !== undefined, "all are alive to all");
  const { refutations } = cluster.member(1).node.statusView()["counters"] as JsonObject;
  assert(refutations as number >= LIES / 2, "it was lied about");
});

Deno.test("no member changes who may do what by a command to the shared state", async () => {
  const cluster = await SecuredWorld.of(1, 1, 12);
  const voter = cluster.member(1);
  const { authorities, tokens, issued, removed } = await tableOf(cluster);
  const types = [...Object.keys(COMMAND_FAULTS), "expire", "advance"];
  for (const from of [voter, cluster.member(2)]) {
    const liar = new Liar(cluster, from);
    for (const type of types) {
      const command = {
        type,
        id: "x",
        node: voter.node.id,
        at: 1,
        name: "admin",
        rules: ["admin"],
      };
      for (const service of ["muster.state", "muster.kv"]) {
        // A member has no link to itself.
        if (from === voter) break;
        const alone = await liar.ask(1, { type: "call", service, body: { op: "apply", command } });
        const then = [{ ...command, key: "a", value: 1 }];
        const whole = { op: "apply", command: { type: "transaction", then } };
        const within = await liar.ask(1, { type: "call", service, body: whole });
        for (const answer of [alone, within]) {
          const { ok } = (answer["body"] ?? { ok: false }) as JsonObject;
          assertEquals(ok, false, `${type}: ${JSON.stringify(answer)}`);
        }
      }
    }
  }
  assertEquals(await tableOf(cluster), { authorities, tokens, issued, removed });
});

/** What the cluster says of its security. */
async function tableOf(cluster: SecuredWorld): Promise<JsonObject> {
  const { authorities } = await cluster.operate({ op: "ca-status" }) as JsonObject;
  const { tokens } = await cluster.operate({ op: "token-list" }) as JsonObject;
  const { roles } = await cluster.operate({ op: "role-list" }) as JsonObject;
  const { removed } = cluster.member(1).node.statusView()["security"] as JsonObject;
  return { authorities, tokens, issued: roles, removed } as JsonObject;
}

Deno.test("a request to be let in is worth nothing with another key, name or token", async () => {
  const cluster = await SecuredWorld.of(1, 1, 13);
  const { certificates, world } = cluster;
  const token = await cluster.token("join");
  const request = await certificates.newRequest(await certificates.newKeyPair());
  const node = world.nextId();
  const proof = admissionProof(certificates, certificates.digest(token.secret), node, request);
  const other = await certificates.newRequest(await certificates.newKeyPair());
  const voter = await cluster.token("voter");
  const sound = { op: "admit", token: token.id, proof, node, request };
  const liar = new Liar(cluster, cluster.member(2));
  const codeOf = async (body: JsonObject) =>
    (await liar.ask(1, { type: "call", service: "muster.admission", body }))["code"];
  for (const changed of [{ request: other }, { node: world.nextId() }, { token: voter.id }]) {
    assertEquals(await codeOf({ ...sound, ...changed }), "TOKEN_INVALID", JSON.stringify(changed));
  }
  assertEquals(await codeOf(sound), undefined);
});

Deno.test("a voter that answers nothing is removed, and comes back to hear of it", async () => {
  const cluster = await SecuredWorld.of(3, 1, 14);
  const { world } = cluster;
  const gone = cluster.running.find((each) => each.number <= 3 && each !== cluster.master);
  assert(gone !== undefined);
  gone.process.pause();
  await cluster.remove(gone);
  const { node } = cluster.member(4);
  const isGone = () => !(node.statusView()["voters"] as string[]).includes(gone.node.id);
  assert(await world.runUntil(isGone, 2_000) !== undefined, "it has no vote");
  gone.process.resume();
  const { error } = await world.complete(gone.node.stopped, 10_000, "its end");
  assertEquals(error?.code, "REMOVED");
});

Deno.test("a removal lists the members that have not confirmed it", async () => {
  const cluster = await SecuredWorld.of(3, 2, 15);
  const { world } = cluster;
  const remove = async (number: number) => {
    const { node } = cluster.master as SecuredMember;
    const removing = node.removeMember(cluster.member(number).node.id);
    return await world.complete(removing, 10_000, "a removal") as unknown as JsonObject;
  };
  const startedAt = world.now;
  const { unheard, knewAuthority } = await remove(5);
  assertEquals([unheard, knewAuthority], [[], false]);
  assert(world.now < startedAt + 1_000, `after ${world.now - startedAt} ms`);
  const [deaf] = cluster.running.filter((each) => each.number <= 3 && each !== cluster.master);
  deaf?.process.pause();
  assertEquals((await remove(4))["unheard"], [deaf?.node.name]);
});

Deno.test("a member that keeps requesting renewals does not starve others", async () => {
  const cluster = await SecuredWorld.of(1, 2, 16);
  const { certificates, world } = cluster;
  const greedy = cluster.member(2);
  const liar = new Liar(cluster, greedy);
  const pair = await certificates.newKeyPair();
  const wish = await renewalRequest(certificates, greedy.identity.current, pair);
  const body = { op: "renew", ...wish };
  for (let id = 1_000; id < 1_500; id++) {
    await liar.say(1, { type: "call", id, service: "muster.admission", body });
  }
  const { identity, node } = cluster.member(3);
  const own = await renewalRequest(certificates, identity.current, await identity.keyPairToCome());
  const asking = node.call("muster.admission", { op: "renew", ...own }, {
    node: cluster.member(1).node.id,
  });
  const answer = await world.complete(asking, 1_000, "a renewal") as JsonObject;
  assertEquals(answer["kind"], "node");
});
