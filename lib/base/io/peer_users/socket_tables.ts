/** One end of a TCP connection, which a process has open. */
export interface SocketRow {
  /** Its address, as `endOf` writes it. */
  readonly local: string;
  /** The address of the other end. */
  readonly remote: string;
  /** Its user; `0` is root. */
  readonly user: string;
}

/** Lists at least the sockets that have one of these ports at either end. */
export type SocketTable = (ports: readonly number[]) => Promise<SocketRow[]>;

/** Runs a program, and returns what it prints. Rejects if it fails. */
export type Run = (program: string, args: string[]) => Promise<string>;

/** A node may have been started with a `PATH` of its programs' tools alone. */
const SYSTEM_PATH = "PATH=/usr/bin:/bin:/usr/sbin:/sbin:$PATH";
/** Each script prints its tool's path, or nothing without it. Finding no socket is no failure. */
const PROC_SCRIPT = `${SYSTEM_PATH}; [ -r /proc/net/tcp ] && command -v grep &&
grep -hsF "$1" /proc/net/tcp /proc/net/tcp6; exit 0`;
const LSOF_SCRIPT = `${SYSTEM_PATH}; command -v lsof && lsof -nPw -iTCP -Fun; exit 0`;
/** Stands for a user whom the system does not name. */
const UNNAMED = "other";

/** The table of an operating system, as `Deno.build.os` names it. */
export function socketTableOf(os: string, run: Run): SocketTable {
  if (os === "windows") return () => windowsTable(run);
  const script = async (needs: string, ...args: string[]): Promise<string> => {
    const text = await run("sh", ["-c", ...args]);
    if (text === "") throw new Error(`that needs ${needs}`);
    return text;
  };
  if (os !== "linux") return async () => parseLsof(await script("lsof", LSOF_SCRIPT));
  return async (ports) => {
    const patterns = ports.map((port) => `:${port.toString(16).toUpperCase().padStart(4, "0")} `);
    return parseProcNet(await script("grep and /proc/net", PROC_SCRIPT, "sh", patterns.join("\n")));
  };
}

/** One spelling for each address: an IPv6 socket shows an IPv4 address as `::ffff:127.0.0.1`. */
export function endOf(host: string, port: number | string): string {
  const bare = host.replace(/^\[|\]$|%[^\]]*/g, "");
  const inIpv6 = bare.includes(":") ? bare : `::ffff:${bare}`;
  return `${URL.parse(`http://[${inIpv6}]`)?.hostname ?? host}:${port}`;
}

/** Reads proc_net(5). A socket that is closed or not yet accepted has inode 0, and may show root. */
function parseProcNet(text: string): SocketRow[] {
  const rows = text.matchAll(/^ *\d+: (\w+):(\w+) (\w+):(\w+)(?: \S+){4} +(\d+) +-?\d+ [1-9]/gm);
  return Array.from(rows, ([, host = "", port = "", peer = "", peerPort = "", user = ""]) => ({
    local: endOf(procHost(host), parseInt(port, 16)),
    remote: endOf(procHost(peer), parseInt(peerPort, 16)),
    user,
  }));
}

/** The kernel prints 32-bit words, which are little-endian wherever Deno runs. */
function procHost(hex: string): string {
  const digits = hex.replace(/(..)(..)(..)(..)/g, "$4$3$2$1");
  const groups = digits.replace(/....(?!$)/g, "$&:");
  return hex.length === 8 ? `::ffff:${groups}` : groups;
}

/**
 * Reads `lsof -F`, whose lines start with a letter: `p` begins a process, `u` is its user, and `n`
 * names a socket. Only root sees other users' sockets, so an end that is missing is one of those.
 */
function parseLsof(text: string): SocketRow[] {
  const rows = text.split(/^p/m).flatMap((process) => {
    const user = /^u(\d+)$/m.exec(process)?.[1] ?? UNNAMED;
    return Array.from(process.matchAll(/^n(\S+):(\d+)->(\S+):(\d+)$/gm), (row) => rowOf(row, user));
  });
  const seen = new Set(rows.map(({ local, remote }) => `${local} ${remote}`));
  const hidden = rows.filter(({ local, remote }) => !seen.has(`${remote} ${local}`))
    .map(({ local, remote }) => ({ local: remote, remote: local, user: UNNAMED }));
  return [...rows, ...hidden];
}

/** `netstat` names each socket's process, or 0 once it is closed. Its states are translated. */
async function windowsTable(run: Run): Promise<SocketRow[]> {
  const [sockets, name] = await Promise.all([run("netstat", ["-no"]), run("whoami", [])]);
  const tasks = await run("tasklist", ["/fo", "csv", "/nh", "/fi", `USERNAME eq ${name.trim()}`]);
  const own = new Set(Array.from(tasks.matchAll(/^"[^"]*","(\d+)"/gm), ([, pid]) => pid));
  if (own.size === 0) throw new Error("tasklist shows no process of this user");
  const rows = sockets.matchAll(/^ *TCP +(\S+):(\d+) +(\S+):(\d+) .* ([1-9]\d*)\r?$/gm);
  return Array.from(rows, (row) => rowOf(row, own.has(row[5]) ? "own" : UNNAMED));
}

function rowOf(
  [, host = "", port = "", peer = "", peerPort = ""]: readonly string[],
  user: string,
): SocketRow {
  return { local: endOf(host, port), remote: endOf(peer, peerPort), user };
}
