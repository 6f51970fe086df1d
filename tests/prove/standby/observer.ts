/** Polls the master's view of the volumes. `muster volume list` each time would take a core. */
import { setTimeout as delay } from "node:timers/promises";
import { parseTypedAddress } from "../../../lib/base/core/mod.ts";
import { clientPorts } from "../../../lib/base/io/mod.ts";
import { factsOf, tlsNetwork } from "../../../lib/base/io/tls/client/mod.ts";
import { readMembersView } from "../../../lib/base/wire/mod.ts";
import { AppClient } from "../../../lib/cli/commands/apps/mod.ts";
import type {
  StandbyFailover,
  StandbyView,
  VolumeView,
} from "../../../lib/hosting/apps/protocol/mod.ts";
import { portsWithToken, tokenOf } from "../../../lib/messaging/client/mod.ts";
import { MEMBER_HOSTS } from "../support/network_lab.ts";
import { APP } from "./application.ts";

const POLL_MS = 500;
const REQUEST_MS = 10_000;

export class Observer implements AsyncDisposable {
  readonly apps: AppClient;
  /** The default volumes in the last answer; empty if the last request failed. */
  volumes: readonly VolumeView[] = [];
  /** When that request was sent, in Unix milliseconds. */
  askedAt = 0;
  /** Every failover that it has seen, by its time. */
  readonly failovers: Map<number, StandbyFailover> = new Map();
  readonly #over = new AbortController();
  readonly #polling: Promise<void>;

  private constructor(apps: AppClient, log: (line: string) => void) {
    this.apps = apps;
    this.#polling = this.#poll(log);
  }

  /** Connects with an admin token, and logs each change of the view. */
  static async connect(token: string, log: (line: string) => void): Promise<Observer> {
    const secured = { cryptography: { factsOf }, network: tlsNetwork };
    const ports = await portsWithToken(secured, clientPorts(), tokenOf(token, "admin"));
    const addresses = MEMBER_HOSTS.map((host) => parseTypedAddress(host));
    return new Observer(await AppClient.connect({ ports, addresses, timeoutMs: 60_000 }), log);
  }

  get standby(): StandbyView | undefined {
    return this.volumes[0]?.standby;
  }

  /** The master's name. */
  async master(): Promise<string | undefined> {
    const reply = await this.apps.client.request({ type: "members" }, { timeoutMs: REQUEST_MS });
    return readMembersView(reply).members.find(({ role }) => role === "master")?.name;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#over.abort();
    await this.#polling;
    await this.apps[Symbol.asyncDispose]();
  }

  async #poll(log: (line: string) => void): Promise<void> {
    const { signal } = this.#over;
    for (let logged = ""; !signal.aborted; await delay(POLL_MS)) {
      const askedAt = Date.now();
      this.volumes = await this.apps.ask({ op: "volumes", app: APP }, REQUEST_MS, signal)
        .then(({ volumes }) => volumes.filter(({ kind }) => kind !== "source"), () => []);
      this.askedAt = askedAt;
      const { failover, state, member, problem, pausedMs, isInSync } = this.standby ?? {};
      if (failover) this.failovers.set(failover.at, failover);
      const volumes = this.volumes.map(({ copies, movingTo, moveFailure, problem }) =>
        [copies.map((it) => `${it.member.name} ${it.state}`), movingTo, moveFailure, problem].join()
      );
      const line = JSON.stringify({
        state,
        on: member?.name,
        isInSync,
        pausedMs,
        problem,
        failover,
        volumes,
      });
      if (line !== logged) log(`view ${line}`);
      logged = line;
    }
  }
}
