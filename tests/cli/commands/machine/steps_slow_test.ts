import { existsSync } from "node:fs";
import { assert, assertEquals, assertMatch } from "@std/assert";
import fc from "fast-check";
import type { Session } from "../../../../lib/cli/commands/machine/session.ts";
import {
  installSoftware,
  missingPackages,
  type Software,
} from "../../../../lib/cli/commands/machine/software.ts";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { inFolder, namesIn } from "../../../support/in_folder.ts";
import { FakeHost } from "./fake_host.ts";

const NODE = ["5", "127.0.0.1", "8001"];
const UNIT = "/etc/systemd/system/muster.service";

function test(name: string, check: (host: FakeHost) => Promise<void>): void {
  Deno.test(name, NEEDS_BUBBLEWRAP, () =>
    inFolder(async (folder) => {
      const host = new FakeHost(folder);
      await host.inspect();
      await check(host);
    }));
}

test("a step's arguments stay text", async (host) => {
  const unit = fc.constantFrom(..."'\"\\\n $`;}#*é", "$(exit)", "%s");
  const words = fc.sample(fc.string({ unit }), { seed: 1, numRuns: 300 });
  await host.step("record", ["{}", "a", ...words, "z"]);
  assertEquals(host.read("/etc/muster/packages"), ["a", ...words, "z"].join("\n"));
});

test("a truncated script or upload, or a superseded run, changes nothing", async (host) => {
  assertEquals((await host.step("record", ["{}"], undefined, 1))("began"), []);
  assertEquals((await host.upload("a", "", 1))("error"), ["the upload is incomplete"]);
  host.run = "second";
  await host.inspect();
  host.run = "first";
  assertMatch(String((await host.upload("a"))("error")), /taken over/);
  assertEquals(namesIn(`${host.root}/usr/lib/muster`), []);
});

test("a reboot's mark outlasts the boot, which changes the host's ID and owner", async (host) => {
  const { id } = await host.inspect();
  assertEquals((await host.step("mark_reboot", [id, "true"]))("enabled"), [""]);
  for (const name of ["id", "run"]) Deno.removeSync(`${host.root}/run/muster-machine/${name}`);
  assertMatch(String((await host.step("unmark_reboot"))("error")), /restarted/);
  const booted = await host.inspect();
  assert(booted.id !== id);
  assertEquals((await host.step("reboot_state"))("mark"), [id, "true"]);
  assertEquals(host.read(`/run/muster-machine.first.${booted.id}`), "");
});

test("the quota of pipes is raised only from the kernel's default", async (host) => {
  host.write("/run/fs.pipe-user-pages-soft", "0");
  assertEquals((await host.step("pipes"))("ended"), [""]);
  assertEquals(host.read("/run/fs.pipe-user-pages-soft"), "0");
  host.write("/run/fs.pipe-user-pages-soft", "16384");
  await host.step("pipes");
  assertEquals(host.read("/run/fs.pipe-user-pages-soft"), "1048576");
  assertEquals(host.read("/etc/sysctl.d/30-muster.conf"), "fs.pipe-user-pages-soft = 1048576");
});

test("inotify's limits are raised but never lowered, and a removal restores them", async (host) => {
  const file = "/etc/sysctl.d/30-muster-inotify.conf";
  const limits = ["max_user_watches", "max_queued_events", "max_user_instances"]
    .map((name) => `/run/fs.inotify.${name}`);
  const values = () => limits.map((path) => host.read(path));
  for (const [at, value] of ["8192", "16384", "4096"].entries()) host.write(limits[at]!, value);

  const sysctl = host.read("/usr/local/sbin/sysctl");
  host.write("/usr/local/sbin/sysctl", '#!/bin/sh\n[ "$1" = -w ] || cat "/run/$2"');
  assertEquals((await host.step("inotify"))("error"), ["cannot raise fs.inotify.max_user_watches"]);
  assert(!existsSync(host.root + file));
  host.write("/usr/local/sbin/sysctl", sysctl);

  for (let run = 0; run < 2; run++) assertEquals((await host.step("inotify"))("ended"), [""]);
  assertEquals(values(), ["1048576", "262144", "4096"]);
  assertEquals(host.read(file).split("\n").filter((line) => !line.startsWith("#")), [
    "fs.inotify.max_user_watches = 1048576",
    "fs.inotify.max_queued_events = 262144",
  ]);
  host.write(limits[1]!, "999999");
  assertEquals((await host.step("disable"))("ended"), [""]);
  assertEquals([values(), existsSync(host.root + file)], [["8192", "999999", "4096"], false]);
});

