import type { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import { type Http2Event, Http2Machine } from "../http2/mod.ts";
import { HTTP2_BACKLOG_BYTES, WRITE_BYTES } from "../limits.ts";
import { Channel } from "./channel.ts";

const RESOLVED = Promise.resolve();

/** The owner of an HTTP/2 connection. No method of the transport calls it synchronously. */
export interface Http2Listener {
  /** Handles the events of one read or write together. */
  onEvents(events: readonly Http2Event[]): void;
  /** The machine has finished, and the channel has its last output. This may be repeated. */
  onFinished(): void;
}

/** Carries the bytes between an HTTP/2 machine and its socket. */
export class Http2Transport {
  /** After giving it a command, call `schedule`. */
  readonly machine: Http2Machine;
  /** The socket's channel. */
  readonly channel: Channel;
  readonly #listener: Http2Listener;
  #isScheduled = false;

  /** Starts HTTP/2 on a connected socket. */
  constructor(socket: Socket, role: "server" | "client", listener: Http2Listener) {
    this.machine = new Http2Machine(role, () => performance.now());
    this.#listener = listener;
    this.channel = new Channel(socket, {
      onInput: (bytes) => this.#receive(bytes),
      onEnd: () => socket.destroy(),
      onFlushed: () => this.#send(),
    });
  }

  /** Takes the machine's events and output at the end of this turn of the event loop. */
  schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    RESOLVED.then(this.#run);
  }

  readonly #run = (): void => {
    this.#isScheduled = false;
    this.#send();
  };

  #receive(bytes: Buffer): number {
    const { machine, channel } = this;
    if (machine.isFinished) return bytes.length;
    // Stop reading from a peer that does not read our output, or its replies would pile up.
    if (machine.backlogBytes >= HTTP2_BACKLOG_BYTES) {
      channel.pause();
      return 0;
    }
    const taken = machine.receive(bytes);
    this.schedule();
    this.#dispatch();
    return taken;
  }

  #send(): void {
    const { machine, channel } = this;
    const output = channel.writingSince === undefined && machine.takeOutput(WRITE_BYTES);
    if (output) {
      channel.write(output);
      channel.flush();
      channel.resume();
    }
    this.#dispatch();
    if (machine.isFinished && !machine.hasOutput) this.#listener.onFinished();
  }

  #dispatch(): void {
    const events = this.machine.takeEvents();
    if (events.length > 0) this.#listener.onEvents(events);
  }
}
