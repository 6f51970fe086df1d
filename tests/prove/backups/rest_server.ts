import { existsSync, readdirSync } from "node:fs";
import { basename, dirname } from "node:path";
import { CLIENT_HOST } from "../support/network_lab.ts";

/** Serves a repository with restic's REST protocol. `isHung` picks requests to ignore. */
export function serveRepository(
  directory: string,
  isHung: (request: Request) => boolean,
  signal: AbortSignal,
): string {
  const options = { hostname: CLIENT_HOST, port: 0, signal, onListen() {} };
  const server = Deno.serve(
    options,
    (request) => isHung(request) ? new Promise<Response>(() => {}) : answer(directory, request),
  );
  server.unref();
  return `rest:http://${CLIENT_HOST}:${server.addr.port}/`;
}

/** Answers one request of restic's REST protocol. */
export async function answer(directory: string, request: Request): Promise<Response> {
  const path = directory + new URL(request.url).pathname.replace(/^\/data\/(..)/, "/data/$1/$1");
  if (request.method === "POST") {
    Deno.mkdirSync(dirname(path), { recursive: true });
    Deno.writeFileSync(path, await request.bytes());
    return new Response();
  }
  if (!existsSync(path)) return new Response(null, { status: 404 });
  if (request.method === "DELETE") return new Response(void Deno.removeSync(path));
  if (path.endsWith("/")) {
    const names = readdirSync(path, { recursive: true }).map((name) => basename(String(name)));
    return Response.json(names.filter((name) => name.length === 64));
  }
  const [range, first = 0, last] = /(\d+)-(\d+)?/.exec(request.headers.get("range") ?? "") ?? [];
  const bytes = Deno.readFileSync(path).subarray(Number(first), Number(last ?? Infinity) + 1);
  return new Response(bytes, { status: range ? 206 : 200 });
}
