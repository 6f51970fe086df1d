import { assertEquals } from "@std/assert";
import {
  CLUSTER_VERSION,
  FRAME_BYTES,
  type JsonObject,
  VERSION_TAG,
} from "../../lib/base/core/mod.ts";
import { REQUESTS_PER_LINK } from "../../lib/cluster/admin/limits.ts";
import { frame, join } from "../support/feed.ts";
import { WireClient } from "../base/wire/wire_client.ts";
import { NodeUnderAttack } from "./node_under_attack.ts";

const TAGS = { [VERSION_TAG]: `${CLUSTER_VERSION}` };
const ROGUE = { id: "01939fd0-0000-7000-8000-00000000000b", name: "eve" };

/** Someone who dials as a member, and means no good. */
class Rogue implements Disposable {
  readonly control: WireClient;
  readonly #listener: Deno.TcpListener;
  readonly #node: JsonObject;
  readonly #dialled: WireClient[] = [];

  private constructor(listener: Deno.TcpListener, node: JsonObject, control: WireClient) {
    this.#listener = listener;
    this.#node = node;
    this.control = control;
  }

  /** Says hello, and no more. */
  static async greet(attacked: NodeUnderAttack, identity = ROGUE): Promise<Rogue> {
    const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const node = { ...identity, address: `127.0.0.1:${listener.addr.port}` };
    const hello = { role: "member", channel: "control", node };
    return new Rogue(listener, node, await WireClient.greet(attacked.port, hello));
  }

  get address(): unknown {
    return this.#node["address"];
  }

  /** Joins, as offering a service. */
  async join(service: string): Promise<void> {
    const member = { ...this.#node, tags: TAGS, services: [service] };
    await this.control.send({ type: "join", id: 1, member });
    assertEquals((await this.control.receive())?.["type"], "joined");
    // The node sees for itself who listens at the address.
    await this.accept();
  }

  /** Lets the node dial. */
  async accept(): Promise<WireClient> {
    const conn = await this.#listener.accept();
    const link = WireClient.over(conn);
    this.#dialled.push(link);
    const hello = await link.receive();
    const { cluster } = hello ?? {};
    await link.send({
      type: "welcome",
      protocol: 1,
      version: CLUSTER_VERSION,
      cluster,
      node: this.#node,
    });
    return link;
  }

  /** Lets the node dial, and answers its first call with the given message. */
  async answer(message: JsonObject): Promise<void> {
    const link = await this.accept();
    const call = await link.receive();
    await link.send({ ...message, id: call?.["id"] });
  }

  [Symbol.dispose](): void {
    for (const link of [this.control, ...this.#dialled]) link[Symbol.dispose]();
    this.#listener.close();
  }
}

Deno.test("a request's number as large as a frame does no harm", async () => {
  await using attacked = await NodeUnderAttack.start();
  for (const type of ["join", "gather", "members", "dance", "call"]) {
    using rogue = await Rogue.greet(attacked);
    const { length } = JSON.stringify({ type, id: "" });
    const answer = await rogue.control.ask({ type, id: "x".repeat(FRAME_BYTES - length) });
    assertEquals(answer?.["id"], undefined);
    await attacked.checkAnswers();
  }
  await attacked.checkUnharmed();
});

Deno.test("an error as large as a frame is passed on cut, and does no harm", async () => {
  await using attacked = await NodeUnderAttack.start();
  using rogue = await Rogue.greet(attacked);
  await rogue.join("evil");
  const large = "x".repeat(FRAME_BYTES - 100);
  using client = await WireClient.greet(attacked.port);
  const answered = rogue.answer({ type: "error", code: large, message: "m", retryable: true });
  const error = await client.ask({ type: "call", id: 1, service: "evil", node: "eve" });
  await answered;
  assertEquals(error, {
    type: "error",
    id: 1,
    code: "BAD_MESSAGE",
    message: "m",
    retryable: true,
  });
  await attacked.checkAnswers();
});

Deno.test("a peer that asks again and again to join is judged once at a time, and makes nobody dial more often", async () => {
  await using attacked = await NodeUnderAttack.start();
  using rogue = await Rogue.greet(attacked);
  {
    // The node dials the address's holder, which stays silent until the other joins are refused.
    using holder = await Rogue.greet(attacked, { id: ROGUE.id.replace(/b$/, "c"), name: "holder" });
    await holder.join("held");
    const member = { ...ROGUE, address: holder.address, tags: TAGS, services: [] };
    const asked = 50;
    const question = frame(JSON.stringify({ type: "join", id: 1, member }));
    await rogue.control.write(join(Array<Uint8Array>(asked).fill(question)));
    for (let count = 1; count < asked; count++) {
      assertEquals((await rogue.control.receive())?.["code"], "OVERLOADED");
    }
  }
  const codes = (await rogue.control.rest()).map(({ type, code }) => code ?? type);
  assertEquals(codes, ["ADDRESS_TAKEN", "bye"]);
  await attacked.checkUnharmed();
});

Deno.test("a member that answers nothing makes one link wait for so many answers and no more", async () => {
  await using attacked = await NodeUnderAttack.start();
  using rogue = await Rogue.greet(attacked);
  await rogue.join("evil");
  using client = await WireClient.greet(attacked.port);
  for (let id = 1; id <= REQUESTS_PER_LINK + 1; id++) {
    await client.send({ type: "rtt", id, from: "eve", to: "ada" });
  }
  const refused = await client.receive();
  assertEquals([refused?.["id"], refused?.["code"]], [REQUESTS_PER_LINK + 1, "OVERLOADED"]);
  await attacked.checkAnswers();
});
