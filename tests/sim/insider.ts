import type { Link, Message, Millis } from "../../lib/base/core/mod.ts";
import { LinkGuard } from "../../lib/cluster/security/mod.ts";
import { helloMessage } from "../../lib/base/transport/mod.ts";
import { hostOf, type HostProcess } from "../support/simulation/mod.ts";
import type { SecuredMember, SecuredWorld } from "./secured_world.ts";

/** Milliseconds between two calls over a link, and between two dials. */
const EVERY_MS: Millis = 40;

/** The service that is called with the number of the member that was asked: it notes who acts. */
export const ACT = "act";

/**
 * A machine that has a member's certificate and does not care for what it is told: it dials every
 * other member again and again, as that member, and calls it for as long as it is let.
 */
export class Insider {
  readonly #process: HostProcess;
  readonly #network;
  readonly #as: SecuredMember;
  #calls = 0;

  /** Has the certificate that a member has now. */
  constructor(cluster: SecuredWorld, as: SecuredMember) {
    this.#as = as;
    this.#process = cluster.outside();
    const { clock } = this.#process;
    const guard = new LinkGuard(cluster.certificates, () => clock.wallTime());
    guard.become(as.identity.current);
    this.#network = cluster.securedPorts(this.#process).network(guard);
  }

  /** Its machine, for cuts. */
  get number(): number {
    return this.#process.number;
  }

  /** Goes for a member from now on. */
  attack(number: number): void {
    const again = () => void this.#process.clock.setTimer(EVERY_MS, () => this.attack(number));
    this.#network.dial({ host: hostOf(number), port: 8001 }, 1_000, {
      failed: again,
      connected: (link) => this.#use(link, number, again),
    });
  }

  #use(link: Link, number: number, over: () => void): void {
    const { id, name, address, cluster } = this.#as.node;
    link.attach({ message: (message) => this.#answer(link, message), closed: over });
    const node = { id, name, address };
    link.send(helloMessage({ role: "member", channel: "data", cluster, node }));
    const call = () => {
      if (!link.send({ type: "call", id: ++this.#calls, service: ACT, body: number })) return;
      this.#process.clock.setTimer(EVERY_MS, call);
    };
    call();
  }

  #answer(link: Link, { type }: Message): void {
    if (type === "ping") link.send({ type: "pong" });
    if (type === "refuse") link.close("refused");
  }
}
