/** Runs commands and checks inside a worker, in each kind of sandbox that an image can have. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import type { InnerOptions, RunningCommand } from "../../../../lib/base/core/mod.ts";
import { eventually } from "../../../support/eventually.ts";
import { outputOf } from "../../../support/output_of.ts";
import { type ImageNode, type SandboxOptions, testAsNode, Watched, WWW } from "./image_node.ts";

const HOUR_MS = 3_600_000;
const PATIENCE_MS = 60_000;
const ROOT = { uid: 0, gid: 0 };
const WINDOW = { columns: 91, rows: 27 };
/** Prints what a process may do, and what it sees. */
const RIGHTS = `grep -E '^(Uid|Gid|Groups|Cap|Seccomp|NoNewPrivs)' /proc/self/status
for each in /proc/self/ns/*; do readlink $each; done; ls /proc/self/fd; pwd; umask
env | grep -Ev '^(SHLVL|MUSTER_EXEC_ID)=' | sort`;
/** BusyBox's `sleep` reaps nothing, so every orphan of a process 1 stays in the process list. */
const WORKER = `{ ${RIGHTS}; } | cat >/tmp/rights; echo up; exec sleep 999`;
const SAME_RIGHTS = `{ ${RIGHTS}; } | diff /tmp/rights -`;
const CHILDREN = "cat /proc/1/task/1/children | wc -w";

const WITH_BASH = "bash as the host's sh";
const KINDS: Record<string, SandboxOptions> = {
  "one user": { isolation: { hasImageUsers: false } },
  "one user, as process 1": { isolation: { hasImageUsers: false }, image: { isProcessOne: true } },
  "real users": { image: { user: WWW } },
  [WITH_BASH]: { image: { user: WWW } },
};

// The test's node is still root here, and has its own mount namespace.
if (Deno.env.get("MUSTER_TEST_NODE")?.startsWith(WITH_BASH)) {
  await outputOf(["mount", "--bind", "/bin/bash", "/bin/sh"], "/");
}

/** A command in a worker, and its output. */
class Inner {
  command!: RunningCommand;
  readonly #pieces: Record<"out" | "err", Uint8Array[]> = { out: [], err: [] };

