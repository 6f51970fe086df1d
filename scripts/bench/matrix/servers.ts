/** Starts Muster and its peers: one unsecured server, or three with TLS. */
import { connect } from "../../../lib/mod.ts";
import { EtcdServer } from "../../../tests/support/etcd_server.ts";
import { freePort, freePorts } from "../../../tests/support/free_ports.ts";
import { Process } from "../../../tests/support/line_process.ts";
import { outputOf } from "../../../tests/support/output_of.ts";
import { poll, untilPasses } from "../../../tests/support/polling.ts";
import { programPath } from "../peers.ts";
import { startRedis } from "../queues.ts";
import type { Peer } from "./cells.ts";

/** Running servers. The variables tell a client how to reach one of them. */
export interface Servers {
  readonly pids: readonly number[];
  /** For the measured program: of three servers, one that does not lead. */
  readonly near: Readonly<Record<string, string>>;
  /** For its counterpart, such as the program that answers its calls: the leader. */
  readonly far: Readonly<Record<string, string>>;
}

/** The program that each peer needs. */
export const PEER_PROGRAMS: Readonly<Record<Peer, string>> = {
  etcd: "etcd",
  nats: "nats-server",
  bullmq: "redis-server",
};

/** The paths of a self-signed certificate for loopback, and of its key. */
interface Identity {
  readonly certificate: string;
  readonly key: string;
}

/** Starts durable nodes with the HTTP API, and waits until all vote. */
export async function startMuster(
  stack: AsyncDisposableStack,
  command: readonly string[],
  nodes: number,
): Promise<Servers> {
  const directory = await temporaryDirectory(stack);
  // Neither a login nor a token of the user's may apply.
  const own = { NO_COLOR: "1", XDG_CONFIG_HOME: directory, MUSTER_CONTEXT: "", MUSTER_TOKEN: "" };
  const pids: number[] = [];
  const start = async (...flags: string[]) => {
    const name = `n${pids.length + 1}`;
    const [port, http] = freePorts(2);
    const address = `127.0.0.1:${port}`;
    flags.push("--name", name, "--data", `${directory}/${name}`, "--host", "127.0.0.1");
    flags.push("--myport", `${port}`, "--http", `${http}`);
    const node = stack.use(new Process({ command: [...command, ...flags], env: own }));
    await node.lineLike(/^ready /);
    node.lineLike(/(?!)/).catch(() => {}); // A full pipe would block the node.
    pids.push(node.pid);
    return { MUSTER_CLUSTERIP: address, BENCH_HTTP: `http://127.0.0.1:${http}` };
  };
  const founding = ["--makeMasterOnError", "--clusterip", "127.0.0.1:1"];
  if (nodes === 1) {
    const only = { ...own, ...await start(...founding) };
    return { pids, near: only, far: only };
  }
  const first = await start(...founding, "--secure");
  const token = await untilPasses(() =>
    Deno.readTextFileSync(`${directory}/n1/admin.token`).trim()
  );
  const far = { ...own, ...first, MUSTER_TOKEN: token };
  const voter = await outputOf([...command, "token", "create", "--voter", "--uses", "2"], ".", far);
  const joining = ["--clusterip", first.MUSTER_CLUSTERIP, "--token", voter];
  const second = await start(...joining);
  await start(...joining);
  await using client = await connect({ clusterip: [first.MUSTER_CLUSTERIP], token });
  await poll("all nodes vote", async () => {
    const { members } = await client.members();
    return members.filter(({ role }) => role === "voter").length === 2;
  });
  return { pids, near: { ...far, ...second }, far };
}

/** Starts a peer's servers. Redis is always one server, because it has no quorum writes. */
export async function startPeer(
  stack: AsyncDisposableStack,
  peer: Peer,
  nodes: number,
): Promise<Servers> {
  const directory = await temporaryDirectory(stack);
  const identity = nodes === 1 ? undefined : await makeIdentity(directory);
  const start = { etcd: startEtcd, nats: startNats, bullmq: startBullmq }[peer];
  const { pids, addresses } = await start(stack, identity, directory);
  const variables = (address = "") => ({
    BENCH_PEER: peer,
    BENCH_ADDRESS: address,
    BENCH_CA: identity?.certificate ?? "",
  });
  return { pids, near: variables(addresses.at(-1)), far: variables(addresses[0]) };
}

/** The first address is that of the leader, if there is one. */
type Started = Promise<{ pids: readonly number[]; addresses: readonly string[] }>;

async function startEtcd(stack: AsyncDisposableStack, identity: Identity | undefined): Started {
  // Nothing compacts its history here, and the default quota is 2 GiB.
  const flags = { "quota-backend-bytes": String(8 * 2 ** 30) };
  const options = identity === undefined ? { flags } : {
    members: 3,
    isSecured: true,
    flags: {
      ...flags,
      "cert-file": identity.certificate,
      "key-file": identity.key,
      "peer-auto-tls": "true",
    },
  };
  const server = stack.use(await EtcdServer.start(options));
  const { pids, addresses } = server;
  return { pids, addresses: [...addresses.splice(await server.leader(), 1), ...addresses] };
}

async function startNats(
  stack: AsyncDisposableStack,
  identity: Identity | undefined,
  directory: string,
): Started {
  const addresses = freePorts(identity === undefined ? 1 : 3).map((port) => `127.0.0.1:${port}`);
  const routes = addresses.map(() => `127.0.0.1:${freePort()}`);
  const tls = identity &&
    { cert_file: identity.certificate, key_file: identity.key, ca_file: identity.certificate };
  const pids = addresses.map((listen, index) => {
    const cluster = tls &&
      { name: "bench", listen: routes[index], routes: routes.map((to) => `nats://${to}`), tls };
    const file = `${directory}/${index}.conf`;
    const config = { listen, tls, cluster, log_file: `${file}.log` };
    Deno.writeTextFileSync(file, JSON.stringify(config, undefined, 2));
    const command = [programPath("nats-server") as string, "--config", file];
    return stack.use(new Process({ command, env: {} })).pid;
  });
  await untilListening(addresses);
  return { pids, addresses };
}

async function startBullmq(
  stack: AsyncDisposableStack,
  identity: Identity | undefined,
  directory: string,
): Started {
  const { pid, port } = startRedis(stack, directory, identity) ?? { pid: 0, port: "" };
  const addresses = [`127.0.0.1:${port}`];
  await untilListening(addresses);
  return { pids: [pid], addresses };
}

async function untilListening(addresses: readonly string[]): Promise<void> {
  for (const address of addresses) {
    const port = Number(address.split(":")[1]);
    (await untilPasses(() => Deno.connect({ port }), { timeoutMs: 10_000 })).close();
  }
}

async function makeIdentity(directory: string): Promise<Identity> {
  const identity = { certificate: `${directory}/certificate.pem`, key: `${directory}/key.pem` };
  await outputOf([
    ...["openssl", "req", "-x509", "-nodes", "-subj", "/CN=localhost"],
    ...["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"],
    ...["-addext", "subjectAltName=DNS:localhost,IP:127.0.0.1"],
    ...["-out", identity.certificate, "-keyout", identity.key],
  ], directory);
  return identity;
}

async function temporaryDirectory(stack: AsyncDisposableStack): Promise<string> {
  const directory = await Deno.makeTempDir({ prefix: "muster-bench-" });
  stack.defer(() => Deno.remove(directory, { recursive: true }));
  return directory;
}
