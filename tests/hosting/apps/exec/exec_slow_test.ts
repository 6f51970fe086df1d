import { randomBytes } from "node:crypto";
import { assert, assertEquals, assertMatch } from "@std/assert";
import {
  ATTACHED_COMMANDS,
  COMMANDS_PER_MEMBER,
} from "../../../../lib/hosting/apps/exec/limits.ts";
import {
  type AppView,
  EXEC_SERVICE,
  type ExecOutput,
} from "../../../../lib/hosting/apps/protocol/mod.ts";
import { connect } from "../../../../lib/mod.ts";
import { startProgram } from "../../../support/cli_harness.ts";
import { DatabaseServer, needing } from "../../../support/database_server.ts";
import { ETCD_VERSION, EtcdServer, WHY_NO_ETCD } from "../../../support/etcd_server.ts";
import { eventually } from "../../../support/eventually.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { isAlive } from "../../../support/is_alive.ts";
import { MAIN } from "../../../support/main_module.ts";
import { secondsUntil } from "../../../support/polling.ts";
import { ProcessCluster, type ProcessNode, runProgram } from "../../../support/process_cluster.ts";
import { TmuxTerminal, WHY_NO_TMUX } from "../../../support/tmux.ts";

const IS_LINUX = Deno.build.os === "linux";
const EXEC = ["run", "--quiet", "--allow-net", "--allow-env", MAIN, "exec", "shop"];
/** Prints its id, and that of a child in another session. */
const FAMILY = "setsid sleep 600 & echo $$ $!";
const ON_BOB = ["--program", "report"];

/** A secured cluster of the voter ada and the `--join` machine bob, which runs `shop/report`. */
class Shop implements AsyncDisposable {
  readonly cluster = new ProcessCluster();
  ada!: ProcessNode;
  bob!: ProcessNode;
  token = "";
  readonly #folder: string;
  readonly #flags: readonly string[];

  constructor(folder: string, ...flags: string[]) {
    this.#folder = folder;
    this.#flags = ["--deploys", "--host", "127.0.0.1", ...flags];
  }

  get access(): string[] {
    return ["--clusterip", this.ada.address, "--token", this.token];
  }

  async open(): Promise<void> {
    const data = `${this.#folder}/ada`;
    this.ada = await this.cluster.start(
      "ada",
      undefined,
      "--secure",
      "--data",
      data,
      ...this.#flags,
    );
    this.token = Deno.readTextFileSync(`${data}/admin.token`).trim();
    await this.startBob("--token", await this.newToken("--join"));
    await this.setSecret("hunter2222");
    await this.deploy("v1", "--approve", "bob");
  }

