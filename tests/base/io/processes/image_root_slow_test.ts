/** Tests that the root of an image with real users stays in its sandbox. */
import { assert, assertEquals, assertNotEquals } from "@std/assert";
import { programIn } from "../../../../lib/base/io/processes/sandbox_processes.ts";
import { testAsNode } from "./image_node.ts";

const test = testAsNode.bind(undefined, import.meta);
/** `refused COMMAND` prints the command if it succeeds. */
const REFUSED = `refused() { ! sh -c "$1" >/dev/null 2>&1 || echo "allowed: $1"; }`;

for (const isProcessOne of [true, false]) {
  const tree = isProcessOne ? "as process 1" : "below an init";

  await test(`an image's root sees nothing of the node or a neighbor: ${tree}`, async (node) => {
    await node.inPool("mkdir other; echo private | tee other/canary >data/canary");
    const mounts = [{ from: `${node.folder}/other`, to: "/volume" }];
    await using neighbor = node.spawn("echo up; exec sleep 601", { isolation: { mounts } });
    await neighbor.printed("up");
    const pid = await programIn(neighbor.process.pid);
    const script = `${REFUSED}
      refused 'kill -0 ${Deno.pid}'; refused 'kill -0 ${pid}'; refused 'pidof sleep'
      refused 'ls ${node.folder}'
      find / -name canary 2>/dev/null
      for process in /proc/[0-9]*; do
        refused "ls $process/root/../../${node.folder}"; refused "ls $process/cwd/../${node.folder}"
        for path in $process/fd/*; do refused "cd $path"; done
      done
      readlink /proc/1/fd/9
      for path in /proc/[0-9]*/ns/user; do readlink $path; done | sort -u
      kill -KILL -1 2>/dev/null; true`;
    const worker = node.spawn(script, { image: { isProcessOne } });
    await worker.ended;
    // Every process that it sees is in one user namespace, which is its own.
    assertEquals(worker.lines.length, 1, worker.lines.join("\n"));
    assert(worker.lines[0]!.startsWith("user:"), worker.lines[0]);
    for (const path of [node.pool, `/proc/${pid}/ns/user`]) {
      assertNotEquals(worker.lines[0], Deno.readLinkSync(path));
    }
    assertEquals(await programIn(neighbor.process.pid), pid);
  });

  await test(`an image's root cannot undo a read-only mount: ${tree}`, async (node) => {
    await node.inPool("mkdir shelf; echo kept | tee shelf/file >config");
    const mounts = [
      { from: `${node.folder}/volume`, to: "/volume" },
      { from: `${node.folder}/shelf`, to: "/shelf", isReadOnly: true },
    ];
    const files = [{ from: `${node.folder}/config`, to: "/volume/config" }];
    const attempts = [
      ...["/shelf", "/volume/config", "/proc/sys", "/.muster/sh"]
        .flatMap((path) => [`mount -o remount,bind,rw ${path}`, `umount -l ${path}`]),
      ...["echo >/shelf/file", "echo >/volume/config", "chmod 777 /shelf", "chown 33 /shelf/file"],
      "ln /volume/config /volume/link",
      "exec 3</shelf/file; echo >/proc/self/fd/3",
      "mount --bind /shelf /tmp && echo >/tmp/file",
      "mount -o remount,bind,suid,dev /volume",
      "chmod 777 /.muster/sh",
      "mknod /volume/disk b 8 0",
      "echo x >/proc/sys/kernel/domainname",
    ];
    // A nested user namespace has every capability, but its copies of the mounts are locked.
    const script = `${REFUSED}
      unshare -rm mount -t tmpfs none /tmp && echo nested
      for attempt in ${attempts.map((each) => `'${each}'`).join(" ")}; do
        refused "$attempt"; refused "unshare -rm sh -c '$attempt'"
      done
      refused 'mount -t tmpfs none /tmp'; refused 'hostname other'`;
    const options = { image: { isProcessOne, files, hostname: "web" }, isolation: { mounts } };
    assertEquals(await node.lines(script, options), ["nested"]);
    assertEquals(await node.inPool("cat shelf/file config"), "kept\nkept");
  });
}

await test("a setuid file in a volume gives nothing to a user or a tool", async (node) => {
  const plant = "cp /bin/busybox /volume/grep; chown 50:50 /volume/grep; chmod 6755 /volume/grep";
  const ids = "/volume/grep -E '^(Uid|NoNewPrivs)' /proc/self/status";
  const flags = "grep -c ' /volume [^ ]* [^ ]*nosuid,nodev' /proc/mounts";
  assertEquals(await node.lines(`${plant}; su www -c "${ids}"; ${flags}`), [
    "Uid: 33 33 33 33",
    "NoNewPrivs: 1",
    "1",
  ]);
  const volume = `${node.folder}/volume`;
  const isolation = {
    release: volume,
    home: volume,
    volumes: [],
    hasImageUsers: true,
    mounts: [{ from: volume, to: "/volume" }],
  };
  assertEquals(await node.lines(`${ids}; ${flags}`, { start: { isolation } }), [
    "Uid: 0 0 0 0",
    "NoNewPrivs: 1",
    "1",
  ]);
});
