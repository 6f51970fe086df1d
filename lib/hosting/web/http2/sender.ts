import type { Buffer } from "node:buffer";
import type { Connection } from "./connection.ts";
import { allowedTrailers, isInterim } from "./fields.ts";
import { FLAG, FRAME, HEAD_BYTES, PAYLOAD_BYTES } from "./frames.ts";
import type { Stream } from "./stream.ts";

/** The payload of our PINGs, whose round trips show how much of long responses is still queued. */
const PROBE = new Uint8Array(8);

/**
 * Turns our messages into frames. Heads are written at once, like control frames. Bodies wait until
 * the socket's owner calls `takeOutput`, so they never delay those, and a reset can drop them.
 */
export class Sender {
  readonly #connection: Connection;
  /** The IDs of streams whose END_STREAM is written but not taken. */
  #ending: number[] = [];

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  get hasOutput(): boolean {
    return this.#connection.writer.length > 0 || this.#canSendData;
  }

  get #canSendData(): boolean {
    const { scheduler, sendWindow, downloads } = this.#connection;
    const next = scheduler.queue[0];
    return next !== undefined && sendWindow > 0 && !(next.isDownload && downloads.isReached);
  }

  sendHead(stream: Stream, fields: readonly string[], isEnd: boolean): void {
    this.#writeFields(stream, fields);
    if (isInterim(fields)) return;
    stream.beginBody();
    if (isEnd) this.end(stream, undefined);
  }

  sendData(stream: Stream, bytes: Uint8Array): boolean {
    const hasRoom = stream.queueBody(bytes);
    this.#connection.scheduler.update(stream);
    return hasRoom;
  }

  end(stream: Stream, trailers: readonly string[] | undefined): void {
    stream.queueEnd(trailers && allowedTrailers(trailers));
    if (stream.isAtEnd) this.#writeEnd(stream);
  }

  takeOutput(limit: number): Buffer | undefined {
    if (!this.hasOutput) return undefined;
    const { writer } = this.#connection;
    const room = limit - writer.length;
    if (room > 0 && this.#canSendData) this.#writeBodies(room);
    const output = writer.take(room > 0 ? writer.length : limit);
    if (this.#ending.length > 0) this.#reportEnds();
    return output;
  }

  flush(stream: Stream): void {
    while (stream.turn.isScheduled && this.#connection.sendWindow > 0) {
      this.#writeTurn(stream, PAYLOAD_BYTES);
    }
  }

  /** Frame heads do not count against `room`, or a chunk of that size would need two writes. */
  #writeBodies(room: number): void {
    const { writer, scheduler, downloads } = this.#connection;
    const { queue } = scheduler;
    const bytes = Math.min(room, this.#sendableBytes());
    scheduler.countProgress(bytes);
    // The buffer grows once, so that bodies are copied once.
    writer.reserve(bytes + HEAD_BYTES * (queue.length + Math.floor(bytes / PAYLOAD_BYTES)));
    while (room > 0 && this.#canSendData) {
      const payloadStart = writer.length + HEAD_BYTES;
      this.#writeTurn(scheduler.takeNext(), room);
      room -= writer.length - payloadStart;
    }
    if (!downloads.beginProbe()) return;
    writer.head(FRAME.ping, 0, 0, PROBE.length);
    writer.bytes(PROBE);
  }

  /** The queued bytes that the windows allow. */
  #sendableBytes(): number {
    const { scheduler, sendWindow } = this.#connection;
    let bytes = 0;
    for (const stream of scheduler.queue) bytes += stream.sendableBytes;
    return Math.min(bytes, sendWindow);
  }

  /** Writes one DATA frame, and the message's end if that is next. */
  #writeTurn(stream: Stream, room: number): void {
    const connection = this.#connection;
    const bytes = Math.min(stream.sendableBytes, connection.sendWindow, room, PAYLOAD_BYTES);
    // Only clients get PINGs: workers are on loopback, and gRPC servers disconnect after many.
    if (connection.isServer && stream.isDownload) connection.downloads.countSent(bytes);
    this.#writeData(stream, bytes);
    if (stream.isAtEnd) this.#writeEnd(stream);
    connection.scheduler.update(stream);
    const isWritable = stream.unblock();
    if (isWritable) connection.events.push({ type: "writable", stream: stream.id });
  }

  #writeFields(stream: Stream, fields: readonly string[]): void {
    const { writer, encoder } = this.#connection;
    const start = writer.beginHeaders(stream.id);
    encoder.encode(fields);
    writer.endHeaders(stream.id, start);
    stream.recordFrame(start, writer.position);
  }

  #writeData(stream: Stream, bytes: number): void {
    const { writer } = this.#connection;
    const start = writer.position;
    writer.head(FRAME.data, 0, stream.id, bytes);
    stream.moveBody(writer, bytes);
    stream.recordFrame(start, writer.position);
    this.#connection.sendWindow -= bytes;
  }

  /** Neither trailers nor an empty DATA frame need any window (RFC 9113, 6.9.1). */
  #writeEnd(stream: Stream): void {
    const { writer } = this.#connection;
    if (stream.trailers?.length) this.#writeFields(stream, stream.trailers);
    else if (stream.lastFrameStart < writer.taken) this.#writeData(stream, 0);
    writer.addFlag(stream.lastFrameStart, FLAG.endStream);
    this.#ending.push(stream.id);
  }

  /** A stream stays open until its end is taken, so a peer that never reads runs out of streams. */
  #reportEnds(): void {
    const connection = this.#connection;
    const ending = this.#ending;
    this.#ending = [];
    for (const id of ending) {
      const stream = connection.streams.get(id);
      if (stream === undefined) continue;
      if (stream.lastFrameEnd > connection.writer.taken) this.#ending.push(id);
      else {
        stream.finishSending();
        if (stream.isComplete) connection.close(stream, undefined);
        else connection.events.push({ type: "sent", stream: id });
      }
    }
  }
}
