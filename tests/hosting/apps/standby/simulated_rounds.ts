/** Rounds on simulated machines, where each volume has one file, `count`. */
import { sleep } from "../../../../lib/base/core/mod.ts";
import type * as real from "../../../../lib/hosting/apps/standby/rounds/mod.ts";
import type { MemoryFileSystem } from "../files/memory_file_system.ts";

/** How long a round's files take to arrive. */
export const ROUND_MS = 500;

type Sent = { capturedAt: number; followsCrash: boolean; counts: [name: string, count: string][] };

class Side {
  readonly files: MemoryFileSystem;
  constructor(readonly dependencies: real.RoundDependencies) {
    this.files = dependencies.files as MemoryFileSystem;
  }
}

export class RoundSender extends Side {
  readonly isConnected = false;

  async startFromHandover(): Promise<void> {}

  isCurrent(): Promise<boolean> {
    return Promise.resolve(false);
  }

  async send(
    ...[order, signal]: Parameters<real.RoundSender["send"]>
  ): ReturnType<real.RoundSender["send"]> {
    const { clock } = this.dependencies.ports;
    if (this.files.freeBytes === 0) throw new Error("the holder's disk is too full");
    this.files.resolve(this.dependencies.directory);
    const moment = { capturedAt: Math.floor(clock.wallTime()), capturedAtMonotonic: clock.now() };
    const counts = Object.keys(order.volumes)
      .map((name) => [name, this.files.text(`${order.directoryOf(name)}/count`) ?? "0"]);
    await using stream = order.open(signal);
    await sleep(clock, ROUND_MS, signal);
    await order.verify();
    const limit = clock.setTimer(20_000, () => stream.cancel());
    await stream.send({ capturedAt: moment.capturedAt, followsCrash: order.followsCrash, counts });
    await stream.result.finally(() => limit.cancel());
    return { ...moment, hasChanges: true, pausedMs: 0 };
  }

  async stop(): Promise<void> {}
}

export class RoundStore extends Side {
  read(): Promise<real.Round | undefined> {
    const round = JSON.parse(this.files.text(this.#path("round.json")) ?? '{"volumes":{}}');
    const left = Object.entries(round.volumes).filter(([name]) =>
      this.files.info(this.#path(name))
    );
    return Promise.resolve(left[0] && { ...round, volumes: Object.fromEntries(left) });
  }

  async receive(
    ...[round, { incoming }, signal]: Parameters<real.RoundStore["receive"]>
  ): Promise<void> {
    const aborted = new Promise<void>((done) => signal.addEventListener("abort", () => done()));
    const chunk = await Promise.race([incoming[Symbol.asyncIterator]().next(), aborted]);
    signal.throwIfAborted();
    if (this.files.freeBytes === 0) throw new Error("its disk is full");
    const { capturedAt, followsCrash, counts } = chunk?.value as Sent;
    for (const [name] of followsCrash ? counts : []) {
      const count = this.files.text(this.#path(`${name}/count`));
      const moveTo = (to: string) => Promise.resolve(this.files.put(`${to}/count`, count!));
      if (count !== undefined) {
        await round.keep({ name, cause: "crash", failure: undefined, moveTo });
      }
    }
    for (const [name, count] of counts) this.files.put(this.#path(`${name}/count`), count);
    this.files.put(this.#path("round.json"), JSON.stringify({ ...round, capturedAt }));
    round.committed?.();
  }

  take(name: string, to: string): Promise<void> {
    return this.files.rename(this.#path(name), to);
  }

  keep(round: real.Round, name: string, from: string): Promise<void> {
    this.files.put(this.#path("round.json"), JSON.stringify(round));
    return this.files.rename(from, this.#path(name));
  }

  #path(name: string) {
    return `${this.dependencies.directory}/${name}`;
  }
}
