import { assert } from "@std/assert";
import { Buffer } from "node:buffer";
import {
  type Http2Event,
  Http2Machine,
  type Http2Role,
} from "../../../../lib/hosting/web/http2/mod.ts";
import { PREFACE } from "../http2_peers.ts";
import { WireAudit } from "./audit.ts";
import { setting } from "./wire.ts";
import { type Frame, FrameSplitter } from "./frame_splitter.ts";

/** Moves bytes in and out of a machine, and audits them. */
export class Driver {
  readonly machine: Http2Machine;
  /** The machine's clock. */
  now = 0;
  readonly #audit = new WireAudit();
  readonly #input = new FrameSplitter();
  readonly #output = new FrameSplitter();
  readonly #frames: Frame[] = [];

  constructor(role: Http2Role) {
    this.machine = new Http2Machine(role, () => this.now);
  }

  /** A machine that has its peer's preface. The peer has not acknowledged our settings. */
  static connected(role: Http2Role): Driver {
    const driver = new Driver(role);
    driver.feed(role === "server" ? PREFACE : setting(0));
    driver.frames();
    return driver;
  }

  /** Passes input in chunks, and overwrites each afterwards, like a reused read buffer. */
  feed(input: Buffer, chunkBytes = () => Infinity): Http2Event[] {
    for (const frame of this.#input.split(input)) this.#audit.received(frame);
    const events: Http2Event[] = [];
    for (let at = 0; at < input.length;) {
      const chunk = Buffer.from(input.subarray(at, at + chunkBytes()));
      const consumed = this.machine.receive(chunk);
      assert(consumed > 0 && consumed <= chunk.length);
      at += consumed;
      for (const event of this.machine.takeEvents()) {
        events.push(event.type === "data" ? { ...event, bytes: Buffer.from(event.bytes) } : event);
      }
      chunk.fill(0xff);
    }
    return events;
  }

  take(limit: number): Buffer {
    const { hasOutput } = this.machine;
    const output = this.machine.takeOutput(limit) ?? Buffer.alloc(0);
    assert(hasOutput === output.length > 0, "hasOutput is wrong");
    for (const frame of this.#output.split(output)) {
      this.#audit.sent(frame);
      this.#frames.push(frame);
    }
    return output;
  }

  /** Takes all output, and returns the frames since the last call. */
  frames(): Frame[] {
    while (this.machine.hasOutput) this.take(65_536);
    return this.#frames.splice(0);
  }
}