test("needrestart is told to leave the node alone, unless the operator has edited that", async (host) => {
  const file = "/etc/needrestart/conf.d/muster.conf";
  assertEquals((await host.step("needrestart"))("ended"), [""]);
  assertEquals(host.read(file).split("\n")[1], "$nrconf{override_rc}{qr(^muster\\.service$)} = 0;");
  host.write(file, "# mine");
  await host.step("needrestart");
  assertEquals(host.read(file), "# mine");
});

/** A session that runs its steps on `host`, and collects its warnings. */
function sessionOn(host: FakeHost, warnings: string[] = []): Session {
  return {
    args: { texts: () => [] },
    step: (_: unknown, name: string, args?: string[]) => host.step(name, args),
    say: () => {},
    warn: (text: string) => warnings.push(text),
  } as unknown as Session;
}

test("a pasta that can stall transfers is reported", async (host) => {
  const rows = [
    { query: "echo 0.0~git20230309.7c7625d-1", isOutdated: true },
    { query: "echo 0.0~git20240906.6b38f07-1", isOutdated: true },
    { query: "echo 0.0~git20241030.ee7d0b6-1", isOutdated: false },
    { query: "exit 1", isOutdated: false },
  ];
  const software = { host: await host.inspect(), missing: [] } as unknown as Software;
  for (const { query, isOutdated } of rows) {
    host.write("/usr/local/sbin/dpkg-query", `#!/bin/sh\n${query}\n`);
    const warnings: string[] = [];
    await installSoftware(sessionOn(host, warnings), software, false);
    assertEquals(warnings.some((text) => text.includes("can stall")), isOutdated, query);
    assertEquals((await host.step("pasta"))("ended"), [""]);
  }
});

test("a tool counts as installed by its program, and another package by dpkg", async (host) => {
  host.write(
    "/usr/local/sbin/dpkg-query",
    '#!/bin/sh\n[ "$5" = git ] && echo install ok installed',
  );
  for (const program of ["pasta", "hello"]) host.write(`/usr/local/sbin/${program}`, "");
  const names = ["hello", "passt", "git", "constructor"];
  const lacks = await missingPackages(sessionOn(host), [await host.inspect()], names);
  assertEquals([...lacks.values()], [["hello", "constructor"]]);
});

test("a host's addresses are those that last", async (host) => {
  const lines = [
    "2: eth0    inet 10.7.0.1/24 brd 10.7.0.255 scope global eth0\\       valid_lft forever",
    "2: eth0    inet6 2001:db8::1/64 scope global \\       valid_lft forever",
    "2: eth0    inet6 2001:db8::2/64 scope global temporary dynamic \\       valid_lft 60sec",
    "2: eth0    inet6 2001:db8::3/64 scope global deprecated \\       valid_lft forever",
    "13: tun0    inet 10.8.0.1 peer 10.8.0.2/32 scope global tun0\\       valid_lft forever",
  ];
  host.write("/usr/local/sbin/ip", `#!/bin/sh\ncat <<'END'\n${lines.join("\n")}\nEND\n`);
  assertEquals((await host.inspect()).addresses, [
    { ip: "10.7.0.1", device: "eth0" },
    { ip: "2001:db8::1", device: "eth0" },
    { ip: "10.8.0.1", device: "tun0" },
  ]);
});

test("founding leaves no founding flag, and a member is never configured again", async (host) => {
  host.write("/etc/muster/muster.env", "MUSTER_HTTP=8080\nMUSTER_MAKE_MASTER_ON_ERROR=true\n");
  const founding = `set -e; grep -r MAKE_MASTER /run/systemd; mkdir -p /var/lib/muster
    cd /var/lib/muster; echo '1 {"node":"n","cluster":"c"}' >muster.record; echo t >admin.token`;
  await host.upload("a", founding);
  await host.step("configure", ["a", "first ada", "MUSTER_NAME=ada"]);
  assertEquals((await host.step("found", ["5"]))("ended"), [""]);
  assertEquals(namesIn(`${host.root}/run/systemd/system/muster.service.d`), []);
  assertEquals((await host.step("configure", ["a", "", ""]))("ended"), []);
  assertEquals(host.read("/etc/muster/muster.env"), "MUSTER_HTTP=8080\nMUSTER_NAME=ada");
  const { cluster, founder, build, isActive } = await host.inspect();
  assertEquals([cluster, founder, build, isActive], ["c", "first ada", "a", true]);
  assertEquals(Deno.statSync(`${host.root}/usr/lib/muster/a`).mode, 0o40755);
});

