/**
 * Tests the CPU and memory figures of hosts and programs. The fixtures are the contents of `/proc`
 * and cgroup files, with each line as `PATH:LINE`, the way grep prints it.
 */
import { assert, assertEquals } from "@std/assert";
import { hostCpu, hostMemory } from "../../../lib/base/io/usage/host_usage.ts";
import { parseKernelFiles } from "../../../lib/base/io/processes/mod.ts";
import { machineUsage } from "../../../lib/base/io/usage/mod.ts";
import { bootTime, needsReboot } from "../../../lib/base/io/usage/pending_reboot.ts";
import { NEEDS_BUBBLEWRAP } from "../../support/bubblewrap.ts";
import { inFolder } from "../../support/in_folder.ts";

const MACHINE = `/proc/stat:cpu  100 10 20 5000 70 1 2 3 40 0
/proc/stat:cpu0 1
/proc/stat:cpu1 1
/proc/meminfo:MemTotal:  1000 kB
/proc/meminfo:MemAvailable:  600 kB
`;
const CGROUP_V2 = `/c/a:b/unit/memory.current:1
/c/a:b/memory.max:5000
/c/a:b/memory.current:4900
/c/a:b/memory.stat:inactive_file 1000
/c/a:b/memory.stat:active_file 200
/c/a:b/cpu.max:50000 100000
/c/a:b/cpu.stat:usage_usec 7000
`;
const CGROUP_V1 = `/m/memory.limit_in_bytes:9223372036854771712
/m/memory.usage_in_bytes:1
/m/a/memory.limit_in_bytes:900000
/m/a/memory.usage_in_bytes:100
/c/cpu.cfs_quota_us:150000
/c/cpu.cfs_period_us:100000
/c/cpuacct.usage:9000000
`;

Deno.test("a host reports its cgroup's CPU and memory limits if below the machine's", () => {
  const limited = { cores: 0.5, busyMs: 7, bytes: 5_000, availableBytes: 1_300 };
  const cases = [
    { text: "", usage: {} },
    {
      text: MACHINE,
      usage: { cores: 2, busyMs: 1_360, bytes: 1_024_000, availableBytes: 614_400 },
    },
    { text: MACHINE + CGROUP_V2, usage: limited },
    // With systemd's ProcSubset=pid, `/proc/stat` and `/proc/meminfo` are hidden.
    { text: CGROUP_V2, usage: limited },
    {
      text: MACHINE + CGROUP_V1,
      usage: { cores: 1.5, busyMs: 9, bytes: 900_000, availableBytes: 614_400 },
    },
  ];
  for (const { text, usage } of cases) {
    const files = parseKernelFiles(text);
    assertEquals<object>({ ...hostCpu(files), ...hostMemory(files) }, usage);
  }
});

Deno.test("kernel files with text missing anywhere give only finite, non-negative figures", () => {
  const text = MACHINE + CGROUP_V2 + CGROUP_V1;
  for (let at = 0; at < text.length; at++) {
    const files = parseKernelFiles(text.slice(0, at) + text.slice(at + 1 + at % 40));
    const values = Object.values({ ...hostCpu(files), ...hostMemory(files) });
    assert(values.every((value) => Number.isFinite(value) && value >= 0), `at ${at}`);
  }
});

Deno.test("a program's usage includes children that have ended or left its process group", {
  ignore: Deno.build.os !== "linux",
}, async () => {
  const script = `python3 -c 'import time\nwhile time.process_time() < 0.2: pass'
setsid python3 -uc 'import sys; held = b"x" * 50_000_000; print(); sys.stdin.read()'; true`;
  const child = new Deno.Command("sh", {
    args: ["-c", script],
    detached: true,
    stdin: "piped",
    stdout: "piped",
  }).spawn();
  for await (const _ of child.stdout) break;
  const usage = (await machineUsage([child.pid])).trees.get(child.pid);
  await child.stdin.close();
  await child.status;
  assert(usage && usage.residentBytes > 50e6 && usage.cpuMs >= 180, JSON.stringify(usage));
});

Deno.test("a program needs a restart once an update has replaced its library, and only then", {
  ignore: NEEDS_BUBBLEWRAP.ignore,
}, async () => {
  // The sandbox has its own `/usr/lib/locale`, where a copy of a system library can be replaced.
  const script = `import ctypes, os, shutil, sys
ctypes.CDLL("libm.so.6")
source = next(line.split()[-1] for line in open("/proc/self/maps") if "/libm.so" in line)
for path in ["/tmp/libown.so", "/usr/lib/locale/libupdated.so.6"]:
    ctypes.CDLL(shutil.copy(source, path))
    os.remove(path)
    print(flush=True)
    sys.stdin.readline()`;
  const mounts = ["--ro-bind", "/", "/", "--tmpfs", "/tmp", "--tmpfs", "/usr/lib/locale"];
  const child = new Deno.Command("bwrap", {
    args: [...mounts, "/usr/bin/python3", "-c", script],
    detached: true,
    stdin: "piped",
    stdout: "piped",
  }).spawn();
  const input = child.stdin.getWriter();
  const found = [];
  for await (const _ of child.stdout) {
    found.push((await machineUsage([child.pid])).needsRestart);
    await input.write(new Uint8Array([0x0a]));
  }
  await input.close();
  await child.status;
  assertEquals(found, [false, true]);
});

Deno.test("a host has booted when its init process started, or else its kernel", () => {
  const kernel = "/proc/stat:btime 1000\n";
  const init = "/proc/1/stat:1 (a) 2) S 0 1 1 0 -1 4 5 6 7 8 9 1 2 3 20 0 1 0 250 99 98\n";
  const times = [kernel + init, kernel, init].map((text) => bootTime(parseKernelFiles(text)));
  assertEquals(times, [1_002_500, 1_000_000, undefined]);
});

Deno.test("a marker file or a kernel that was installed since the boot needs a reboot", {
  ignore: Deno.build.os !== "linux",
}, () =>
  inFolder(async (folder) => {
    const root = `${folder}/`;
    const earlier = Date.now() - 60_000;
    assertEquals(await needsReboot(root, earlier), false, "without /boot");
    Deno.mkdirSync(`${root}boot`);
    Deno.writeTextFileSync(`${root}boot/initrd.img-6.1`, "");
    Deno.symlinkSync("initrd.img-6.1", `${root}boot/vmlinuz.old`);
    assertEquals(await needsReboot(root, earlier), false, "without a kernel");
    Deno.writeTextFileSync(`${root}boot/vmlinuz-6.1`, "");
    Deno.utimeSync(`${root}boot/vmlinuz-6.1`, 1, 1);
    assertEquals(await needsReboot(root, earlier), true, "with the old mtime that dpkg sets");
    assertEquals(await needsReboot(root, Date.now() + 1), false, "after a reboot");
    assertEquals(await needsReboot(root, undefined), undefined);
    Deno.mkdirSync(`${root}run`);
    Deno.writeTextFileSync(`${root}run/reboot-required`, "");
    assertEquals(await needsReboot(root, undefined), true);
  }));

Deno.test("without the read permission, the need for a reboot is unknown", {
  permissions: "none",
}, async () => {
  assertEquals(await needsReboot("/", 0), undefined);
});
