import { ClusterError, messageOf, onAbort } from "../../../base/core/mod.ts";
import type { ServedCall } from "../../../base/rpc/mod.ts";
import { ChunkWriter } from "../../../base/streams/mod.ts";
import { carry, type ExecRequest, type TunnelResult } from "../protocol/mod.ts";
import type { CommandSource } from "./source.ts";
import { TUNNELS_PER_MEMBER } from "./limits.ts";

/** The connections of `muster tunnel` on this member. They enter by its relay, as any client's. */
export class Tunnels {
  readonly #source: CommandSource;
  readonly #over: AbortSignal;
  #open = 0;

  /** All are closed when `over` aborts. */
  constructor(source: CommandSource, over: AbortSignal) {
    this.#source = source;
    this.#over = over;
  }

  /** Serves a caller that is authorized. */
  async serve(request: ExecRequest, call: ServedCall): Promise<TunnelResult> {
    const { app, program, tunnel } = request;
    const { pipe, principal = "anonymous" } = call;
    if (pipe === undefined) throw new ClusterError("BAD_REQUEST", "A tunnel needs a stream");
    if (this.#source.relayOf === undefined) {
      throw new ClusterError("NOT_SUPPORTED", "muster dev has its ports on this machine already");
    }
    const name = `${app}/${program}`;
    const { relay, port, release, hold } = await this.#source.relayOf(app, name, request);
    using _ = hold;
    if (tunnel === "find") return { port };
    if (this.#open >= TUNNELS_PER_MEMBER) {
      throw new ClusterError("OVERLOADED", `That member has ${this.#open} tunnel connections`);
    }
    const signal = AbortSignal.any([call.signal, this.#over]);
    signal.throwIfAborted();
    const text = `${principal} connects to ${name} through a tunnel`;
    this.#source.log({ app, release, source: "exec", level: "info", text });
    const aborted = Promise.withResolvers<void>();
    const stopListening = onAbort(signal, () => aborted.resolve());
    const writer = new ChunkWriter(pipe, pipe.output);
    this.#open++;
    try {
      if (tunnel === "hold") {
        await writer.write({ host: relay.host, port: relay.port });
        await aborted.promise;
        signal.throwIfAborted();
      }
      using connection = await Deno.connect({ hostname: relay.host, port: relay.port });
      const carried = carry(connection, call.incoming, (chunk) => writer.write(chunk));
      await Promise.race([carried, aborted.promise]);
      signal.throwIfAborted();
      return { port };
    } catch (cause) {
      if (cause instanceof ClusterError) throw cause;
      const reason = `The connection to ${name} failed (${messageOf(cause)}): see muster ps`;
      throw new ClusterError("UNAVAILABLE", reason, { cause, retryable: false });
    } finally {
      this.#open--;
      stopListening();
    }
  }
}
