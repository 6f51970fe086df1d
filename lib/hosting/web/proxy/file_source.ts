import { Readable } from "node:stream";
import type { FileBody } from "./file_response.ts";
import type { BodySource, ResponseListener } from "./message_types.ts";

/** Streams a file's bytes in the place of a worker's. */
export function streamFile(
  body: FileBody,
  listener: Pick<ResponseListener, "onBody" | "onEnd">,
  failed: (error: Error) => void,
): BodySource {
  const file = Readable.from(body, { objectMode: false })
    .on("data", (bytes: Uint8Array) => listener.onBody(bytes))
    .on("end", () => listener.onEnd([]))
    .on("error", failed);
  return {
    pause: () => file.pause(),
    resume: () => file.resume(),
    destroy: () => file.removeAllListeners().on("error", () => {}).destroy(),
  };
}
