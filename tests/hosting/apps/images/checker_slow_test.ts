/** Tests `healthcheck` and `stopGroup` on real sandboxes, in an image that has no `sh`. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import type {
  ImageRoot,
  ProcessHandler,
  ProgramEnd,
  RunningProcess,
} from "../../../../lib/base/core/mod.ts";
import { SystemProcesses } from "../../../../lib/base/io/processes/mod.ts";
import { eventually } from "../../../support/eventually.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { NEEDS_RUNTIMES } from "./needs.ts";

const PATIENCE_MS = 60_000;
const SECRET = "it's-$&-${PW}-hidden";
/** Prints what a process may do, and what it sees. */
const RIGHTS = `grep -E '^(Uid|Gid|Cap|Seccomp|NoNewPrivs)' /proc/self/status
for each in /proc/self/ns/*; do readlink $each; done; ls /proc/self/fd; pwd
env | grep -v ^SHLVL= | sort`;
/** A parent that, like a worker pool, answers its stop signal by letting its child finish. */
const POOL = `trap 'touch /finish; wait; exit' TERM
(echo up; until [ -e /finish ]; do sleep 0.05; done; echo finished) & wait`;

/** A process and its output. */
class Watched {
  readonly lines: string[] = [];
  readonly process: RunningProcess;
  readonly ended: Promise<ProgramEnd>;

  constructor(start: (handler: ProcessHandler) => RunningProcess) {
    const { promise, resolve } = Promise.withResolvers<ProgramEnd>();
    const line = (text: string) => void this.lines.push(text);
    this.ended = promise;
    this.process = start({
      line,
      errorLine: line,
      tooLong() {},
      writable() {},
      leaderEnded() {},
      ended: resolve,
    });
  }

  async printed(line: string): Promise<void> {
    await eventually(line, () => this.lines.includes(line), [], PATIENCE_MS);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.process.kill("KILL");
    await this.ended;
  }
}

Deno.test(
  "a worker is checked from inside, and stopped from the top",
  NEEDS_RUNTIMES,
  (t) =>
    inFolder(async (folder) => {
      for (const name of ["data", "layers/top/bin", "volume"]) {
        Deno.mkdirSync(`${folder}/${name}`, { recursive: true });
      }
      Deno.copyFileSync("/bin/busybox", `${folder}/layers/top/bin/ash`);
      const processes = new SystemProcesses();
      await processes.isolate(`${folder}/data`, { visible: [], hidden: [] });
      await processes.enableImages("runtime");
      using fence = processes.openFence("app", {
        leftMs: 600_000,
        onRenewed: { subscribe: () => () => {} },
      });
      const volume = `${folder}/volume`;

      function startWorker(script: string): Watched {
        const image: ImageRoot = {
          layers: { directory: `${folder}/layers`, names: ["top"] },
          user: { uid: 0, gid: 0 },
          env: { "a.b": "c" },
          cwd: "/app",
          healthcheck: ["ash", "/volume/check", "${PW}"],
          substitution: { names: ["PW"], words: [], variables: [], hidden: ["PW"] },
          stopsTopDown: true,
        };
        const mounts = [{ from: volume, to: "/volume" }];
        const isolation = {
          release: volume,
          home: volume,
          volumes: [],
          mounts,
          image,
          fence: "app",
        };
        const start = {
          command: ["ash", "-c", script],
          env: { POOL },
          secrets: { PW: SECRET },
          isDaemon: true,
          isolation,
        };
        return new Watched((handler) => processes.spawn(start, handler));
      }

      await using worker = startWorker(
        `{ ${RIGHTS}; } | cat >/rights; echo up; exec sleep 999`,
      );

      function startCheck(script: string): Watched {
        Deno.writeTextFileSync(`${volume}/check`, script);
        return new Watched(worker.process.startCheck!);
      }

      async function assertPasses(script: string): Promise<void> {
        const check = startCheck(script);
        assertEquals((await check.ended).code, 0, check.lines.join("\n"));
      }

      await t.step("a check waits until the sandbox is set up", () => assertPasses(":"));
      await worker.printed("up");

      await t.step("a check has exactly the worker's files, namespaces, variables and rights", () =>
        assertPasses(
          `{ ${RIGHTS}; } | diff /rights - && grep 'Seccomp:.2' /rights && ! grep ^PW= /rights`,
        ));

      await t.step("a failed check gives its status, and its output without secrets", async () => {
        const check = startCheck('echo ${#1}; echo "denied: $1" >&2; exit 3');
        assertEquals((await check.ended).code, 3);
        assertEquals(check.lines[0], String(SECRET.length));
        assertMatch(check.lines[1]!, /^denied: (?!.*hidden)/);
      });

      await t.step("only the check's own arguments have the secret", () =>
        assertPasses(`exec ash -c '! grep -l "hidde[n]" /proc/[0-9]*/cmdline | grep .'`));

      await t.step("a killed check takes its children along, and the next one runs", async () => {
        {
          await using check = startCheck("sleep 999 & echo $! >/child; echo hung; wait");
          await check.printed("hung");
        }
        await assertPasses("while [ -e /proc/$(cat /child) ]; do sleep 0.05; done");
      });

      await t.step("a daemon that a check leaves behind does not hold up a pass", () =>
        assertPasses(
          "setsid ash -c 'touch /left; sleep 999' & until [ -e /left ]; do sleep 0.05; done",
        ));

      await t.step("a worker cannot replace the FIFOs that the host opens", () =>
        assertPasses("cd /.muster/checks && ! rm requests && ! chmod 0 requests && ! ln -s a b"));

      await t.step("a pause includes the check, which goes on afterwards", async () => {
        await using check = startCheck("echo waits; until [ -e /volume/go ]; do sleep 0.05; done");
        await check.printed("waits");
        const pause = await fence.pause(PATIENCE_MS);
        Deno.writeTextFileSync(`${volume}/go`, "");
        assert(await pause.resume());
        assertEquals((await check.ended).code, 0);
      });

      const stops = [
        { name: "a pool's child gets no stop signal", script: POOL },
        {
          name: "a pool gets the signal that its two shells die of",
          script: `ash -c 'ash -c "$POOL"; exit'; exit`,
        },
      ];
      for (const { name, script } of stops) {
        await t.step(name, async () => {
          await using pool = startWorker(script);
          await pool.printed("up");
          pool.process.kill("TERM");
          await pool.printed("finished");
          await pool.ended;
        });
      }
    }),
);