test("a host that is used again forgets the lists of its earlier cluster", async (host) => {
  await host.step("record", ['{"10.7.0.1:8001":"ada"}', "hello"]);
  await host.upload("a");
  await host.step("configure", ["a", "", ""]);
  const { machines, packages } = await host.inspect();
  assertEquals([machines, packages], [{}, []]);
});

test("upgrades keep local settings and two builds", async (host) => {
  await host.upload("a");
  await host.step("configure", ["a", "", ""]);
  host.write(UNIT, "ExecStart=/usr/bin/muster --data %S/muster\n");
  for (const build of ["b", "c"]) {
    await host.upload(build);
    assertEquals((await host.step("switch", [...NODE, build]))("kept"), [UNIT]);
    assertEquals((await host.inspect()).upgrade, "started");
    await host.step("commit");
  }
  const { builds, command, upgrade } = await host.inspect();
  assertEquals([builds, upgrade], [["b", "c"], ""]);
  assertEquals(command, "/usr/local/bin/muster --data %S/muster");
  assertEquals([host.read("/run/node"), host.read(`${UNIT}.d/isolate.conf`)], ["c", "# c"]);
});

test("the user pool is installed only where the build, the unit and the host allow it", async (host) => {
  const dropIn = `${UNIT}.d/user-pool.conf`;
  const isInstalled = () => existsSync(host.root + dropIn);
  await host.upload("old");
  await host.step("configure", ["old", "", ""]);
  host.write("/top/systemd/muster-user-pool.sh", '#!/bin/sh\n. /run/pool; echo "$*" >>/run/calls');
  host.write("/top/systemd/muster-user-pool.service", "# unit");
  host.write("/top/systemd/user-pool.conf", "# drop-in");
  await host.upload("new");
  host.write("/run/pool", "");
  host.write("/run/DynamicUser", "yes");
  assertEquals([(await host.step("user_pool", ["new"]))("ended"), isInstalled()], [[""], false]);
  host.write("/run/DynamicUser", "no");
  assertEquals([(await host.step("user_pool", ["old"]))("ended"), isInstalled()], [[""], false]);
  host.write("/run/pool", "echo too few >&2; exit 1");
  const failed = await host.step("user_pool", ["new"]);
  assertEquals([failed("error"), isInstalled()], [["too few"], false]);

  host.write("/run/pool", "");
  assertEquals((await host.step("user_pool", ["new"]))("restart"), []);
  assertEquals(host.read("/run/calls"), "reserve /var/lib/muster\npin");
  assertEquals(host.read(dropIn), "# drop-in");
  // This node's environment does not name the pool.
  await host.step("resume", NODE);
  assertEquals((await host.step("user_pool", ["new"]))("restart"), [""]);
});

