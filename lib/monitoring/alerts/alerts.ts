import { ClusterError, type Json, messageOf, otherMaster, SEE_NEEDS } from "../../base/core/mod.ts";
import type { NodeContext, Part, SystemServices } from "../../base/part/mod.ts";
import type { ServedCall } from "../../base/rpc/mod.ts";
import { ALERTS_OWNER } from "../../hosting/secrets/mod.ts";
import { ALERTS_TABLE } from "./alerts_table.ts";
import {
  ALERTS_MASTER_SERVICE,
  ALERTS_PROBE_SERVICE,
  ALERTS_REPORT_SERVICE,
  ALERTS_VOTER_SERVICE,
  type AlertsDependencies,
  type AlertsParts,
} from "./dependencies.ts";
import {
  ALERT_OPERATIONS,
  ALERTS_REQUEST_MS,
  ALERTS_SERVICE,
  needsOfAlertRequest,
  parseAlertRequest,
} from "./protocol/mod.ts";
import type { Sender } from "./sending/mod.ts";

/**
 * The node component for alerts, in a secured cluster. It registers their services, and loads the
 * sending code on demand, so a cluster without alert channels runs no timers for it.
 */
export class Alerts implements Part {
  /** The component's name. */
  readonly name = "alerts";
  /** The services. No reply includes a channel's URL, which contains credentials. */
  readonly services: SystemServices = {
    [ALERTS_SERVICE]: {
      from: "anyone",
      needs: (body) => needsOfAlertRequest(parseAlertRequest(body)),
      token: "direct",
      serve: (body, call) => this.#relay(body, call),
    },
    [ALERTS_MASTER_SERVICE]: {
      from: "member",
      serve: async (body, call) => await this.#serve(body, call) as Json,
    },
    [ALERTS_REPORT_SERVICE]: {
      from: "anyone",
      needs: () => SEE_NEEDS,
      serve: (_, { signal }) => this.#report(signal),
    },
    [ALERTS_PROBE_SERVICE]: {
      from: "member",
      serve: async () => {
        const { consensus, table } = this.#dependencies;
        if (!consensus.isLeading) throw otherMaster(consensus.leader);
        await table.read();
        return null;
      },
    },
    [ALERTS_VOTER_SERVICE]: {
      from: "member",
      serve: async () => (await this.#sender)?.majority.status ?? "connected",
    },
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

  /**
   * Makes an empty write to mark the table as used, so that Muster versions without alerts cannot
   * be members. Adding a channel has the same effect. The master calls this when it restores a
   * backup that has channels.
   */
  async enable(): Promise<void> {
    await this.#dependencies.table.propose({ type: "alerts-write", fields: {} });
  }

  /** Cancels the deliveries in flight. The next master sends those messages again. */
  stop(): void {
    this.#stopped.abort();
  }

  #relay(body: Json, { principal, signal }: ServedCall): Promise<Json> {
    const { node, state: { leaderCalls } } = this.#dependencies;
    const { op } = parseAlertRequest(body);
    if (ALERT_OPERATIONS[op].audited) {
      const request = `alerts ${op}`;
      node.events.emit({ event: "action", principal: principal ?? null, request, status: 202 });
    }
    return leaderCalls.call(ALERTS_MASTER_SERVICE, body, ALERTS_REQUEST_MS, signal, op === "list");
  }

  /**
   * Serves a relayed request on the master. The relaying member has checked the client's rights,
   * and except for `list`, only members that are eligible to be voters are trusted to do that.
   */
  async #serve(body: Json, { from }: ServedCall): Promise<object> {
    const { keys } = this.#dependencies;
    const request = parseAlertRequest(body);
    await keys.refresh();
    if (request.op !== "list" && !keys.mayVote(String(from))) {
      throw new ClusterError("FORBIDDEN", "Ask a member that may vote");
    }
    return await (await this.#load()).serve(request);
  }

  /**
   * Builds the `ChannelsReport`: each channel's status, the silences, and when each open problem
   * began. A member that does not replicate the state asks the master for it.
   */
  async #report(signal: AbortSignal): Promise<Json> {
    const { consensus, state, secrets, table } = this.#dependencies;
    if (!consensus.hasCopyHere) {
      return await state.leaderCalls.call(
        ALERTS_REPORT_SERVICE,
        null,
        ALERTS_REQUEST_MS,
        signal,
        true,
      );
    }
    const { recipients, ledger, silences } = table.copy.record;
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
    const open = ledger?.tracked.filter(({ goneSince }) => goneSince === null) ?? [];
    return {
      channels,
      since: Object.fromEntries(open.map(({ id, since }) => [id, since])),
      silences: silences.map(({ subject, until }) => ({ subject, until })),
    };
  }

  #load(): Promise<Sender> {
    return this.#sender ??= import("./sending/mod.ts")
      .then(({ Sender }) => new Sender(this.#dependencies, this.#stopped.signal));
  }
}
