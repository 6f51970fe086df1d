import { assert, assertEquals } from "@std/assert";
import {
  CLUSTER_VERSION,
  formatAddress,
  type Link,
  type LinkFailure,
  type Message,
  parseAddress,
  VERSION_TAG,
} from "../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { securedPorts } from "../../../lib/base/io/tls/mod.ts";
import type { Node } from "../../../lib/node/mod.ts";
import {
  LinkGuard,
  type MemberCertificate,
  type Token,
} from "../../../lib/cluster/security/mod.ts";
import { askAdmission } from "../../../lib/cluster/security/ask_admission.ts";
import { helloMessage, welcomeMessage } from "../../../lib/base/transport/mod.ts";
import { Recorder } from "../../base/io/recorder.ts";
import { until } from "../../base/io/until.ts";

/** A node that was let in without a vote, and says whatever it likes over links of its own. */
export class Rogue {
  readonly certificate: MemberCertificate;
  readonly #network;

  private constructor(certificate: MemberCertificate) {
    const { cryptography, network } = securedPorts();
    const guard = new LinkGuard(cryptography, Date.now);
    guard.become(certificate);
    this.certificate = certificate;
    this.#network = network(guard);
  }

  static async admitted(token: Token, member: Pick<Node, "address">): Promise<Rogue> {
    const { cryptography, network } = securedPorts();
    const ports = systemPorts();
    const guard = new LinkGuard(cryptography, Date.now, token.pin);
    const world = { clock: ports.clock, network: network(guard) };
    const addresses = [parseAddress(member.address)];
    const id = ports.ids.next();
    const pair = await cryptography.newKeyPair();
    return new Rogue(await askAdmission(world, cryptography, addresses, token, id, 5_000, pair));
  }

  /** What it is answered to that, after a hello; or to the hello, if that is refused. */
  async say(
    member: Node,
    id: string | undefined,
    ...messages: Message[]
  ): Promise<Message | undefined> {
    const answer = await new Promise<Link | LinkFailure>((resolve) => {
      const handler = { connected: resolve, failed: resolve };
      this.#network.dial(parseAddress(member.address), 5_000, handler);
    });
    assert("attach" in answer, JSON.stringify(answer));
    const recorder = new Recorder(answer);
    recorder.onMessage = () => answer.batch = true;
    const { cluster } = this.certificate;
    const node = { id: id ?? "", name: "rogue", address: "127.0.0.1:1" };
    // Without an id it says that it is a program.
    answer.send(
      id === undefined
        ? helloMessage({ role: "client", channel: "data" })
        : helloMessage({ role: "member", channel: "control", cluster, node }),
    );
    for (const message of messages) answer.send(message);
    const isAnswer = ({ type }: Message) =>
      ["ack", "admit", "joined", "reply", "error", "refuse"].includes(type);
    await until(() => recorder.messages.some(isAnswer), "an answer");
    answer.close();
    await until(() => recorder.isOver, "the end");
    return recorder.messages.find(isAnswer);
  }

  /**
   * Becomes a live member that keeps no link: it answers each probe, and hangs up.
   *
   * @returns the messages that others send it.
   */
  async lurk(member: Node): Promise<{ heard: Message[]; stop: () => void }> {
    const heard: Message[] = [];
    const { id } = this.certificate;
    const tags = { "muster.folder": "yes", [VERSION_TAG]: `${CLUSTER_VERSION}` };
    const joining = { id, name: "rogue", tags, services: [] };
    let incarnation = 1;
    const { address, stop } = this.listen((link, message) => {
      heard.push(message);
      const { type, sequence } = message;
      if (type !== "probe") return;
      // Whose link breaks is suspect until it says that it is alive.
      const alive = { ...joining, incarnation: ++incarnation, state: "alive" };
      link.send({ type: "ack", sequence, target: id, gossip: [{ ...alive, address }] });
      link.send({ type: "bye", reason: "nothing more to say" });
      link.close("nothing more to say");
    });
    const request = { type: "join", id: 1, member: { ...joining, address, incarnation } };
    const answer = await this.say(member, id, request);
    assertEquals(answer?.type, "joined");
    return { heard, stop };
  }

  /** Takes links as a member does, and answers what comes over them as it likes. */
  listen(answer: (link: Link, message: Message) => void): { address: string; stop: () => void } {
    const { cluster, id } = this.certificate;
    const listener = this.#network.listen({ host: "127.0.0.1", port: 0 }, (link) => {
      const recorder = new Recorder(link);
      recorder.onMessage = (message) => {
        const self = { id, name: "rogue", address };
        if (message.type !== "hello") return answer(link, message);
        link.send(welcomeMessage(1, cluster, self, id));
        link.batch = true;
      };
    });
    const address = formatAddress(listener.address);
    return { address, stop: () => listener.close() };
  }
}
