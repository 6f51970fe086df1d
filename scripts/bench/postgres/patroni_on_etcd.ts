/** The conventional setup for highly available PostgreSQL, as the benchmark's baseline. */
import { HostNodes, typeOn, until } from "../../../tests/prove/support/host_nodes.ts";
import { HOME, IsolatedHost } from "../../../tests/prove/support/isolated_host.ts";
import type { NetworkLab } from "../../../tests/prove/support/network_lab.ts";
import type { Roles } from "../../../tests/prove/postgres/database_lab.ts";
import type { Contender } from "./contender.ts";

const ADDRESSES = ["10.77.1.1", "10.77.1.2", "10.77.1.3"] as const;
const PORTS = { proxy: 5000, postgres: 5432, api: 8008, etcd: 2379, etcdPeer: 2380 };
const LOGIN = { username: "postgres", password: "bench", sslmode: "require" };
/** The key and the certificate that all hosts share. */
const PEM = `${HOME}/host.pem`;
const CURL = `curl -fsS --max-time 60 --cacert ${PEM}`;
const ROLES = ["primary", "synchronous", "asynchronous"] as const;

/** Patroni, etcd and HAProxy on each of three hosts. All traffic between hosts uses TLS. */
export class PatroniOnEtcd implements Contender, AsyncDisposable {
  readonly name = "peer";
  readonly url: string =
    `postgresql://postgres:${LOGIN.password}@127.0.0.1:${PORTS.proxy}/postgres?sslmode=require`;
  readonly #network: NetworkLab;
  readonly #directory = Deno.makeTempDirSync({ prefix: "muster-bench-" });
  readonly #nodes = new HostNodes();
  readonly #hosts: IsolatedHost[];

