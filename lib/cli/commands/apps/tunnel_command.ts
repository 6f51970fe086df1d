import {
  carry,
  EXEC_SERVICE,
  type TunnelChunk,
  type TunnelResult,
} from "../../../hosting/apps/protocol/mod.ts";
import {
  ClusterError,
  type FindPeerUser,
  isInteger,
  messageOf,
  onAbort,
  type PeerUser,
  sleep,
} from "../../../base/core/mod.ts";
import { openStream, type Stream } from "../../../base/streams/mod.ts";
import { withClient } from "../../access/with_client.ts";
import { CLUSTER_FLAG, JSON_FLAG } from "../../arguments/flag_values.ts";
import { hasFlag } from "../../arguments/flags.ts";
import type { Command } from "../../command.ts";
import { EXIT, UsageError } from "../../exit_code.ts";
import { reportError } from "../../output/error_report.ts";
import { findDeployedProgram } from "../../programs/program_name.ts";
import { jsonLine, sanitize } from "../../terminal/mod.ts";

const HOST = "127.0.0.1";
/** Milliseconds after a failed accept, as when file descriptors have run out. */
const ACCEPT_RETRY_MS = 100;

type TunnelStream = Stream<TunnelChunk, TunnelResult>;

/** `muster tunnel`: brings a program's private port to this machine. */
export const tunnelCommand: Command = {
  name: "tunnel",
  summary: "bring a program's private port to this machine",
  usage: ["tunnel APP/PROGRAM [PORT] [--to PORT] [--node NODE]"],
  flags: [
    { name: "to", value: "PORT", summary: "which of an image's ports to reach (listen)" },
    { name: "node", value: "NODE", summary: "go through this member; admin needs no quorum" },
    { name: "insecure", ignoresVariable: true, summary: "admit every user of this machine" },
    CLUSTER_FLAG,
    { ...JSON_FLAG, summary: "print the address, and errors, as JSON" },
  ],
  details: `Listens on ${HOST} until it is interrupted, and passes each connection to a program ` +
    'with "tcp" or "ports". PORT is the local port: by default the program\'s own, and with 0 ' +
    "a free one. Only you and root can connect.\n" +
    "The data travels over this command's connection to the cluster. Each connection is logged. " +
    "A secured cluster needs the right deploy:APP, as for muster exec.",
  examples: [
    ["muster tunnel db/postgres", "then use psql -h 127.0.0.1 -p 15432"],
    ["muster tunnel db/postgres 5433", "listen on another port"],
    ["muster tunnel git/web 2222 --to 22", "reach port 22 inside an image"],
  ],
  arguments: [1, 2],
  async run(args, context) {
    const [text = "", given] = args.positionals;
    if (given !== undefined && !(/^\d+$/.test(given) && Number(given) <= 65_535)) {
      throw new UsageError(`Expected a port from 0 to 65535, not "${sanitize(given)}"`);
    }
    const to = hasFlag(args, "to") ? Number(args.text("to")) : undefined;
    if (to !== undefined && !isInteger(to, 1, 65_535)) {
      throw new UsageError("--to takes a port from 1 to 65535");
    }
    // `muster run` sets MUSTER_NODE for its program, with another meaning.
    const member = hasFlag(args, "node") ? args.text("node") : undefined;
    const isJson = args.isOn("json");
    return await withClient(args, context, async (access) => {
      const { client } = access;
      const { app, program } = await findDeployedProgram(access, text);
      const name = `${app}/${program}`;
      const over = new AbortController();
      const open = (tunnel: "find" | "connect"): TunnelStream => {
        const body = {
          app,
          program,
          command: [],
          tunnel,
          ...member && { member },
          ...to && { to },
        };
        return openStream(
          { idleMs: 0, signal: over.signal },
          (options) => client.call({ service: EXEC_SERVICE.name, body, ...options }),
        );
      };
      const found = await open("find").result;
      using listener = listen(Number(given ?? found.port));
      onAbort(over.signal, () => listener.close());
      const lost = new ClusterError("UNREACHABLE", `Lost the connection to ${client.node.name}`);
      void client.closed.then(() => over.abort(lost));
      // An error of the local connection is its client's own doing.
      const report = (error: unknown) => {
        const isNews = error instanceof ClusterError && !over.signal.aborted;
        if (isNews) reportError(context.output, error, isJson);
      };
      const stopListening = context.onEndSignal(() => over.abort(), "with-hangup");
      const { port } = listener.addr;
      context.output.out(
        isJson
          ? jsonLine({ program: name, host: HOST, port })
          : `${sanitize(name)} is at ${HOST}:${port}; press Ctrl-C to stop`,
      );
      const { findPeerUser } = context.ports();
      const admit = async (connection: Deno.TcpConn): Promise<void> => {
        if (!args.isOn("insecure")) await checkUser(connection, findPeerUser);
        await pass(connection, open("connect"));
      };
      while (!over.signal.aborted) {
        await listener.accept().then(
          (connection) => void admit(connection).catch(report),
          () => sleep(context.ports().clock, ACCEPT_RETRY_MS, over.signal),
        );
      }
      stopListening();
      if (over.signal.reason === lost) throw lost;
      return EXIT.done;
    }, {});
  },
};

function listen(port: number): Deno.TcpListener {
  try {
    return Deno.listen({ hostname: HOST, port });
  } catch (cause) {
    const why = cause instanceof Deno.errors.AddrInUse ? "the port is in use" : messageOf(cause);
    const reason = `Cannot listen on ${HOST}:${port}: ${why}; name another, or 0 for a free one`;
    throw new ClusterError("ADDRESS_TAKEN", reason, { cause });
  }
}

/** Closes the connection and throws, unless it is from this user or root. */
async function checkUser(connection: Deno.TcpConn, find: FindPeerUser | undefined): Promise<void> {
  const { localAddr, remoteAddr } = connection;
  const local = { host: localAddr.hostname, port: localAddr.port };
  const remote = { host: remoteAddr.hostname, port: remoteAddr.port };
  const user = find && await new Promise<PeerUser>((told) => find({ local, remote }, told));
  if (user === undefined || user === "own") return;
  connection.close();
  // A client that only tested the port has left, which is no news.
  if (user === "gone") throw new Deno.errors.NotConnected();
  const who = user === "other" ? "another user" : `an unknown user (${user.failure})`;
  throw new ClusterError(
    "FORBIDDEN",
    `Refused ${who}: --insecure admits all users of this machine`,
  );
}

async function pass(accepted: Deno.TcpConn, opened: TunnelStream): Promise<void> {
  await using stream = opened;
  using connection = accepted;
  const send = async (chunk: TunnelChunk) => {
    await stream.send(chunk);
    if (chunk === null) stream.end();
  };
  await Promise.all([carry(connection, stream, send), stream.result]);
}
