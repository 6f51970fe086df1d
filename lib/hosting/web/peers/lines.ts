import { Buffer } from "node:buffer";
import type { Readable } from "node:stream";
import { isJsonObject, type JsonObject } from "../../../base/core/mod.ts";

const NEWLINE = 10;

/** Encodes a message. */
export function lineOf(message: object): string {
  return `${JSON.stringify(message)}\n`;
}

/**
 * Reads one line with a JSON object, and leaves the stream paused before what follows. Rejects if
 * the line is invalid or longer than `limitBytes`, or if the stream ends first.
 */
export function readLine(stream: Readable, limitBytes: number): Promise<JsonObject> {
  return new Promise((resolve, reject) => {
    const parts: Buffer[] = [];
    let bytes = 0;
    const stop = (): void => {
      stream.pause().off("data", received).off("end", ended).off("close", ended);
    };
    const ended = (): void => {
      stop();
      reject(stream.errored ?? new Error("it closed the connection"));
    };
    const received = (chunk: Buffer): void => {
      const end = chunk.indexOf(NEWLINE);
      const part = end < 0 ? chunk : chunk.subarray(0, end);
      bytes += part.length;
      // A small view would keep its whole read buffer alive.
      parts.push(Buffer.from(part));
      if (end < 0 && bytes <= limitBytes) return;
      stop();
      const message = bytes > limitBytes ? undefined : parsed(Buffer.concat(parts));
      if (message === undefined) return reject(new Error("it does not answer as a Muster proxy"));
      if (end + 1 < chunk.length) stream.unshift(chunk.subarray(end + 1));
      resolve(message);
    };
    if (stream.destroyed || stream.readableEnded) return ended();
    stream.on("data", received).on("end", ended).on("close", ended).resume();
  });
}

function parsed(line: Buffer): JsonObject | undefined {
  try {
    const message: unknown = JSON.parse(line.toString());
    return isJsonObject(message) ? message as JsonObject : undefined;
  } catch {
    return undefined;
  }
}
