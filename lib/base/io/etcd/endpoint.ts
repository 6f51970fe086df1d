import { StallMeter } from "../../core/mod.ts";
import {
  ETCD_CODES,
  type EtcdEndpointView,
  EtcdError,
  type EtcdMemberView,
  type EtcdStatusResponse,
  type EtcdStreams,
} from "../../etcd_protocol/mod.ts";
import { Connection, type EtcdTls } from "./connection.ts";
import { HostAddresses } from "./host_addresses.ts";

/** Each purpose has its own connection, so that large values cannot delay lease keep-alives. */
export type Purpose = "calls" | keyof EtcdStreams;

/** One address of etcd, with the connections to it. */
export class Endpoint {
  readonly address: string;
  /** Adds up the timeouts of requests that had little time. */
  readonly stall: StallMeter = new StallMeter(performance);
  readonly #tls: EtcdTls | undefined;
  readonly #connections = new Map<Purpose, Connection>();
  /** With `--allow-net=NAME`, Deno dials only addresses that it has looked up itself. */
  readonly #addresses = Deno.permissions.querySync({ name: "net" }).state === "granted"
    ? new HostAddresses()
    : undefined;
  #isUnresolved = false;
  #state: EtcdEndpointView["state"] = "untried";
  #lastError: string | undefined;
  #member: EtcdMemberView | undefined;

  /** Connections are opened lazily. */
  constructor(address: string, tls: EtcdTls | undefined) {
    this.address = address;
    this.#tls = tls;
  }

  get view(): EtcdEndpointView {
    const isUnresolved = this.#isUnresolved || this.#connections.get("calls")?.isResolving;
    return {
      address: this.address,
      state: this.#state,
      ...this.#lastError !== undefined && { lastError: this.#lastError },
      ...isUnresolved && { isUnresolved },
      ...this.#member !== undefined && { member: this.#member },
    };
  }

  /** Whether it did not answer when it was last needed. */
  get isFailing(): boolean {
    return this.#state === "silent" || this.#state === "refused";
  }

  /** The connection for that purpose, a new one if there is none that takes requests. */
  connection(purpose: Purpose): Connection {
    const open = this.#connections.get(purpose);
    if (open !== undefined && !open.isOver) return open;
    const made: Connection = new Connection(this.address, this.#tls, (error, isSilent) => {
      // A connection that was already replaced says nothing about the endpoint.
      if (this.#connections.get(purpose) !== made) return;
      this.#connections.delete(purpose);
      this.#isUnresolved = made.isResolving;
      this.#addresses?.demote(made.peer);
      this.fail(error, isSilent);
    }, this.#addresses);
    this.#connections.set(purpose, made);
    return made;
  }

  /** Drops a failing connection, if the name has another address to try. */
  moveOn(connection: Connection, error: EtcdError): void {
    if (connection.isOver || !this.#addresses?.demote(connection.peer)) return;
    // Other requests in flight may have been applied, so they must not fail with this refusal.
    connection.lose(new EtcdError(ETCD_CODES.UNAVAILABLE, `${connection.peer}: ${error.message}`));
  }

  /** Records a response. */
  answer(): void {
    this.#state = "answers";
    this.#isUnresolved = false;
  }

  /** Records a status response. */
  tell({ header, leader, version, errors }: EtcdStatusResponse): void {
    this.answer();
    // Each alarm string also contains the id of the member that raised it.
    const alarms = new Set(errors.map((text) => /alarm:(\w+)/.exec(text)?.[1] ?? text.trim()));
    this.#member = { isLeader: leader === header.memberId, version, alarms: [...alarms] };
  }

  /** Records a failure. After a timeout it pings the endpoint's other connections too. */
  fail(error: EtcdError, isSilent: boolean): void {
    this.#state = isSilent ? "silent" : "refused";
    this.#lastError = error.message;
    this.#member = undefined;
    if (isSilent) { for (const connection of this.#connections.values()) connection.ask(); }
  }

  close(error: EtcdError): void {
    for (const connection of [...this.#connections.values()]) connection.lose(error);
  }
}