  constructor(network: NetworkLab) {
    this.#network = network;
    this.#hosts = ADDRESSES.map((address, index) => {
      network.add(address);
      return new IsolatedHost(network, this.#directory, `p${index}`, address);
    });
  }

  /** Starts version `major` of PostgreSQL, with `settings` as Patroni's dynamic configuration. */
  async create(major: number, settings: object): Promise<void> {
    const pem = await typeOn(
      this.#hosts[0] as IsolatedHost,
      `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=peer \
        -addext subjectAltName=${ADDRESSES.map((each) => `IP:${each}`)} -keyout - 2>/dev/null`,
    );
    for (const host of this.#hosts) {
      host.write(".", {
        "host.pem": `${pem}\n`,
        "patroni.json": JSON.stringify(patroniConfiguration(host, major, settings)),
        "haproxy.cfg": haproxyConfiguration(),
        "boot": bootScript(host),
      });
      // A killed PostgreSQL leaks its shared memory, so each boot gets its own `/dev/shm` and IPC
      // namespace.
      const boot = `mount -t tmpfs shm /dev/shm; ${IsolatedHost.unprivileged("--ipc sh -e boot")}`;
      await this.#nodes.powerOn(host, boot);
    }
    const { asynchronous } = await this.settled();
    await typeOn(asynchronous, `psql '${this.url}' -Xc 'CREATE TABLE numbers (name text)'`);
  }

  async settled(): Promise<Roles> {
    let roles: Partial<Roles> = {};
    await until("the peer has three copies", async () => {
      roles = Object.fromEntries(
        await Promise.all(this.#hosts.map(async (host) => [await this.#roleOf(host), host])),
      );
      return ROLES.every((role) => role in roles);
    }, 1_000).catch((error) => {
      console.error(this.#nodes.lines.join("\n"));
      throw error;
    });
    await this.#moveEtcdLeader((roles as Roles).asynchronous);
    return roles as Roles;
  }

  async powerOff(host: IsolatedHost): Promise<() => Promise<void>> {
    const heal = this.#network.cut(host.address);
    await this.#nodes.powerOff(host);
    return () => {
      heal();
      return this.#nodes.powerOn(host);
    };
  }

  switchOver({ primary, synchronous }: Roles): Promise<unknown> {
    const body = JSON.stringify({ leader: primary.name, candidate: synchronous.name });
    return typeOn(primary, `${CURL} ${apiOf(primary)}/switchover -d '${body}'`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#nodes[Symbol.asyncDispose]();
    await Deno.remove(this.#directory, { recursive: true });
  }

  /** The host's role, or an empty string until its HAProxy reaches a primary with two standbys. */
  #roleOf(host: IsolatedHost): Promise<string> {
    const standbys = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'";
    return typeOn(
      host,
      `exec 2>/dev/null
      [ "$(psql '${this.url}' -XAtc "${standbys}")" = 2 ] || exit 0
      for role in ${ROLES.join(" ")}; do
        if ${CURL} -o /dev/null ${apiOf(host)}/$role; then echo $role; fi
      done`,
    );
  }

  async #moveEtcdLeader(target: IsolatedHost): Promise<void> {
    const ask = async (host: IsolatedHost, path: string, body = {}) => {
      const url = `http://127.0.0.1:${PORTS.etcd}/v3/maintenance/${path}`;
      return JSON.parse(await typeOn(host, `${CURL} ${url} -d '${JSON.stringify(body)}'`));
    };
    const targetID = (await ask(target, "status")).header.member_id;
    for (const host of this.#hosts.filter((each) => each !== target)) {
      const { header, leader } = await ask(host, "status");
      if (header.member_id === leader) await ask(host, "transfer-leadership", { targetID });
    }
  }
}

function apiOf({ address }: IsolatedHost): string {
  return `https://${address}:${PORTS.api}`;
}

function bootScript({ address }: IsolatedHost): string {
  const peer = (host: string): string => `https://${host}:${PORTS.etcdPeer}`;
  const client = `http://127.0.0.1:${PORTS.etcd}`;
  return `chmod 600 ${PEM}; rm -f pg/postmaster.pid
    etcd --name ${address} --data-dir etcd --peer-auto-tls --logger zap --log-level error \
      --listen-peer-urls ${peer(address)} --initial-advertise-peer-urls ${peer(address)} \
      --listen-client-urls ${client} --advertise-client-urls ${client} \
      --initial-cluster ${ADDRESSES.map((each) => `${each}=${peer(each)}`)} &
    haproxy -f haproxy.cfg &
    echo ready to start Patroni
    exec /usr/bin/python3 -m patroni patroni.json`;
}

function patroniConfiguration({ name, address }: IsolatedHost, major: number, dcs: object): object {
  const at = (port: number) => ({
    listen: `${address}:${port}`,
    connect_address: `${address}:${port}`,
  });
  const initdb = ["data-checksums", { encoding: "UTF8" }, { locale: "C.UTF-8" }, {
    "lc-collate": "C",
  }];
  return {
    scope: "peer",
    name,
    // As with Muster, each Patroni talks only to the etcd member on its own host.
    etcd3: { hosts: [`127.0.0.1:${PORTS.etcd}`], use_proxies: true },
    restapi: { ...at(PORTS.api), certfile: PEM, cafile: PEM },
    watchdog: { mode: "off" },
    bootstrap: { dcs, initdb },
    postgresql: {
      ...at(PORTS.postgres),
      data_dir: `${HOME}/pg`,
      bin_dir: `/usr/lib/postgresql/${major}/bin`,
      pgpass: `${HOME}/pgpass`,
      authentication: { superuser: LOGIN, replication: { ...LOGIN, username: "replicator" } },
      basebackup: { checkpoint: "fast" },
      pg_hba: ["hostssl all,replication all all scram-sha-256"],
      parameters: { unix_socket_directories: "", ssl: "on", ssl_cert_file: PEM, ssl_key_file: PEM },
    },
  };
}

/** HAProxy polls Patroni for the primary twice a second, as often as a Muster node does. */
function haproxyConfiguration(): string {
  const check = `check port ${PORTS.api} check-ssl ca-file ${PEM}`;
  return `global
    maxconn 100
  listen primary
    mode tcp
    bind 127.0.0.1:${PORTS.proxy}
    timeout connect 1s
    timeout check 5s
    timeout client 30m
    timeout server 30m
    retries 0
    option httpchk OPTIONS /primary
    default-server inter 500ms fall 2 rise 1 on-marked-down shutdown-sessions
    ${ADDRESSES.map((each) => `server ${each} ${each}:${PORTS.postgres} ${check}`).join("\n")}\n`;
}
