import { ClusterError, messageOf, otherMaster } from "../../base/core/mod.ts";
import type { NodeContext, Part, SystemServices } from "../../base/part/mod.ts";
import type { ServedCall } from "../../base/rpc/mod.ts";
import { ALERTS_OWNER } from "../../hosting/secrets/mod.ts";
import type { ChannelsReport } from "../health/mod.ts";
import { ALERTS_TABLE } from "./alerts_table.ts";
import type { AlertsDependencies, AlertsParts } from "./dependencies.ts";
import {
  ALERT_OPERATIONS,
  type AlertReply,
  type AlertRequest,
  ALERTS_REQUEST_MS,
  ALERTS_SERVICE,
} from "./protocol/mod.ts";
import type { Sender } from "./sending/mod.ts";
import {
  ALERTS_MASTER_SERVICE,
  ALERTS_PROBE_SERVICE,
  ALERTS_REPORT_SERVICE,
  ALERTS_VOTER_SERVICE,
} from "./services.ts";

/**
 * The node component for alerts, in a secured cluster. It registers their services, and loads the
 * sending code on demand, so a cluster without alert channels runs no timers for it.
 */
export class Alerts implements Part {
  /** The component's name. */
  readonly name = "alerts";
  /** The services. No reply includes a channel's URL, which contains credentials. */
  readonly services: SystemServices = {
    ...ALERTS_SERVICE.offer((request, call: ServedCall) => this.#relay(request, call)),
    ...ALERTS_MASTER_SERVICE.offer((request, call: ServedCall) => this.#serve(request, call)),
    ...ALERTS_REPORT_SERVICE.offer((_, { signal }: ServedCall) => this.#report(signal)),
    ...ALERTS_PROBE_SERVICE.offer(async () => {
      const { consensus, table } = this.#dependencies;
      if (!consensus.isLeading) throw otherMaster(consensus.leader);
      await table.read();
      return null;
    }),
    ...ALERTS_VOTER_SERVICE.offer(async () => (await this.#sender)?.majority.status ?? "connected"),
  };
  readonly #dependencies: AlertsDependencies;
  readonly #stopped = new AbortController();
  #sender: Promise<Sender> | undefined;

  /**
   * Starts sending once there is a channel: a destination, such as a webhook, which is stored as a
   * secret. `onChange` also fires for the secrets that are loaded at a restart.
   */
  constructor(node: NodeContext, below: AlertsParts) {
    this.#dependencies = { ...below, node, table: below.state.table(ALERTS_TABLE) };
    below.secrets.onChange.subscribe((owner) => {
      if (owner !== ALERTS_OWNER) return;
      this.#load().then((sender) => sender.wake(), (error) => {
        const message = `Cannot send alerts: ${messageOf(error)}`;
        node.events.emit({ event: "warning", code: "ALERT_FAILED", message });
      });
    });
  }

  /** Cancels the deliveries in flight. The next master sends those messages again. */
  stop(): void {
    this.#stopped.abort();
  }

  #relay(request: AlertRequest, { principal, signal }: ServedCall): Promise<AlertReply> {
    const { node, state: { leaderCalls } } = this.#dependencies;
    const { op } = request;
    if (ALERT_OPERATIONS[op].audited) {
      const action = { principal: principal ?? null, request: `alerts ${op}`, status: 202 };
      node.events.emit({ event: "action", ...action });
    }
    return ALERTS_MASTER_SERVICE.call(
      request,
      (service, body) => leaderCalls.call(service, body, ALERTS_REQUEST_MS, signal, op === "list"),
    );
  }

  /**
   * Serves a relayed request on the master. The relaying member has checked the client's rights,
   * and except for `list`, only members that are eligible to be voters are trusted to do that.
   */
  async #serve(request: AlertRequest, { from }: ServedCall): Promise<AlertReply> {
    const { keys } = this.#dependencies;
    await keys.refresh();
    if (request.op !== "list" && !keys.mayVote(String(from))) {
      throw new ClusterError("FORBIDDEN", "Ask a member that may vote");
    }
    return await (await this.#load()).serve(request);
  }

  /**
   * Builds the `ChannelsReport`: each channel's status, and the silences. A member that does not
   * replicate the state asks the master for it.
   */
  async #report(signal: AbortSignal): Promise<ChannelsReport> {
    const { consensus, state, secrets, table } = this.#dependencies;
    if (!consensus.hasCopyHere) {
      return await ALERTS_REPORT_SERVICE.call(
        null,
        (service, body) => state.leaderCalls.call(service, body, ALERTS_REQUEST_MS, signal, true),
      );
    }
    const { recipients, silences } = table.copy.record;
    const channels = secrets.own(ALERTS_OWNER).map(({ name, isExposed = false }) => {
      const { failingSince, error } = recipients.find((each) => each.name === name) ?? {};
      const { kind } = JSON.parse(secrets.ownValue(ALERTS_OWNER, name) ?? "{}");
      const isHeartbeat = kind === "heartbeat";
      return {
        name,
        isExposed,
        isHeartbeat,
        ...failingSince && error ? { failingSince, error } : {},
      };
    });
    return { channels, silences: silences.map(({ subject, until }) => ({ subject, until })) };
  }

  #load(): Promise<Sender> {
    return this.#sender ??= import("./sending/mod.ts")
      .then(({ Sender }) => new Sender(this.#dependencies, this.#stopped.signal));
  }
}