  static async start({ process }: Watched, script: string, options: InnerOptions = {}) {
    const inner = new Inner();
    const start = { command: ["sh", "-c", script], stopTimeoutMs: HOUR_MS };
    inner.command = await process.startCommand!(start, {
      bytes: (stream, bytes) => Promise.resolve(void inner.#pieces[stream].push(bytes)),
    }, options);
    return inner;
  }

  bytes(stream: "out" | "err" = "out"): Buffer {
    return Buffer.concat(this.#pieces[stream]);
  }

  async prints(part: string): Promise<void> {
    await eventually(part, () => this.bytes().includes(part), [], PATIENCE_MS)
      .catch((cause) =>
        Promise.reject(new Error(`${this.bytes()}${this.bytes("err")}`, { cause }))
      );
  }

  type(text: string): Promise<void> {
    return this.command.write(new TextEncoder().encode(text));
  }

  async code(): Promise<number> {
    return (await this.command.ended).code;
  }
}

/** The output of a script that must succeed in a worker. */
async function outputIn(worker: Watched, script: string, options?: InnerOptions): Promise<string> {
  const inner = await Inner.start(worker, script, options);
  assertEquals(await inner.code(), 0, `${script}: ${inner.bytes()}${inner.bytes("err")}`);
  return String(inner.bytes()).trim();
}

async function startWorker(
  node: ImageNode,
  kind: SandboxOptions,
  script = WORKER,
): Promise<Watched> {
  const image = { healthcheck: SAME_RIGHTS, env: { "a.b": "c" }, cwd: "/tmp", ...kind.image };
  const worker = node.spawn(script, { ...kind, image, start: { secrets: { PW: "s3cret" } } });
  await worker.printed("up");
  return worker;
}

for (const [name, kind] of Object.entries(KINDS)) {
  await testAsNode(
    import.meta,
    `${name}: a command is like a process of its worker`,
    async (node) => {
      await node.processes.enableImages("runtime");
      await using worker = await startWorker(node, kind);
      const children = await outputIn(worker, CHILDREN);
      await outputIn(worker, SAME_RIGHTS);
      const check = new Watched(worker.process.startCheck!);
      assertEquals((await check.ended).code, 0, check.lines.join("\n"));

      const data = randomBytes(1_000_000);
      const copy = await Inner.start(worker, "cat /dev/stdin; echo $PW >/dev/stderr; exit 7");
      const late = await Inner.start(
        worker,
        "until [ -e go ]; do sleep 0.05; done; cat /dev/stdin",
      );
      await late.type("ended");
      late.command.end();
      await copy.command.write(data);
      await outputIn(worker, `! grep -l "s3cre[t]" /proc/[0-9]*/cmdline | grep . && touch go`);
      copy.command.end();
      assertEquals([await copy.code(), String(copy.bytes("err"))], [7, "s3cret\n"]);
      assert(copy.bytes().equals(data));
      assertEquals([await late.code(), String(late.bytes())], [0, "ended"]);
      assertEquals(await (await Inner.start(worker, "kill -INT $$")).code(), 130);

      const stopped = await Inner.start(worker, "trap 'echo bye; exit 3' TERM; echo waits; read _");
      await stopped.prints("waits");
      stopped.command.stop();
      assertEquals([await stopped.code(), String(stopped.bytes())], [3, "waits\nbye\n"]);
      assertEquals(await outputIn(worker, CHILDREN), children, "process 1 has adopted an orphan");

      await outputIn(
        worker,
        "setsid sleep 987 >/dev/null 2>&1 & until ps | grep -q 'sleep 98[7]'; do :; done",
      );
      await outputIn(worker, "! ps | grep 'sleep 98[7]'");
      const last = await Inner.start(worker, "echo waits; read _");
      await last.prints("waits");
      worker.process.kill("KILL");
      assert([137, 143].includes(await last.code()));
    },
  );

  await testAsNode(import.meta, `${name}: a terminal outlasts a pause`, async (node) => {
    await node.processes.enableImages("runtime");
    const lease = { leftMs: HOUR_MS, onRenewed: { subscribe: () => () => {} } };
    using fence = node.processes.openFence("app", lease);
    await using worker = await startWorker(node, {
      ...kind,
      isolation: { ...kind.isolation, fence: "app" },
    });
    const shell = await Inner.start(worker, "stty size; exec sh", { window: WINDOW });
    await shell.prints("27 91");
    await shell.type("sh -c 'echo run$((1))s; while :; do echo >>/volume/beats; done'\n");
    await shell.prints("run1s");
    const beats = () => Deno.statSync(`${node.folder}/volume/beats`).size;
    await eventually("a beat", () => beats() > 0);
    const pause = await fence.pause(PATIENCE_MS);
    const before = beats();
    await node.inPool(":");
    assertEquals(beats(), before);
    assert(await pause.resume());
    await eventually("another beat", () => beats() > before);
    await shell.type("\x03");
    shell.command.resize({ columns: 50, rows: 20 });
    await shell.prints("^C");
    await shell.type("until [ \"$(stty size)\" = '20 50' ]; do sleep 0.05; done; exit 5\n");
    assertEquals(await shell.code(), 5);

    const lost = await Inner.start(worker, "echo waits; exec sleep 987", { window: WINDOW });
    await lost.prints("waits");
    lost.command.stop();
    await lost.code();
    // A zombie's last field is its wait status, which is 256 after an exit with 1.
    const crashed = `cat /proc/[0-9]*/stat | awk '$3 == "Z" && $4 == 1 && $NF != 0 && $NF != 256'`;
    assertEquals(
      await outputIn(worker, `${crashed}; ps | grep 'sleep 98[7]'; ls /.muster | grep shell-; :`),
      "",
    );
  });
}

await testAsNode(
  import.meta,
  "only an operator can become another user, or read that user's terminal",
  async (node) => {
    await using worker = await startWorker(node, KINDS["real users"]!);
    assertEquals(await outputIn(worker, "id -u; id -G"), "33\n33 50");
    assertEquals(await outputIn(worker, "id -u", { user: ROOT }), "0");
    await outputIn(worker, "! echo stop >/.muster/checks/requests && ! touch /.muster/muster-exec");
    await outputIn(worker, "! mount -o remount,rw /.muster/checks", { user: ROOT });

    const root = await Inner.start(worker, "echo waits; read _", { user: ROOT, window: WINDOW });
    await root.prints("waits");
    await outputIn(worker, "[ -c /dev/pts/0 ] && ! (: </dev/pts/0) && ! (: >/dev/pts/0)");
    const reopens = "echo said >/dev/stderr && : </dev/stdin";
    assertEquals(await outputIn(worker, reopens, { window: WINDOW }), "said");
    await root.type("\n");
    assertEquals(await root.code(), 0);
  },
);

await testAsNode(
  import.meta,
  "a process 1 that stops is left with no child of ours",
  async (node) => {
    const script =
      `trap 'while grep -qs "^State:.S" /proc/$shell/status; do sleep 0.05; done; exit 9' TERM
    read shell _ </proc/1/task/1/children; [ -n "$shell" ] && echo up; while :; do sleep 0.05; done`;
    await using worker = await startWorker(node, {}, script);
    await outputIn(worker, ":");
    worker.process.kill("TERM");
    assertEquals((await worker.ended).code, 9);
  },
);

await testAsNode(
  import.meta,
  "a command says so if the program has killed our shell",
  async (node) => {
    await using worker = await startWorker(node, {}, "kill -KILL -1; echo up; exec sleep 999");
    const inner = await Inner.start(worker, ":");
    assertEquals(await inner.code(), 126);
    assertMatch(String(inner.bytes("err")), /muster-exec does not run/);
  },
);

await testAsNode(import.meta, "a check whose script is lost does not pass", async (node) => {
  // While the exec shell is stopped, the program takes the script out of the check's input.
  const script = `read shell _ </proc/1/task/1/children; kill -STOP $shell; echo up
  cd /.muster/checks; until [ -p *.alive ]; do sleep 0.05; done; id=$(basename *.alive .alive)
  exec 8<$id.in 4>$id.status 5>$id.out 6>$id.err; cat <&8 >/dev/null
  exec 7>requests; kill -CONT $shell; exec sleep 999 5>&- 6>&-`;
  await using worker = await startWorker(node, { image: { healthcheck: "true" } }, script);
  const check = new Watched(worker.process.startCheck!);
  check.process.end();
  assertEquals((await check.ended).code, 126);
});

await testAsNode(import.meta, "a worker that fills our FIFO still stops", async (node) => {
  const script = `kill -STOP -1; trap 'exit 9' TERM
  cat /dev/zero >/.muster/checks/requests & until grep -q pipe_w /proc/$!/wchan; do :; done
  echo up; while :; do sleep 0.05; done`;
  const worker = await startWorker(node, {}, script);
  let code: number | null | undefined;
  void worker.ended.then((how) => code = how.code);
  worker.process.kill("TERM");
  await eventually("its end", () => code === 9, [], PATIENCE_MS / 4);
});

await testAsNode(import.meta, "a resize follows no link of a worker", async (node) => {
  const script = `mkdir -p /jail/dev/pts; cp -a /bin /jail; ln -s "$BAIT" /jail/dev/pts/0
  exec chroot /jail sh -c 'echo up; exec sleep 999'`;
  await node.inPool("mkfifo bait");
  // The writer waits until something opens the FIFO.
  const writer = node.inPool(": >bait; [ -e resized ] || echo opened");
  const image = { env: { BAIT: `${node.folder}/bait` } };
  try {
    await using worker = await startWorker(node, { image }, script);
    const sizes = "while :; do stty size; sleep 0.05; done";
    const shell = await Inner.start(worker, sizes, { window: WINDOW });
    await shell.prints("27 91");
    shell.command.resize({ columns: 50, rows: 20 });
    await Promise.race([shell.prints("20 50"), writer]);
  } finally {
    await node.inPool(": >resized; timeout 5 cat bait || :");
  }
  assertEquals((await writer).trim(), "");
});

await testAsNode(import.meta, "our shell ends if it was paused when told to", async (node) => {
  const script = `read shell _ </proc/1/task/1/children; kill -STOP $shell
  until grep -q '^State:.T' /proc/$shell/status; do sleep 0.05; done
  echo stop >/.muster/checks/requests; kill -CONT $shell
  while grep -qs '^State:.[^Z]' /proc/$shell/status; do sleep 0.05; done; echo up`;
  await using _ = await startWorker(node, {}, script);
});
