import { badRequest, ClusterError, messageOf, Semaphore } from "../../../base/core/mod.ts";
import { suggestion } from "../../../base/core/shapes/mod.ts";
import { ALERTS_OWNER } from "../../../hosting/secrets/mod.ts";
import { heldError } from "../../../cluster/state/mod.ts";
import { deliver, parseChannel, readChannel } from "../channels/mod.ts";
import type { AlertsDependencies } from "../dependencies.ts";
import type { AlertReply, AlertRequest, AlertsView, Silence, TestResult } from "../protocol/mod.ts";
import { CHANNELS, REQUESTS_WAITING, SILENCES } from "./limits.ts";
import type { AlertsMaster } from "./master.ts";
import { isHeartbeat, type StoredChannel, storedChannels } from "./stored_channels.ts";

/**
 * Serves the `muster alerts` commands on the master. Changes run one at a time. Test messages are
 * sent outside that lock, so that a slow channel does not block other requests.
 */
export class Requests {
  readonly #dependencies: AlertsDependencies;
  readonly #master: AlertsMaster;
  readonly #changes = new Semaphore(1);
  #inFlight = 0;

  constructor(dependencies: AlertsDependencies, master: AlertsMaster) {
    this.#dependencies = dependencies;
    this.#master = master;
  }

