import { Buffer } from "node:buffer";
import { FRAME, PREFACE } from "../../../../lib/hosting/web/http2/frames.ts";

/** A parsed frame. */
export interface Frame {
  type: number;
  flags: number;
  stream: number;
  payload: Buffer;
}

/** A simple second parser, for one direction of a connection. */
export class FrameSplitter {
  #rest: Buffer = Buffer.alloc(0);

  /** Returns the frames that these bytes complete. */
  split(bytes: Buffer): Frame[] {
    let rest: Buffer = Buffer.concat([this.#rest, bytes]);
    if (rest.toString("latin1", 0, PREFACE.length) === PREFACE) {
      rest = rest.subarray(PREFACE.length);
    }
    const frames: Frame[] = [];
    while (rest.length >= 9 && rest.length >= 9 + rest.readUIntBE(0, 3)) {
      const payload = rest.subarray(9, 9 + rest.readUIntBE(0, 3));
      frames.push({ type: rest[3]!, flags: rest[4]!, stream: rest.readUInt32BE(5), payload });
      rest = rest.subarray(9 + payload.length);
    }
    this.#rest = rest;
    return frames;
  }
}

/** Whether a frame ends or resets its stream. */
export function endsStream({ type, flags }: Frame): boolean {
  const isLast = type <= FRAME.headers && (flags & 1) === 1;
  return isLast || type === FRAME.reset;
}
