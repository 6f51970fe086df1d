/**
 * The client process of the write benchmark. It runs the same loop for Muster and etcd.
 *
 *     write_client.ts muster|etcd ADDRESS…  runs the measurements on stdin, one JSON object per line
 *
 * @module
 */
import { TextLineStream } from "@std/streams/text-line-stream";
import { connect } from "../../lib/mod.ts";
import { EtcdClient } from "./etcd_client.ts";
import { loadWrites, type Put, type WriteRequest } from "./write_load.ts";

/** Connections at the most: beyond that they cost more than they bring. */
const CONNECTIONS = 30;
const CONNECT_MS = 10_000;

/** Each as a program has it: through the client that there is for that. */
const CONNECTS: Readonly<Record<string, (address: string) => Promise<Put>>> = {
  muster: async (address) => {
    const { kv } = await connect({ clusterip: [address], timeoutMs: CONNECT_MS });
    return (key, value) => kv.put(key, value);
  },
  etcd: async (address) => {
    const client = await EtcdClient.connect(address);
    return (key, value) => client.put(key, value);
  },
};

async function serve(connectTo: (address: string) => Promise<Put>, addresses: string[]) {
  // The first client goes to the first address, where a program would be: at any member.
  const puts = await Promise.all(
    Array.from(
      { length: CONNECTIONS },
      (_, index) => connectTo(addresses[index % addresses.length] as string),
    ),
  );
  const lines = Deno.stdin.readable.pipeThrough(new TextDecoderStream())
    .pipeThrough(new TextLineStream());
  for await (const line of lines) {
    if (line === "") continue;
    const request = JSON.parse(line) as WriteRequest;
    console.log(JSON.stringify(await loadWrites(puts, request)));
  }
}

if (import.meta.main) {
  const [contender = "", ...addresses] = Deno.args;
  const connectTo = CONNECTS[contender];
  if (connectTo === undefined || addresses.length === 0) {
    console.error("Usage: write_client.ts muster|etcd ADDRESS…");
    Deno.exit(2);
  }
  await serve(connectTo, addresses);
}
