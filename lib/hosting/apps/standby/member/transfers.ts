/**
 * The source's and the target's parts in moving a volume. The target gets the files in *rounds*
 * (incremental copies, as for a standby), for a *grant*: a random id that the master passes on.
 * Each part lasts as long as the master's stream to it, and leaves nothing behind if that fails.
 * The master ends a stream's input to call for that member's last step.
 */
import {
  ClusterError,
  diskMessageOf,
  type Json,
  type NodeId,
  Semaphore,
  sleep,
} from "../../../../base/core/mod.ts";
import type { ServedCall } from "../../../../base/rpc/mod.ts";
import { openStream, type Stream } from "../../../../base/streams/mod.ts";
import { MOVE_SERVICE, type VolumeRequest } from "../../data_services.ts";
import { DEPLOY_TICK_MS } from "../../limits.ts";
import { type MasterStream, SHORT_ROUND_MS, type VolumeDisk } from "../../volumes/mod.ts";
import type { RoundDependencies } from "../rounds/mod.ts";
import type { AppContext, StandbyDependencies } from "./dependencies.ts";

type Dependencies = StandbyDependencies & Pick<AppContext, "loadRounds">;

/** Sends and receives the rounds of moves. */
export class Transfers {
  readonly #dependencies: Dependencies;
  readonly #disk: VolumeDisk;
  /** The moves to this member, by their grants. Each stores rounds from one other member. */
  readonly #expected = new Map<
    string,
    { peer: string | undefined; store(number: number, call: ServedCall): Promise<void> }
  >();

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
    this.#disk = dependencies.volumes.disk;
  }

  /**
   * Sends rounds until the programs can stop, and a last one after `release`. It writes `false` to
   * the master as a sign of progress, and `true` once they can stop.
   */
  async send(
    request: VolumeRequest<"send">,
    master: MasterStream,
    release: () => Promise<void>,
  ): Promise<void> {
    const { clock } = this.#dependencies.node.ports;
    const { name, marker } = request;
    await this.#checkHeld(request);
    await using scratch = await this.#disk.scratchOutside();
    const { RoundSender } = await this.#dependencies.loadRounds();
    const sender = new RoundSender(this.#roundsIn(scratch.path));
    await using _stop = { [Symbol.asyncDispose]: () => sender.stop() };
    let number = 0;
    const sendRound = (isFinal: boolean) =>
      sender.send({
        number: ++number,
        volumes: { [name]: marker },
        directoryOf: () => this.#disk.directoryOf(request),
        fence: undefined,
        isFinal,
        pauseMs: 0,
        followsCrash: false,
        open: (signal) => this.#open(request, number, master, signal),
        verify: () => this.#checkHeld(request),
      }, master.signal);

    // The last round will take about as long as the one before it.
    for (let previousMs = Infinity;;) {
      const startedAt = clock.now();
      await sendRound(false);
      const tookMs = clock.now() - startedAt;
      const mustWait = this.#dependencies.useOf(request) === "commands";
      const canStop = !mustWait && (tookMs < SHORT_ROUND_MS || tookMs >= previousMs);
      await master.write(canStop);
      if (canStop) break;
      previousMs = mustWait ? Infinity : tookMs;
      if (mustWait) await sleep(clock, DEPLOY_TICK_MS, master.signal);
    }
    await Array.fromAsync(master.incoming);
    await release();
    await sendRound(true);
  }

  /**
   * Writes a grant to the master, and stores the rounds that come with it. The last becomes a new
   * copy, once `makeWay` has freed its name.
   */
  async receive(
    request: VolumeRequest<"receive">,
    master: MasterStream,
    makeWay: () => Promise<void>,
  ): Promise<void> {
    const { name, marker, peer } = request;
    const found = (await this.#disk.find(request))?.marker;
    // An earlier master has completed the copy, but not recorded that.
    if (found?.id === marker.id && found.epoch >= marker.epoch) return;
    await this.#disk.admit(marker);
    await using scratch = await this.#disk.scratch();
    const { RoundStore } = await this.#dependencies.loadRounds();
    const store = new RoundStore(this.#roundsIn(scratch.path));
    const grant = this.#dependencies.node.ports.ids.next();
    const turn = new Semaphore(1);
    const ended = new AbortController();
    // The source still has whatever a round deletes.
    const round = { volumes: { [name]: marker }, keep: () => Promise.resolve() };
    this.#expected.set(grant, {
      peer,
      store: (number, call) =>
        turn.run(() =>
          store.receive({ ...round, number }, call, AbortSignal.any([call.signal, ended.signal]))
        ),
    });
    try {
      await master.write(grant);
      await Array.fromAsync(master.incoming);
    } finally {
      this.#expected.delete(grant);
      ended.abort(new Error("the move has ended"));
      await turn.run(() => Promise.resolve());
    }
    await this.#disk.create(request, marker, async (directory) => {
      await this.#disk.files.remove(directory);
      await store.take(name, directory);
      await makeWay();
    });
  }

  /** Serves a source's stream of rounds. */
  async serve(
    { grant, number }: { grant: string; number: number },
    call: ServedCall,
  ): Promise<null> {
    const expected = this.#expected.get(grant);
    if (expected === undefined || expected.peer !== call.from || call.pipe === undefined) {
      throw new ClusterError("FORBIDDEN", "Only the source of a move sends rounds, as streams");
    }
    await expected.store(number, call).catch((cause) => {
      const reason = `${this.#dependencies.node.self.name} cannot store it`;
      throw new ClusterError("STORE_FAILED", `${reason}: ${diskMessageOf(cause)}`, { cause });
    });
    return null;
  }

  async #checkHeld(request: VolumeRequest<"send">): Promise<void> {
    const { id, epoch, hasImageUsers } = request.marker;
    const { marker } = await this.#disk.find(request) ?? {};
    if (marker?.id !== id || marker.epoch > epoch) throw new Error("it does not hold it");
    // The target goes by the request, and must not drop the owners.
    if (marker.hasImageUsers === hasImageUsers) return;
    throw new Error('its copy is for another "users" than its record');
  }

  #roundsIn(directory: string): RoundDependencies {
    if (Deno.build.os !== "linux") throw new Error("a move needs Linux on both members");
    const { node: { ports }, processes } = this.#dependencies;
    const { files } = this.#disk;
    return { ports, processes, files, directory, isIsolated: files.confinedTo !== undefined };
  }

  /** Opens a stream to the target, and tells the master while more than heartbeats pass. */
  #open(
    { peer, grant = "" }: VolumeRequest<"send">,
    number: number,
    master: MasterStream,
    signal: AbortSignal,
  ): Stream {
    const { members, node: { ports: { clock } } } = this.#dependencies;
    const stream: Stream = openStream({ signal, idleMs: 0 }, (options) => {
      const service = MOVE_SERVICE.name;
      options.pipe.watchIdle(clock, service);
      return members.call(peer as NodeId, { service, body: { grant, number }, ...options });
    });
    let reportAt = clock.now();
    const send = async (chunk: Json) => {
      await stream.send(chunk);
      const isHeartbeat = [chunk].flat()[0] === null;
      if (isHeartbeat || clock.now() < reportAt) return;
      reportAt = clock.now() + DEPLOY_TICK_MS;
      await master.write(false);
    };
    return { ...stream, send };
  }
}
