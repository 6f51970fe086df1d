import {
  APPLICATIONS,
  type AppReply,
  type AppRequest,
  wholeList,
} from "../../../hosting/apps/protocol/mod.ts";
import { FailoverClient } from "../../../messaging/client/mod.ts";
import type { ClusterError, Millis } from "../../../base/core/mod.ts";
import type { Send } from "../../../base/core/shapes/mod.ts";
import type { ClusterTarget } from "../../access/with_client.ts";
import { APP_REQUEST_MS } from "./limits.ts";

/** A typed client of the master's applications service. It connects through any member. */
export class AppClient implements AsyncDisposable {
  /** The underlying connection, which fails over to other members. */
  readonly client: FailoverClient;
  /** Cancels the requests that have no signal of their own. */
  readonly signal: AbortSignal;
  readonly #timeoutMs: Millis;

  protected constructor(
    client: FailoverClient,
    timeoutMs: Millis = APP_REQUEST_MS,
    signal: AbortSignal = new AbortController().signal,
  ) {
    this.client = client;
    this.signal = signal;
    this.#timeoutMs = timeoutMs;
  }

  /** Connects, or throws `NO_CLUSTER`. */
  static async connect({ ports, addresses, timeoutMs }: ClusterTarget): Promise<AppClient> {
    const client = await FailoverClient.connect(ports, addresses, { withinMs: timeoutMs });
    return new AppClient(client, timeoutMs);
  }

  /** Sends a request to the master, repeating it for up to `timeoutMs`. */
  async ask<Request extends AppRequest>(
    request: Request,
    timeoutMs: Millis = this.#timeoutMs,
    signal: AbortSignal = this.signal,
    onFailure: (error: ClusterError) => void = () => {},
  ): Promise<AppReply<Request["op"]>> {
    // `follow` is a long poll: the master may wait this long for a rollout to change.
    const waitMs = request.op === "follow" ? request.waitMs : 0;
    const patience = { timeoutMs, signal, onFailure };
    const send: Send = (service, body) => this.client.askMaster(service, body, patience, waitMs);
    if (request.op === "list") return await wholeList(send) as AppReply<Request["op"]>;
    return await APPLICATIONS.call<Request["op"]>(request, send);
  }

  /** Sends likewise to another service of the master, which may hold a request for `waitMs`. */
  toMaster(timeoutMs: Millis = this.#timeoutMs, waitMs?: Millis): Send {
    const patience = { timeoutMs, signal: this.signal };
    return (service, body) => this.client.askMaster(service, body, patience, waitMs);
  }

  /** Disconnects. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.client[Symbol.asyncDispose]();
  }
}
