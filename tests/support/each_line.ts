import { TextLineStream } from "@std/streams/text-line-stream";

/** Passes on each line of a stream, until the stream ends. */
export async function eachLine(
  stream: ReadableStream<Uint8Array<ArrayBuffer>>,
  told: (line: string) => void,
): Promise<void> {
  const lines = stream.pipeThrough(new TextDecoderStream()).pipeThrough(new TextLineStream());
  for await (const line of lines) told(line);
}
