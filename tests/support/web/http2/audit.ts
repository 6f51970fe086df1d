import { assert } from "@std/assert";
import type { Http2Event } from "../../../../lib/hosting/web/http2/mod.ts";
import { describeFrame, FRAME } from "./wire.ts";
import type { Frame } from "./frame_splitter.ts";

/** Checks a machine's output against the windows and states that its peer sees. */
export class WireAudit {
  #initialWindow = 65_535;
  /** Credit minus data, by stream. Stream 0 is the connection. */
  readonly #balances = new Map<number, number>();
  readonly #ended = new Set<number>();
  #continued: number | undefined;

  received({ type, stream, payload }: Frame): void {
    if (type === FRAME.windowUpdate && payload.length === 4) {
      this.#add(stream & 0x7fff_ffff, payload.readUInt32BE(0) & 0x7fff_ffff);
    }
    for (let at = 0; type === FRAME.settings && at + 6 <= payload.length; at += 6) {
      if (payload.readUInt16BE(at) === 4) this.#initialWindow = payload.readUInt32BE(at + 2);
    }
  }

  sent(frame: Frame): void {
    const { type, flags, stream, payload: { length } } = frame;
    const what = describeFrame(frame);
    assert(length <= 16_384 && type <= FRAME.continuation, `${what} is invalid`);
    assert(this.#continued === (type === FRAME.continuation ? stream : undefined), what);
    if (type === FRAME.headers || type === FRAME.continuation) {
      this.#continued = flags & 4 ? undefined : stream;
    }
    if (type === FRAME.reset) this.#ended.add(stream);
    if (type > FRAME.headers) return;
    assert(!this.#ended.has(stream), `${what} follows the end`);
    if (flags & 1) this.#ended.add(stream);
    if (type !== FRAME.data || length === 0) return;
    const window = Math.min(
      65_535 + this.#add(0, -length),
      this.#initialWindow + this.#add(stream, -length),
    );
    assert(window >= 0, `${what} exceeds a window`);
  }

  #add(stream: number, bytes: number): number {
    const balance = (this.#balances.get(stream) ?? 0) + bytes;
    this.#balances.set(stream, balance);
    return balance;
  }
}

/** What a driver has learned of one stream. */
export interface Received {
  stage: "head" | "body" | "complete" | "rejected";
  fields: string[];
  body: string;
  trailers: string[];
  isClosed: boolean;
  resetCode?: number | undefined;
}

/** Collects events into messages, and checks what the machine promises of them. */
export class EventAudit {
  readonly streams: Map<number, Received> = new Map();

  of(id: number): Received {
    if (!this.streams.has(id)) {
      this.streams.set(id, { stage: "head", fields: [], body: "", trailers: [], isClosed: false });
    }
    return this.streams.get(id)!;
  }

  add(event: Http2Event): void {
    const stream = this.of(event.stream);
    const check = (holds: boolean) => assert(holds, `Bad ${event.type} on ${event.stream}`);
    check(!stream.isClosed && event.stream % 2 === 1);
    switch (event.type) {
      case "head":
        check(stream.stage === "head" && event.fields.every(isHarmless));
        if (event.fields[0] === ":status" && Number(event.fields[1]) < 200) break;
        stream.fields = event.fields;
        stream.stage = event.isEnd ? "complete" : "body";
        break;
      case "data":
        check(stream.stage === "body" && event.bytes.length > 0);
        stream.body += event.bytes.toString("latin1");
        break;
      case "end":
        check(stream.stage === "body" && event.trailers.every(isHarmless));
        stream.trailers = event.trailers;
        stream.stage = "complete";
        break;
      case "oversized":
      case "malformed":
        check(stream.stage === "head" || stream.stage === "body");
        stream.stage = "rejected";
        break;
      case "closed":
        check(event.resetCode !== undefined || ["complete", "rejected"].includes(stream.stage));
        stream.isClosed = true;
        stream.resetCode = event.resetCode;
    }
    check(fitsLength(stream));
  }
}

/** Whether a name or value cannot change the framing of HTTP/1.1. */
function isHarmless(text: string, at: number): boolean {
  if (/[\0\r\n]|^[ \t]|[ \t]$/.test(text)) return false;
  return at % 2 === 1 || (/^:?[^A-Z:\s]+$/.test(text) && text !== "transfer-encoding");
}

function fitsLength({ fields, body, stage }: Received): boolean {
  if (fields[0] === ":status" && /[23]04/.test(fields[1]!)) return body === "";
  return fields.filter((_, at) => at % 2 === 1 && fields[at - 1] === "content-length").map(Number)
    .every((length) => stage === "complete" ? body.length === length : body.length <= length);
}
