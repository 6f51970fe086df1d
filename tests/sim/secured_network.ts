import {
  type Address,
  ClusterError,
  type DialHandler,
  HANDSHAKE_MS,
  type Link,
  type LinkSecurity,
  type Listener,
  type Message,
  type Millis,
  type Network,
  type NodeId,
  type Standing,
  type Timer,
} from "../../lib/base/core/mod.ts";
import type { Cryptography } from "../../lib/cluster/security/mod.ts";
import { type HostProcess, SimNetwork } from "../support/simulation/mod.ts";

/** The message in which each side shows its certificates, in the place of TLS. */
const SHOWN = "certificates";

/**
 * The simulated network with secured links: before anything else each side shows its certificates,
 * and judges those of the other as it does over TLS.
 */
export class SecuredNetwork implements Network {
  readonly token?: string;
  readonly #process: HostProcess;
  readonly #network: SimNetwork;
  readonly #security: LinkSecurity;
  readonly #cryptography: Pick<Cryptography, "factsOf">;

  /** The network as one process sees it, which shows and believes what `security` says. */
  constructor(
    process: HostProcess,
    security: LinkSecurity,
    cryptography: Pick<Cryptography, "factsOf">,
    token?: string,
  ) {
    if (token !== undefined) this.token = token;
    this.#process = process;
    this.#network = new SimNetwork(process);
    this.#security = security;
    this.#cryptography = cryptography;
  }

  listen(address: Address, accept: (link: Link) => void): Listener {
    return this.#network.listen(address, (link) => {
      // A node that is still to be let in has nothing to show itself with.
      if (this.#security.credentials.key === undefined) return link.close("no certificate yet");
      this.#shown(link, (message) => {
        if (message.type !== SHOWN) {
          link.send({ type: "refuse", code: "SECURED", message: "This cluster is secured" });
          return link.close();
        }
        link.send(this.#own());
        accept(standingAs(link, this.#judge(message, undefined)));
      }, () => {});
    });
  }

  dial(address: Address, timeout: Millis, handler: DialHandler, expected?: NodeId): Timer {
    const { clock } = this.#process;
    let made: Link | undefined;
    let timer: Timer | undefined;
    const dialling = this.#network.dial(address, timeout, {
      failed: (failure) => handler.failed(failure),
      connected: (link) => {
        made = link;
        const fail = (failure: Parameters<DialHandler["failed"]>[0]) => {
          timer?.cancel();
          link.attach({ message: () => {}, closed: () => {} });
          link.close();
          handler.failed(failure);
        };
        timer = clock.setTimer(timeout, () => fail({ kind: "timeout", message: "no handshake" }));
        link.send(this.#own());
        this.#shown(link, (message) => {
          const standing = this.#judge(message, { expected });
          if (standing instanceof ClusterError) {
            return fail({ kind: "rejected", message: standing.message, error: standing });
          }
          timer?.cancel();
          made = undefined;
          handler.connected(standingAs(link, standing));
        }, () => fail({ kind: "reset", message: "no secured connection" }));
      },
    });
    return {
      cancel: () => {
        dialling.cancel();
        timer?.cancel();
        made?.attach({ message: () => {}, closed: () => {} });
        made?.close();
      },
    };
  }

  #own(): Message {
    const { chain, trust } = this.#security.credentials;
    // TLS adds the authorities that a side trusts to what it shows.
    return { type: SHOWN, chain: chain === undefined ? "" : chain + trust.join("") };
  }

  /** Waits for what the other side shows. */
  #shown(link: Link, shown: (message: Message) => void, closed: () => void): void {
    const timer = this.#process.clock.setTimer(HANDSHAKE_MS, () => link.close("no handshake"));
    link.attach({
      message: (message) => {
        timer.cancel();
        shown(message);
      },
      closed: () => {
        timer.cancel();
        closed();
      },
    });
  }

  #judge(
    { type, chain }: Message,
    dialled: { readonly expected?: NodeId | undefined } | undefined,
  ): Standing | ClusterError {
    if (type !== SHOWN) return new ClusterError("NOT_SECURED", "That node is not secured");
    const certificates = String(chain).split("\n").filter((line) => line !== "");
    const facts = this.#cryptography.factsOf(certificates);
    const now = this.#process.clock.wallTime();
    const isAuthorized = facts.every(({ notAfter }) => now < notAfter);
    return this.#security.judge({ chain: facts, bytes: 0, isAuthorized }, dialled);
  }
}

function standingAs(link: Link, standing: Standing | ClusterError): Link {
  return Object.assign(link, { standing });
}
