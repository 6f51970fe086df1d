/**
 * The command of a worker program that reports ready and then idles until its standard input
 * closes. Tests use it when they need a worker whose status stays the same.
 */
export const IDLE_WORKER: string[] = [
  Deno.execPath(),
  "eval",
  `console.log('{"type":"ready"}'); await Deno.stdin.readable.pipeTo(new WritableStream());`,
];
