import { assertEquals } from "@std/assert";
import { type ConnectionEnds, parseAddress, type PeerUser } from "../../../../lib/base/core/mod.ts";
import { PeerUsers, socketTableOf, systemUsers } from "../../../../lib/base/io/peer_users/mod.ts";

function userOf(users: PeerUsers, ends: ConnectionEnds): Promise<PeerUser> {
  return new Promise((told) => users.find(ends, told));
}

/** Checks the users at these addresses, which are connected to port 8001 of the same host. */
async function assertUsers(
  os: string,
  outputs: Record<string, string>,
  expected: Record<string, PeerUser>,
): Promise<void> {
  const users = new PeerUsers(socketTableOf(os, (tool) => Promise.resolve(outputs[tool] ?? "")));
  for (const [address, user] of Object.entries(expected)) {
    const remote = parseAddress(address);
    assertEquals(await userOf(users, { local: { ...remote, port: 8001 }, remote }), user, address);
  }
}

Deno.test("on Linux, a closed socket does not count as root's", async () => {
  const [ipv4, mapped] = ["0100007F", "0000000000000000FFFF00000100007F"];
  const ipv6 = "00000000000000000000000001000000";
  const row = (local: string, remote: string, uid: number, inode: number) =>
    `  12: ${local} ${remote} 01 00000000:00000000 00:00000000 00000000 ${
      String(uid).padStart(5)
    }        0 ${inode} 1 00000000e8519880 20 4 30 10 -1\n`;
  const pair = (own: string, peer: string, port: string, uid: number, inode = 7) =>
    row(`${own}:1F41`, `${own}:${port}`, 1000, 9) +
    row(`${peer}:${port}`, `${peer}:1F41`, uid, inode);
  const sh = pair(ipv4, ipv4, "9C41", 1000) + pair(ipv4, ipv4, "9C42", 0) +
    pair(ipv4, ipv4, "9C43", 65_534) + pair(ipv4, ipv4, "9C44", 0, 0) +
    pair(ipv4, mapped, "9C45", 1000) + pair(ipv6, ipv6, "9C46", 1000) +
    pair(ipv4, "0200007F", "9C47", 1000);
  await assertUsers("linux", { sh }, {
    "127.0.0.1:40001": "own",
    "127.0.0.1:40002": "own",
    "127.0.0.1:40003": "other",
    "127.0.0.1:40004": "gone",
    "127.0.0.1:40005": "own",
    "[::ffff:127.0.0.1]:40005": "own",
    "[::1]:40006": "own",
    "127.0.0.1:40007": "gone",
  });
});

Deno.test("on macOS, an end that lsof does not show is another user's", async () => {
  const sh = `/usr/sbin/lsof
p310 u501 f11 n127.0.0.1:8001 f12 n127.0.0.1:8001->127.0.0.1:40001 f13
n127.0.0.1:8001->127.0.0.1:40002 f14 n[::1]:8001->[::1]:40003 f15 n127.0.0.1:8001->127.0.0.1:40004
p322 u501 f5 n127.0.0.1:40001->127.0.0.1:8001 f6 n[::1]:40003->[::1]:8001
p323 u502 f5 n127.0.0.1:40004->127.0.0.1:8001
`.replaceAll(" ", "\n");
  await assertUsers("darwin", { sh }, {
    "127.0.0.1:40001": "own",
    "127.0.0.1:40002": "other",
    "[::1]:40003": "own",
    "127.0.0.1:40004": "other",
  });
});

Deno.test("on Windows, the other end must be in a process of this user", async () => {
  const netstat = `
Aktive Verbindungen

  Proto  Lokale Adresse         Remoteadresse          Status           PID
  TCP    127.0.0.1:8001         127.0.0.1:40001        HERGESTELLT     310
  TCP    127.0.0.1:8001         127.0.0.1:40002        HERGESTELLT     310
  TCP    127.0.0.1:8001         127.0.0.1:40003        SCHLIESSEN_WARTEN    310
  TCP    127.0.0.1:40001        127.0.0.1:8001         HERGESTELLT     322
  TCP    127.0.0.1:40002        127.0.0.1:8001         HERGESTELLT     4100
  TCP    127.0.0.1:40003        127.0.0.1:8001         WARTEND         0
  TCP    [::1]:8001             [::1]:40004            HERGESTELLT     310
  TCP    [::1]:40004            [::1]:8001             HERGESTELLT     322
`.replaceAll("\n", "\r\n");
  const tasklist = '"deno.exe","310","Console","1","61.204 K"\r\n' +
    '"a, b.exe","322","Console","1","9.100 K"\r\n';
  await assertUsers("windows", { netstat, tasklist, whoami: "desk\\ada\r\n" }, {
    "127.0.0.1:40001": "own",
    "127.0.0.1:40002": "other",
    "127.0.0.1:40003": "gone",
    "[::1]:40004": "own",
  });
});

Deno.test("without the system's tool, nobody counts as this user", async () => {
  const failures = {
    linux: "that needs grep and /proc/net",
    darwin: "that needs lsof",
    windows: "tasklist shows no process of this user",
  };
  for (const [os, failure] of Object.entries(failures)) {
    await assertUsers(os, {}, { "127.0.0.1:40001": { failure } });
  }
});

Deno.test("connections that arrive during a lookup share the next one", async () => {
  const asked: number[] = [];
  const users = new PeerUsers((ports) => Promise.reject(asked.push(ports.length)));
  const local = parseAddress("127.0.0.1:8001");
  const all = Array.from({ length: 1_000 }, (_, at) => ({ ...local, port: 40_000 + at }));
  await Promise.all(all.map((remote) => userOf(users, { local, remote })));
  assertEquals(asked, [1, 999]);
});

Deno.test("this machine names the user of an open connection only", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const client = await Deno.connect({ hostname: "127.0.0.1", port: listener.addr.port });
  using accepted = await listener.accept();
  const local = { host: "127.0.0.1", port: listener.addr.port };
  const ends = { local, remote: { ...local, port: accepted.remoteAddr.port } };
  assertEquals(await userOf(systemUsers(), ends), "own");
  client.close();
  assertEquals(await userOf(systemUsers(), ends) === "own", false);
});
