import type { Address, ClusterId, Message } from "../../lib/base/core/mod.ts";
import { systemPorts } from "../../lib/base/io/mod.ts";
import { welcomeMessage } from "../../lib/base/transport/handshake.ts";
import { eventually } from "./eventually.ts";

/** A fake node that welcomes everybody, whichever cluster they ask for, and answers nothing. */
export class MuteNode implements AsyncDisposable {
  /** The cluster that it claims to be in. */
  cluster: ClusterId | undefined;
  readonly received: Message[] = [];
  readonly address: Address;
  readonly #asked = Promise.withResolvers<void>();
  /** Resolves at the first message that is not a hello. */
  readonly isAsked: Promise<void> = this.#asked.promise;
  readonly #listener: { close(): void };
  #openLinks = 0;

  constructor() {
    const { ids, network } = systemPorts();
    const self = { id: ids.next(), name: "mute", address: "127.0.0.1:1" };
    const listener = network.listen({ host: "127.0.0.1", port: 0 }, (link) => {
      this.#openLinks++;
      link.attach({
        closed: () => this.#openLinks--,
        message: (message) => {
          this.received.push(message);
          if (message.type !== "hello") return this.#asked.resolve();
          link.send(welcomeMessage(1, this.cluster, self, self.id));
        },
      });
    });
    this.address = listener.address;
    this.#listener = listener;
  }

  /** Fails unless the clients close their connections. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#listener.close();
    await eventually("every link has closed", () => this.#openLinks === 0);
  }
}
