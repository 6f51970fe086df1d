/** The command of a worker that is ready until its input ends, so its status does not change. */
export const IDLE_WORKER: string[] = [
  Deno.execPath(),
  "eval",
  `console.log('{"type":"ready"}'); await Deno.stdin.readable.pipeTo(new WritableStream());`,
];