test("the ports of workers are closed, unless a server uses one or the unit is masked", async (host) => {
  const unit = "/etc/systemd/system/muster-worker-ports.service";
  const setUp = async (build: string) => {
    const report = await host.step("worker_ports", [build]);
    return [String(report("error")), existsSync(host.root + unit)];
  };
  await host.upload("old");
  await host.step("configure", ["old", "", ""]);
  host.write("/top/systemd/muster-worker-ports.service", "# unit");
  await host.upload("new");
  assertEquals(await setUp("old"), ["", false]);
  const listeners = ["127.0.0.1:62001", "[::1]:62002", "*:62003"]
    .map((address) => `echo 'LISTEN 0 5 ${address} *:* cgroup:/system.slice/muster.service'`);
  host.write("/usr/local/sbin/ss", `#!/bin/sh\n${listeners.join("\n")}\n`);
  assertMatch(String(await setUp("new")), /move what listens on 62003 \(.*,false$/);

  // With this build, the listener is a worker.
  await host.step("configure", ["new", "", ""]);
  const systemctl = host.read("/usr/local/sbin/systemctl");
  host.write("/usr/local/sbin/systemctl", '#!/bin/sh\n[ "$1" != restart ]');
  assertMatch(String(await setUp("new")), /install nftables, or .* mask .*,false$/);
  host.write("/usr/local/sbin/systemctl", systemctl);
  assertEquals([await setUp("new"), host.read(unit)], [["", true], "# unit"]);
  await host.step("disable");
  assert(!existsSync(host.root + unit));
  Deno.symlinkSync("/dev/null", host.root + unit);
  await setUp("new");
  assertEquals(Deno.readLinkSync(host.root + unit), "/dev/null");
});

test("a build that does not start is put back, wherever the step is killed", async (host) => {
  await host.upload("a");
  await host.step("configure", ["a", "", ""]);
  Deno.removeSync(`${host.root}/usr/local/bin/muster`);
  host.write("/usr/local/bin/muster", "#!/bin/sh\necho compiled");
  await host.step("resume", NODE);
  await host.upload("broken", "exit 1");
  for (let cut = 0;; cut++) {
    host.write("/run/cut", `${cut}\n`);
    const report = await host.step("switch", [...NODE, "broken"]);
    const wasKilled = Number(host.read("/run/cut")) < 0;
    Deno.removeSync(`${host.root}/run/cut`);
    if (wasKilled) await host.step("revert", NODE);
    assertEquals(host.read("/run/node"), "compiled", `cut ${cut}`);
    assertMatch(host.read(UNIT), /^# a/);
    if (wasKilled) continue;
    assert(cut > 15);
    return assertEquals(report("outcome"), ["the previous build is back"]);
  }
});

/** Upgrades from `a`, which exits as refused once `b` has raised the cluster's version. */
async function upgradePastRollback(host: FakeHost): Promise<void> {
  await host.upload("a", "[ ! -e /run/risen ] || exit 4; echo a");
  await host.step("configure", ["a", "", ""]);
  await host.step("resume", NODE);
  await host.upload("b", ": >/run/risen; [ ! -e /run/broken ] || exit 1; echo b");
  await host.step("switch", [...NODE, "b"]);
}

test("a build stays if the cluster refuses the previous one, wherever that is killed", async (host) => {
  await upgradePastRollback(host);
  for (let cut = 0;; cut++) {
    host.write("/run/cut", `${cut}\n`);
    const report = await host.step("revert", NODE);
    const wasKilled = Number(host.read("/run/cut")) < 0;
    Deno.removeSync(`${host.root}/run/cut`);
    if (wasKilled && existsSync(`${host.root}/usr/lib/muster/.undo`)) continue;
    assert(cut > 10);
    assertEquals([host.read("/run/node"), (await host.inspect()).build], ["b", "b"]);
    assertMatch(host.read(UNIT), /^# b/);
    if (!wasKilled) assertMatch(String(report("outcome")), /so build b stays$/);
    return;
  }
});

test("a build that stays is reported, also if it does not start", async (host) => {
  await upgradePastRollback(host);
  host.write("/run/broken", "");
  assertMatch(String((await host.step("revert", NODE))("error")), /b stays, but it does not start/);
  assertEquals((await host.inspect()).build, "b");
});

test("what was running is put back, even if the link was changed by hand", async (host) => {
  const link = "/usr/local/bin/muster";
  await host.upload("a");
  await host.step("configure", ["a", "", ""]);
  await host.step("resume", NODE);
  await host.upload("b");
  Deno.removeSync(host.root + link);
  Deno.symlinkSync("/usr/lib/muster/b/bin/muster", host.root + link);
  host.write(
    "/usr/local/sbin/readlink",
    `#!/bin/sh
    [ "$1" = /proc/7/exe ] || exec /usr/bin/readlink "$@"
    echo "/usr/lib/muster/$(cat /run/node)/libexec/deno"`,
  );
  const switchAndRevert = async () => {
    await host.step("switch", [...NODE, "b"]);
    assertEquals((await host.step("revert", NODE))("outcome"), ["the previous build is back"]);
    assertEquals(host.read("/run/node"), "a");
  };
  await switchAndRevert();

  const wrapper = "#!/bin/sh\nexec /usr/lib/muster/a/bin/muster";
  Deno.removeSync(host.root + link);
  host.write(link, wrapper);
  await switchAndRevert();
  assert(Deno.lstatSync(host.root + link).isFile);
  assertEquals(host.read(link), wrapper);
});

test("a running binary is put back, even if a link has replaced its file", async (host) => {
  await host.upload("a");
  await host.step("configure", ["a", "", ""]);
  await host.step("resume", NODE);
  host.write("/deleted", "#!/bin/sh\necho compiled");
  host.write(
    "/usr/local/sbin/readlink",
    `#!/bin/sh
    [ "$1" = /proc/7/exe ] || exec /usr/bin/readlink "$@"
    cat /run/executable`,
  );
  host.write(
    "/usr/local/sbin/install",
    '#!/bin/sh\nexec /usr/bin/install $(echo "$@" | sed s,/proc/7/exe,/deleted,)',
  );
  const link = "/usr/local/bin/muster";
  for (const executable of [`${link} (deleted)`, `${link}.old`, "/opt/muster-0.4.0"]) {
    host.write("/run/executable", executable);
    Deno.removeSync(host.root + link);
    Deno.symlinkSync("/usr/lib/muster/a/bin/muster", host.root + link);
    await host.step("switch", [...NODE, "a"]);
    assertEquals(host.read("/run/node"), "a");
    await host.step("revert", NODE);
    assertEquals(host.read("/run/node"), "compiled", executable);
  }
});

test("root follows no link and waits for no pipe in the data directory", async (host) => {
  const data = `${host.root}/var/lib/muster`;
  const files = [`${data}/muster.record`, `${data}/admin.token`];
  host.write("/etc/private", '{"node":"private"}');
  Deno.mkdirSync(data, { recursive: true });
  for (const file of files) Deno.symlinkSync("/etc/private", file);
  assertEquals([(await host.inspect()).node, (await host.step("token"))("token")], ["", []]);
  for (const file of files) Deno.removeSync(file);
  assert(new Deno.Command("mkfifo", { args: files }).outputSync().success);
  assertEquals([(await host.inspect()).node, (await host.step("token"))("token")], ["", []]);
});

/**
 * Adds an apt whose packages each enable the unit of their name, in /run/units. Meanwhile somebody
 * else installs haproxy. /run/after runs at the end of an installation.
 */
function addApt(host: FakeHost): void {
  const programs = {
    "apt-get": `words=$*; case $words in *update*) exit ;; esac
      for name in \${words#* -- }; do case $words in
        *--simulate*) echo "Inst $name (1.0)"; echo "Inst haproxy [1.0] (1.1)" ;;
        *) echo enabled | tee /run/units/$name.service >/run/units/haproxy.service ;;
      esac; done
      case $words in *--simulate*) ;; *) . /run/after ;; esac`,
    "dpkg-query": 'shift 2; printf "/usr/lib/systemd/system/%s.service\\n" "$@"',
    systemctl: `cd /run/units; case "$*" in
      *--state=enabled) grep -l enabled * ;;
      list-unit-files*) ls ;;
      is-enabled*) cat $2 ;;
      disable*) echo disabled >$2 ;;
      enable*) echo enabled >$3 ;;
      stop*) echo "$*" >>/run/stopped ;;
    esac`,
  };
  for (const [name, script] of Object.entries(programs)) {
    host.write(`/usr/local/sbin/${name}`, `#!/bin/sh\n${script}`);
  }
  host.write("/run/units/nginx.service", "enabled");
  host.write("/run/after", "");
}

test("installing disables only the servers that it has added, unless they are kept", async (host) => {
  addApt(host);
  host.write("/run/units/rsync@.service", "static");
  const packages = ["postgresql", "rsync", "nginx", "redis-server", "fail2ban"];
  const report = await host.step("install", ["redis-server", ...packages]);
  assertEquals(report("disabled"), ["rsync", "postgresql"]);
  assertEquals(host.read("/run/stopped").match(/\w+@/g), ["postgresql@"]);
  assert(report("service").includes("fail2ban.service"));
  await host.step("enable", ["rsync"]);
  assertMatch(String((await host.step("enable", ["ssh"]))("error")), /not a server/);
  await host.step("install", ["", "hello"]);
  await host.step("record", ["{}"]);
  assertEquals(host.read("/etc/muster/servers"), "haproxy\nnginx\nredis-server\nrsync");
});

test("a kept RabbitMQ keeps its port mapper", async (host) => {
  addApt(host);
  const report = await host.step("install", ["rabbitmq-server", "rabbitmq-server", "epmd", "etcd"]);
  assertEquals(report("disabled"), ["etcd"]);
});

test("a failed or killed installation leaves no server enabled in the end", async (host) => {
  addApt(host);
  host.write("/run/after", "exit 100");
  const failed = await host.step("install", ["", "mariadb"]);
  assertEquals([failed("disabled"), failed("ended")], [["mariadb"], []]);
  host.write("/run/after", 'kill -9 "$STEP_PID"');
  await host.step("install", ["", "postgresql"]);
  assert((await host.inspect()).isInstalling);
  await host.step("install", [""]);
  const { servers, isInstalling } = await host.inspect();
  assertEquals([servers, isInstalling], [["haproxy", "nginx"], false]);
});

test("a private /etc/muster lets the node read the packages, and nothing else", async (host) => {
  host.write("/etc/muster/muster.env", "MUSTER_TOKEN=private");
  Deno.chmodSync(`${host.root}/etc/muster`, 0o700);
  host.write("/usr/local/sbin/setpriv", "#!/bin/sh\nexit 1");
  await host.step("record", ["{}", "hello"]);
  const modeOf = (name: string) => Deno.statSync(`${host.root}/etc/muster/${name}`).mode! & 0o777;
  assertEquals(["", "packages", "muster.env"].map(modeOf), [0o711, 0o644, 0o700]);
});

test("no failing tool makes an upgrade delete the current or the previous build", async (host) => {
  await host.upload("a");
  await host.step("configure", ["a", "", ""]);
  await host.upload("b");
  await host.step("switch", [...NODE, "b"]);
  const failures = [
    // The readlink of uutils coreutils stops at the first path that it cannot resolve.
    { tool: "readlink", script: 'shift; for each; do /bin/readlink -f "$each" || exit; done' },
    { tool: "readlink", script: "exit 1" },
    { tool: "systemctl", script: "exit 1" },
  ];
  for (const { tool, script } of failures) {
    host.write(`/usr/local/sbin/${tool}`, `#!/bin/sh\n${script}`);
    await host.step("commit");
    assertEquals(namesIn(`${host.root}/usr/lib/muster`), [".previous", "a", "b"], script);
  }
});

test("settings or a record that cannot be read do not count as absent", async (host) => {
  await host.upload("a");
  host.write("/etc/muster/muster.env", "MUSTER_HTTP=8080");
  for (const tool of ["grep", "dd"]) {
    const script = `#!/bin/sh\ncase "$*" in */muster.*) exit 2 ;; esac; exec /bin/${tool} "$@"`;
    host.write(`/usr/local/sbin/${tool}`, script);
    assertEquals((await host.step("configure", ["a", "", "MUSTER_NAME=ada"]))("ended"), [], tool);
    assertEquals(host.read("/etc/muster/muster.env"), "MUSTER_HTTP=8080");
    Deno.removeSync(`${host.root}/usr/local/sbin/${tool}`);
    host.write("/var/lib/muster/muster.record", '1 {"node":"n","cluster":"c"}');
  }
});

test("installing waits for each of apt's locks", async (host) => {
  host.write(
    "/usr/local/sbin/apt-get",
    `#!/bin/sh
    case "$*" in *--simulate*) exit ;; *update*) action=update ;; *) action=install ;; esac
    if mkdir /run/$action; then echo "E: Could not get lock /var/lib/apt/lists/lock"; exit 100; fi
    echo $action >>/run/done`,
  );
  assertEquals((await host.step("install", ["", "hello"]))("ended"), [""]);
  assertEquals(host.read("/run/done"), "update\ninstall");
});

test("files get the SELinux labels of their final paths", async (host) => {
  host.write("/usr/local/sbin/restorecon", '#!/bin/sh\nshift; ls -d "$@" >>/run/labeled');
  await host.upload("a", "grep -x /usr/lib/muster/a /run/labeled");
  await host.step("configure", ["a", "", ""]);
  assertEquals((await host.step("resume", NODE))("ended"), [""]);
  await host.upload("b", "grep -x /usr/lib/muster/b /run/labeled");
  assertEquals((await host.step("switch", [...NODE, "b"]))("ended"), [""]);
  assert(host.read("/run/labeled").includes(UNIT));
});

test("a data directory with only volumes counts as empty", async (host) => {
  host.write("/var/lib/muster/volumes/wiki/pages/data/home", "text");
  assertEquals((await host.inspect()).isOccupied, false);
  host.write("/var/lib/muster/muster.db", "");
  assertEquals((await host.inspect()).isOccupied, true);
});

test("a new admin token replaces a link, and does not follow it", async (host) => {
  host.write("/etc/private", "private");
  Deno.mkdirSync(`${host.root}/var/lib/muster`, { recursive: true });
  Deno.symlinkSync("/etc/private", `${host.root}/var/lib/muster/admin.token`);
  await host.step("grant", ["new"]);
  assertEquals(host.read("/etc/private"), "private");
  assertEquals(Deno.lstatSync(`${host.root}/var/lib/muster/admin.token`).mode, 0o100600);
});
