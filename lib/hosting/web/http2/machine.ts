import type { Buffer } from "node:buffer";
import { Connection } from "./connection.ts";
import { fieldValue } from "./fields.ts";
import { creditStream } from "./flow_control.ts";
import { ERROR_CODES, MAX_31_BITS } from "./frames.ts";
import type { Http2Event, Http2Role } from "./interface.ts";
import { Receiver } from "./receiver.ts";
import { Sender } from "./sender.ts";
import { sendPreface } from "./settings.ts";

const NO_EVENTS: readonly Http2Event[] = [];

/**
 * One HTTP/2 connection, without I/O. Any call may queue events and output, which the *driver* (the
 * code that owns the socket) then takes. Commands for a closed stream do nothing.
 *
 * Fields are Latin-1 strings, with names and values alternating. Heads are sent as given, so they
 * must be valid: pseudo-headers first, names in lower case, and no connection-specific fields.
 */
export class Http2Machine {
  readonly #connection: Connection;
  readonly #receiver: Receiver;
  readonly #sender: Sender;

  /** Queues our preface and settings. `now` is the driver's clock, in milliseconds. */
  constructor(role: Http2Role, now: () => number) {
    this.#connection = new Connection(role === "server", now);
    this.#receiver = new Receiver(this.#connection);
    this.#sender = new Sender(this.#connection);
    sendPreface(this.#connection);
  }

  /** Whether `takeOutput` would return a buffer. Time alone can make this true. */
  get hasOutput(): boolean {
    return this.#sender.hasOutput;
  }

  /** Bytes of queued output other than bodies. The driver bounds them by pausing its input. */
  get backlogBytes(): number {
    return this.#connection.writer.length;
  }

  /**
   * True after a connection error, or after either side's GOAWAY once no stream is left. The driver
   * sends the remaining output and closes.
   */
  get isFinished(): boolean {
    return this.#connection.isFinished;
  }

  /** Whether this is a client with no GOAWAY, with IDs left, and below the limit on streams. */
  get canRequest(): boolean {
    const { isServer, acceptsStreams, lastStream } = this.#connection;
    return !isServer && acceptsStreams && lastStream < MAX_31_BITS;
  }

  /**
   * Parses until the input ends or a budget of work is spent. Only `data` events refer to `input`.
   *
   * @returns the bytes consumed, at least one. The driver passes the rest in a later turn.
   */
  receive(input: Buffer): number {
    return this.#receiver.receive(input);
  }

  /** Removes the queued events. */
  takeEvents(): readonly Http2Event[] {
    const { events } = this.#connection;
    if (events.length === 0) return NO_EVENTS;
    this.#connection.events = [];
    return events;
  }

  /**
   * Removes output, which the caller then owns. It exceeds `limit` bytes only by the heads of its
   * DATA frames, one PING and one block of trailers.
   */
  takeOutput(limit: number): Buffer | undefined {
    return this.#sender.takeOutput(limit);
  }

  /**
   * Opens a stream, and returns its ID.
   *
   * @throws {RangeError} unless `canRequest` is true.
   */
  request(fields: readonly string[], isEnd: boolean): number {
    if (!this.canRequest) throw new RangeError("This HTTP/2 connection cannot open a stream");
    const isHeadRequest = fieldValue(fields, ":method") === "HEAD";
    const stream = this.#connection.open(this.#connection.lastStream + 2, isHeadRequest);
    this.#sender.sendHead(stream, fields, isEnd);
    return stream.id;
  }

  /** Sends the head of a response. Any with a 1xx status precede the final one. */
  sendHeaders(id: number, fields: readonly string[], isEnd: boolean): void {
    const stream = this.#connection.streams.get(id);
    if (stream?.outgoing === "head") this.#sender.sendHead(stream, fields, isEnd);
  }

  /**
   * Queues `bytes`, which must not change. After the end of the message, it discards them.
   *
   * @returns false if the caller should wait for `writable` or `closed`.
   */
  sendData(id: number, bytes: Uint8Array): boolean {
    const stream = this.#connection.streams.get(id);
    return stream?.outgoing === "body" ? this.#sender.sendData(stream, bytes) : true;
  }

  /** Ends our message after its queued data. Drops trailer fields that HTTP/2 forbids. */
  end(id: number, trailers?: readonly string[]): void {
    const stream = this.#connection.streams.get(id);
    if (stream?.outgoing === "body") this.#sender.end(stream, trailers);
  }

  /** A count that grows as a stream's data is sent, or the data that it waits behind. */
  progressBytes(id: number): number {
    return this.#connection.streams.get(id)?.turn.progressBytes ?? 0;
  }

  /** Moves a stream's queued data to the backlog, as far as the windows allow, before a `reset`. */
  flush(id: number): void {
    const stream = this.#connection.streams.get(id);
    if (stream !== undefined) this.#sender.flush(stream);
  }

  /** Closes a stream and drops its queued data. A queued head still precedes the RST_STREAM. */
  reset(id: number, code: number): void {
    if (this.#connection.streams.has(id)) this.#connection.reset(id, code);
  }

  /** Answers `malformed`: with 400 unless our message has begun, and then with a reset. */
  rejectMalformed(id: number): void {
    this.sendHeaders(id, [":status", "400"], true);
    this.reset(id, ERROR_CODES.protocolError);
  }

  /**
   * Lets the peer send `bytes` more, once the bytes of `data` events have been passed on. Reporting
   * more or less than those changes the size of the stream's window.
   */
  consumed(id: number, bytes: number): void {
    const stream = this.#connection.streams.get(id);
    if (stream !== undefined) creditStream(this.#connection, stream, bytes);
  }

  /** Refuses new streams, and lets the open ones finish. Further calls do nothing. */
  goAway(): void {
    this.#connection.goAway(ERROR_CODES.noError, "");
  }
}