  async serve(request: AlertRequest): Promise<AlertReply> {
    await Promise.all([this.#dependencies.table.read(), this.#dependencies.secrets.refresh()]);
    if (request.op === "list") return this.#list();
    if (this.#inFlight >= REQUESTS_WAITING) {
      throw new ClusterError("OVERLOADED", "Too many requests about alerts are waiting");
    }
    this.#inFlight++;
    try {
      switch (request.op) {
        case "add":
          return await this.#add(request);
        case "test":
          return { results: await this.#test(request.name) };
        case "remove":
          return await this.#changes.run(() => this.#remove(request.name));
        case "silence":
          return { silences: await this.#changes.run(() => this.#silence(request)) };
      }
    } finally {
      this.#inFlight--;
    }
  }

  #list(): AlertsView {
    const { outbox } = this.#master.courier;
    const channels = storedChannels(this.#dependencies).map(({ name, channel, isExposed }) => {
      const { deliveredAt, failingSince, error, waiting } = outbox.recipient(name);
      const kind = channel?.kind ?? null;
      return { name, kind, deliveredAt, failingSince, error, waiting: waiting.length, isExposed };
    });
    const { table, hold } = this.#dependencies;
    const tracked = table.copy.record.ledger?.tracked ?? [];
    const firing = tracked.flatMap(({ id, sent }) => sent ? { id, message: sent.message } : []);
    return { channels, silences: this.#silences(), firing, isHeld: hold.isHeld };
  }

  async #add(request: AlertRequest<"add">): Promise<AlertReply<"add">> {
    const { node, hold, secrets } = this.#dependencies;
    const { courier, stopped } = this.#master;
    const { name } = request;
    // The test message gets the format that later ones will have.
    const channel = readChannel(parseChannel(request));
    // A cluster that was restored from a backup is held, and sends nothing, until `muster resume`.
    if (hold.isHeld) throw heldError("No test message is sent");
    this.#checkCanAdd(request);
    const test = courier.compose();
    const { caveat } = await deliver(node.ports.clock, channel, test, stopped).catch((error) => {
      const why = stopped.aborted ? "the master changed" : messageOf(error);
      const what = `The test from ${node.self.name} failed, so nothing was stored`;
      throw new ClusterError("FAILED", `${what}: ${why}`);
    });
    await this.#changes.run(async () => {
      this.#checkCanAdd(request);
      // If no channel has been getting alerts, the new one must hear of the problems already open.
      if (storedChannels(this.#dependencies).every(isHeartbeat)) this.#master.reset();
      await secrets.writer.set(ALERTS_OWNER, { [name]: JSON.stringify(channel) });
    });
    courier.outbox.delivered(name, test, test.at);
    courier.retryNow(name);
    await this.#master.save();
    const warning = caveat && `${caveat}: check that the test has arrived`;
    return { name, kind: channel.kind, ...warning && { warning } };
  }

  #checkCanAdd({ name, replace, kind }: AlertRequest<"add">): void {
    const all = storedChannels(this.#dependencies);
    const existing = all.find((each) => each.name === name);
    if (existing === undefined) {
      if (all.length < CHANNELS) return;
      throw new ClusterError("TOO_MANY", `A cluster can have ${CHANNELS} channels: remove one`);
    }
    if (!replace) throw badRequest(`The channel ${name} exists: give --replace, or another name`);
    if (isHeartbeat(existing) === (kind === "heartbeat")) return;
    throw badRequest(`${isHeartbeat(existing) ? "Give" : "Omit"} --heartbeat to replace ${name}`);
  }

  async #test(only: string | undefined): Promise<TestResult[]> {
    const { courier } = this.#master;
    if (this.#dependencies.hold.isHeld) throw heldError("No test message is sent");
    const channels = only === undefined ? this.#requireChannels() : [this.#channel(only)];
    return await Promise.all(channels.map(async (stored) => {
      const error = await courier.attempt(stored, courier.compose());
      if (error === undefined) courier.retryNow(stored.name);
      return { name: stored.name, error: error?.message ?? null };
    }));
  }

  async #remove(name: string): Promise<AlertReply<"remove">> {
    const { courier } = this.#master;
    await this.#dependencies.secrets.writer.delete(ALERTS_OWNER, this.#channel(name).name);
    const remaining = storedChannels(this.#dependencies).map((each) => each.name);
    courier.outbox.retain(remaining);
    courier.retryNow(name);
    if (remaining.length === 0) this.#master.reset();
    await this.#master.save();
    return { removed: name };
  }

  async #silence(request: AlertRequest<"silence">): Promise<Silence[]> {
    const { table, node } = this.#dependencies;
    const { durationMs, subject = null } = request;
    this.#requireChannels();
    const before = this.#silences();
    const silences = before.filter((each) => each.subject !== subject);
    if (subject !== null && silences.length === before.length) this.#checkSubject(subject);
    const until = Math.floor(node.ports.clock.wallTime()) + durationMs;
    if (durationMs > 0) silences.push({ subject, until });
    if (silences.length > SILENCES) {
      throw new ClusterError("TOO_MANY", `A cluster can have ${SILENCES} silences: end one`);
    }
    await table.propose({ type: "alerts-write", fields: { silences } });
    return silences;
  }

  /** Rejects an unknown subject, because a misspelled name would silence nothing. */
  #checkSubject(subject: string): void {
    const { membership, apps, table } = this.#dependencies;
    const known = [
      "backups",
      ...membership.members().map(({ name }) => name),
      ...apps.records.keys(),
      ...table.copy.record.ledger?.tracked.map((problem) => problem.subject.name) ?? [],
    ];
    if (known.includes(subject) || apps.records.has(subject.replace(/\/.+/, ""))) return;
    const reason = "No member, application or current problem has that name";
    throw badRequest(reason + suggestion(subject, known));
  }

  #silences(): Silence[] {
    const now = this.#dependencies.node.ports.clock.wallTime();
    return this.#dependencies.table.copy.record.silences.filter(({ until }) => until > now);
  }

  /** Returns all channels, or throws `BAD_REQUEST` if there are none. */
  #requireChannels(): StoredChannel[] {
    const all = storedChannels(this.#dependencies);
    if (all.length > 0) return all;
    throw badRequest("There are no channels: see muster alerts add --help");
  }

  #channel(name: string): StoredChannel {
    const found = this.#requireChannels().find((each) => each.name === name);
    if (found !== undefined) return found;
    throw badRequest(`There is no channel ${name}: see muster alerts list`);
  }
}