  async startBob(...flags: string[]): Promise<void> {
    flags.push("--data", `${this.#folder}/bob`, "--tag", "role=batch", ...this.#flags);
    this.bob = await this.cluster.start("bob", this.ada, ...flags);
  }

  async muster(...words: string[]): Promise<string> {
    const { code, out, err } = await startProgram([...words, ...this.access]).done;
    assertEquals(code, 0, `${words.join(" ")}: ${out}\n${err}`);
    return out;
  }

  async newToken(...flags: string[]): Promise<string> {
    return (await this.muster("token", "create", ...flags)).match(/muster-1-\S+/)![0];
  }

  async setSecret(input: string): Promise<void> {
    const words = ["secret", "set", "shop", "KEY", ...this.access];
    const { code, err } = await startProgram(words, { input }).done;
    assertEquals(code, 0, err);
  }

  async deploy(version: string, ...flags: string[]): Promise<void> {
    const command = `${FAMILY}; until rm ${this.#folder}/go 2>/dev/null; do sleep 0.1; done; ` +
      'echo "$(cat version) $KEY"';
    const report = { command, cron: "0 0 29 2 *", on: { role: "batch" }, allow: ["see"] };
    const programs = { report: { ...report, env: { WHO: "report" } } };
    const file = { name: "shop", secrets: "*", env: { WHO: "shop" }, programs };
    const directory = `${this.#folder}/shop`;
    Deno.mkdirSync(directory, { recursive: true });
    Deno.writeTextFileSync(`${directory}/version`, version);
    Deno.writeTextFileSync(`${directory}/services.json`, JSON.stringify(file));
    await this.muster("deploy", directory, ...flags);
  }

  /** Starts `muster exec` with a shell script. */
  spawn(script: string, flags: string[] = [], token = this.token): Deno.ChildProcess {
    const env = { USER: "grace", MUSTER_CLUSTERIP: this.ada.address, MUSTER_TOKEN: token };
    const args = [...EXEC, ...flags, "--", ...script.includes(" ") ? ["sh", "-c"] : [], script];
    const streams = { stdin: "piped", stdout: "piped", stderr: "piped" } as const;
    return new Deno.Command(Deno.execPath(), { args, env, ...streams }).spawn();
  }

  /** Starts `FAMILY` on bob, which goes on with `script` at the end of its input. */
  async attach(script = "wait"): Promise<{ caller: Deno.ChildProcess; pids: number[] }> {
    const caller = this.spawn(`${FAMILY}; cat; ${script}`, ["--node", "bob"]);
    const reader = caller.stdout.getReader();
    const { value } = await reader.read();
    reader.releaseLock();
    if (value === undefined) throw new Error(await outcomeOf(caller));
    return { caller, pids: new TextDecoder().decode(value).split(" ").map(Number) };
  }

  /** Waits until the log of a run matches. */
  async logged(run: string, pattern: RegExp): Promise<string[]> {
    const words = ["logs", "shop/", "--run", run, ...this.access];
    // The command fails while a member that has restarted still counts as gone.
    const match = async () => pattern.exec((await startProgram(words).done).out);
    await secondsUntil(`${pattern} is logged`, async () => await match() !== null);
    return (await match())!.slice(1);
  }

  /** Starts a run of `report`, and returns its processes. */
  async startReport(): Promise<number[]> {
    const run = (await this.muster("schedule", "run", "shop/report")).trim();
    return (await this.logged(run, / (\d+) (\d+)$/m)).map(Number);
  }

  /** Lets that run end, and checks its record. */
  async finishReport(version: string): Promise<void> {
    Deno.writeTextFileSync(`${this.#folder}/go`, "");
    const latest = async () =>
      (JSON.parse(await this.muster("releases", "shop", "--json")) as AppView).cron?.[0]?.runs[0];
    await secondsUntil("the run ends", async () => (await latest())?.durationMs !== undefined);
    const { state, member, output } = (await latest())!;
    assertEquals([state, member, output?.at(-1)], ["succeeded", "bob", `${version} ***`]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster[Symbol.asyncDispose]();
  }
}

/** Ends a caller's input, and returns its exit code and what it printed. */
async function outcomeOf(caller: Deno.ChildProcess): Promise<string> {
  await caller.stdin.close();
  const streams = [caller.stdout, caller.stderr].map((stream) => Array.fromAsync(stream));
  const text = await new Blob((await Promise.all(streams)).flat()).text();
  return `${(await caller.status).code} ${text}`.trim();
}

const gone = (pids: number[]) => eventually(`${pids} end`, () => !pids.some(isAlive));

Deno.test(
  "commands and cron runs on real members",
  { ignore: !IS_LINUX },
  (t) =>
    inFolder(async (folder) => {
      await using shop = new Shop(folder);
      await shop.open();
      const exec = (...given: Parameters<Shop["spawn"]>) => outcomeOf(shop.spawn(...given));

      await t.step("bytes and exit codes pass unchanged", async () => {
        const bytes = randomBytes(3_000_001);
        const caller = shop.spawn("tee /dev/stderr; exit 42", ON_BOB);
        const [{ code, stdout, stderr }] = await Promise
          .all([caller.output(), ReadableStream.from([bytes]).pipeTo(caller.stdin)]);
        assertEquals([code, bytes.equals(stdout), bytes.equals(stderr)], [42, true, true]);
        assertEquals(await exec("kill -9 $$"), "137");
        assertEquals(
          await exec("nosuch"),
          "127 muster: Cannot run nosuch: there is no such program",
        );
      });

      await t.step("a program can be named as muster ps prints it", async () => {
        const who = async (...words: string[]) => {
          const line = ["exec", ...words, ...shop.access, "--", "printenv", "WHO"];
          const { code, out, err } = await runProgram(MAIN, ...line);
          return `${code} ${out}${err}`.trim();
        };
        assertEquals(await who("shop/"), "0 shop");
        assertEquals(await who("shop/report#1"), "0 report");
        assertMatch(await who("shop/report", "--program", "web"), /^2 .*--program contradicts/);
        assertMatch(await who("shop/report#1", "--worker", "--index", "2"), /^2 .*contradicts #1/);
      });

      await t.step("only an admin may, and the command has the program's rights", async () => {
        assertMatch(await exec("true", [], await shop.newToken("--role", "operator")), /^4 /);
        const muster = `${Deno.execPath()} run -qA ${MAIN}`;
        const script = `echo $WHO; ${muster} members >/dev/null && ${muster} exec shop -- true`;
        assertMatch(await exec(script, ON_BOB), /^4 report\n.*let you deploy shop/);
      });

      await t.step("the log has the masked command line, and only detached output", async () => {
        assertEquals(await exec("echo $WHO-$KEY # hunter2222"), "0 shop-hunter2222");
        const started = await exec("echo key $KEY; exec sleep 600", ["--detach", "--json"]);
        const { run, pid } = JSON.parse(started.slice(2));
        await shop.logged(run, /key \*\*\*/);
        const stop = (app: string) =>
          runProgram(MAIN, "exec", app, "--node", "ada", "--stop", run, ...shop.access);
        const { err } = await stop("blog");
        assertMatch(err, /ada is not running a command \w+ of blog/);
        assert(isAlive(pid));
        assertEquals((await stop("shop")).code, 0);
        assert(!isAlive(pid));
        await shop.logged(run, /stopped: client:\w+ used --stop/);
        const log = await shop.muster("logs", "shop/exec", "--lines", "100");
        assertMatch(log, /ada.* client:\w+ \(grace\) runs: sh -c "echo \$WHO-\$KEY # \*\*\*"/);
        assert(!/hunter|shop-/.test(log + JSON.stringify(shop.ada.events)), log);
      });

      await t.step({
        name: `a terminal has a REPL, Ctrl-C, resizing and bare line feeds${WHY_NO_TMUX}`,
        ignore: WHY_NO_TMUX !== "",
        async fn() {
          const muster = [Deno.execPath(), ...EXEC, ...shop.access, ...ON_BOB].join(" ");
          const script = `${muster} -t -- env HOME=${folder} python3 -q; echo "code $?"; cat`;
          await using terminal = await TmuxTerminal.open(100, 40, script);
          const enter = async (line: string, shown: RegExp) => {
            await terminal.shows(/>>>$/);
            await terminal.type(line, "Enter");
            await terminal.shows(shown);
          };
          const watch =
            "any(print(*os.get_terminal_size()) or time.sleep(.1) for _ in range(9999))";
          await enter(`import os, time; ${watch}`, /^100 40$/m);
          await terminal.resize(90, 30);
          await terminal.shows(/^90 30$/m);
          await terminal.type("C-c");
          await terminal.shows(/KeyboardInterrupt/);
          await enter('os.system("stty -onlcr; echo ab; stty onlcr; echo cd")', /^ab\n {2}cd$/m);
          await enter("exit(7)", /^code 7$/m);
        },
      });

      await t.step("a pipe into a terminal ends, with a warning", async () => {
        const caller = shop.spawn("wc -c", ["-t", ...ON_BOB]);
        await new Blob(["abc"]).stream().pipeTo(caller.stdin, { preventClose: true });
        assertMatch(await outcomeOf(caller), /^0 abc3\r\nWarning: stdin is not a terminal/);
      });

      await t.step("a lost caller leaves no process", async () => {
        const { caller, pids } = await shop.attach();
        caller.kill("SIGKILL");
        await Promise.all([outcomeOf(caller), gone(pids)]);
        const log = () => shop.muster("logs", "shop/exec");
        await secondsUntil("it is logged", async () => /its caller is gone/.test(await log()));
      });

      await t.step("deploys, a rollback and a secret change interrupt neither", async () => {
        const { caller, pids } = await shop.attach('echo "$(cat version) $KEY"');
        pids.push(...await shop.startReport());
        const isKept = async () =>
          (JSON.parse(await shop.muster("releases", "shop", "--json")) as AppView).releases
            .some(({ number }) => number === 1);
        for (let version = 2; await isKept(); version++) await shop.deploy(`v${version}`);
        await shop.muster("rollback", "shop");
        await shop.setSecret("swordfish");
        assertEquals(await outcomeOf(caller), "0 v1 hunter2222");
        await shop.finishReport("v1");
        await gone(pids);
        const releases = () => [...Deno.readDirSync(`${folder}/bob/apps/shop/releases`)];
        await eventually("it is deleted", () => !releases().some(({ name }) => /^1-/.test(name)));
      });

      await t.step("both end with their node, and work after its restart", async () => {
        await shop.deploy("last");
        const stopped = await shop.startReport();
        assertEquals((await shop.cluster.leave(shop.bob)).code, 0);
        await gone(stopped);
        await shop.startBob();
        const running = await shop.startReport();
        const { caller, pids } = await shop.attach();
        await shop.cluster.kill(shop.bob);
        await gone([...running, ...pids]);
        assertMatch(await outcomeOf(caller), /^1 .*; the command on bob is being stopped$/m);
      });

      await t.step(
        "detached commands leave room for others, and end with an undeploy",
        async () => {
          await using admin = await connect({ clusterip: shop.ada.address, token: shop.token });
          const request = { app: "shop", command: ["sleep", "600"], detach: true };
          const pids: number[] = [];
          for (let count = ATTACHED_COMMANDS; count < COMMANDS_PER_MEMBER; count++) {
            const [chunk] = await Array.fromAsync(admin.stream(EXEC_SERVICE.name, request));
            pids.push((chunk as ExecOutput).started!.pid);
          }
          assertMatch(await exec("true", ["--detach"]), /already running/);
          assertEquals(await exec("true"), "0");
          await shop.muster("undeploy", "shop");
          await gone(pids);
        },
      );
    }),
);

const withEtcd = needing(["postgres"], `commands and cron runs work with etcd${WHY_NO_ETCD}`);
Deno.test(
  { ...withEtcd, ignore: withEtcd.ignore || ETCD_VERSION === undefined || !IS_LINUX },
  () =>
    inFolder(async (folder) => {
      await using etcd = await EtcdServer.start();
      await using database = await DatabaseServer.start("postgres");
      const state = `etcd://${etcd.addresses[0]}`;
      await using shop = new Shop(folder, "--state", state, "--queues", database.url);
      await shop.open();
      const { caller } = await shop.attach("echo $KEY");
      await shop.startReport();
      await shop.deploy("v2");
      assertEquals(await outcomeOf(caller), "0 hunter2222");
      await shop.finishReport("v1");
    }),
);
