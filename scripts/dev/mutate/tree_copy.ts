import { TextLineStream } from "@std/streams/text-line-stream";

/** How a run of tests over one slip ended. */
export type Outcome = "failed" | "timed out" | "passed";

/** What a run of `deno test` takes: which tests, and how long it may last. */
export interface TestRun {
  tests: readonly string[];
  /** How many files run at once; without it as many as the machine has cores. */
  atOnce?: number;
  timeoutMs: number;
  /** Whether it leaves profiles of what was run: see `TreeCopy.takeProfiles`. */
  isProfiled?: boolean;
}

/** How a run of tests ended, and the files whose tests failed, as far as Deno names them. */
export interface TestResult {
  outcome: Outcome;
  failed: readonly string[];
}

/** Where a run of tests leaves its report, in the copy. */
const REPORT = "report.xml";
/** Where it leaves its profiles. */
const PROFILES = "profiles";

/** A copy of the tree in a temporary folder, in which slips are planted one after another. */
export class TreeCopy {
  readonly #root: string;
  /** The process group of the tests that run. */
  #running: number | undefined;

  private constructor(root: string) {
    this.#root = root;
  }

  /** Copies the files that git tracks, as they are in the working tree. */
  static async of(top: string, paths: readonly string[]): Promise<TreeCopy> {
    const root = await Deno.makeTempDir({ prefix: "muster-mutate-" });
    for (const path of paths) {
      const target = `${root}/${path}`;
      await Deno.mkdir(target.slice(0, target.lastIndexOf("/")), { recursive: true });
      await Deno.copyFile(`${top}/${path}`, target);
    }
    return new TreeCopy(root);
  }

  /** The text of a file. */
  async read(path: string): Promise<string> {
    return await Deno.readTextFile(`${this.#root}/${path}`);
  }

  /** Runs something while files have other texts. */
  async changed<T>(texts: ReadonlyMap<string, string>, run: () => Promise<T>): Promise<T> {
    const before = new Map<string, string>();
    for (const path of texts.keys()) before.set(path, await this.read(path));
    await this.#write(texts);
    try {
      return await run();
    } finally {
      await this.#write(before);
    }
  }

  /**
   * Runs tests in this copy, up to the first that fails twice. One that fails once and then passes
   * fails by chance, as on a machine that is busy with other things: it says nothing of a slip.
   */
  async judge(run: TestRun): Promise<Outcome> {
    let { tests } = run;
    while (tests.length > 0) {
      const { outcome, failed } = await this.test({ ...run, tests });
      if (outcome !== "failed") return outcome;
      // Suites that several files share are named by their own file: any of these may have run it.
      const named = tests.filter((test) => failed.includes(test));
      const suspects = named.length > 0 ? named : tests;
      const again = await this.test({ ...run, tests: suspects });
      if (again.outcome !== "passed") return again.outcome;
      tests = tests.filter((test) => !suspects.includes(test));
    }
    return "passed";
  }

  /** Runs tests in this copy, up to the first that fails. */
  async test({ tests, atOnce, timeoutMs, isProfiled }: TestRun): Promise<TestResult> {
    const flags = ["--allow-all", "--no-check", "--fail-fast", "--parallel", "--quiet"];
    await Deno.writeTextFile(`${this.#root}/${REPORT}`, "");
    const env: Record<string, string> = { NO_COLOR: "1", DENO_NO_UPDATE_CHECK: "1" };
    if (atOnce !== undefined) env["DENO_JOBS"] = String(atOnce);
    if (isProfiled === true) {
      flags.push(`--coverage=${PROFILES}`, "--coverage-raw-data-only");
      // The programs that tests start write theirs there too.
      env["DENO_COVERAGE_DIR"] = `${this.#root}/${PROFILES}`;
    }
    const process = new Deno.Command(Deno.execPath(), {
      args: ["test", ...flags, `--junit-path=${REPORT}`, ...tests],
      cwd: this.#root,
      env,
      stdin: "null",
      stdout: "null",
      stderr: "null",
      // A slip can make tests hang with processes of their own: they end as one group.
      detached: true,
    }).spawn();
    this.#running = process.pid;
    let isLate = false;
    const timer = setTimeout(() => {
      isLate = true;
      killGroup(process.pid);
    }, timeoutMs);
    const { success } = await process.status;
    clearTimeout(timer);
    killGroup(process.pid);
    this.#running = undefined;
    const failed = failedFiles(await Deno.readTextFile(`${this.#root}/${REPORT}`));
    return { outcome: isLate ? "timed out" : success ? "passed" : "failed", failed };
  }

  /**
   * Runs a program in this copy, and gives the lines that it prints; whoever reads no further ends
   * it.
   *
   * @param question what it reads, as JSON.
   * @param silentMs it hangs when it prints nothing for so long, and is ended.
   */
  async *ask(program: URL, question: unknown, silentMs: number): AsyncGenerator<string> {
    const process = new Deno.Command(Deno.execPath(), {
      args: ["run", "--allow-all", "--no-check", "--quiet", "--config=deno.json", program.href],
      cwd: this.#root,
      env: { NO_COLOR: "1", DENO_NO_UPDATE_CHECK: "1" },
      ...{ stdin: "piped", stdout: "piped", stderr: "null", detached: true },
    }).spawn();
    this.#running = process.pid;
    let timer: ReturnType<typeof setTimeout> | undefined;
    try {
      await ReadableStream.from([new TextEncoder().encode(JSON.stringify(question))])
        .pipeTo(process.stdin);
      const lines = process.stdout.pipeThrough(new TextDecoderStream())
        .pipeThrough(new TextLineStream());
      for await (const line of lines) {
        clearTimeout(timer);
        timer = setTimeout(killGroup, silentMs, process.pid);
        yield line;
      }
    } finally {
      clearTimeout(timer);
      killGroup(process.pid);
      await process.status;
      this.#running = undefined;
    }
  }

  /** Gives the profiles that tests have left, as texts, and deletes them. */
  async *takeProfiles(): AsyncGenerator<string> {
    const folder = `${this.#root}/${PROFILES}`;
    await Deno.mkdir(folder, { recursive: true });
    for await (const { name } of Deno.readDir(folder)) {
      yield await Deno.readTextFile(`${folder}/${name}`);
    }
    await Deno.remove(folder, { recursive: true });
  }

  async #write(texts: ReadonlyMap<string, string>): Promise<void> {
    for (const [path, text] of texts) await Deno.writeTextFile(`${this.#root}/${path}`, text);
  }

  /** Ends the tests that run, and deletes the copy. */
  remove(): void {
    if (this.#running !== undefined) killGroup(this.#running);
    Deno.removeSync(this.#root, { recursive: true });
  }
}

/** The files whose tests failed, by the report that `deno test` writes for JUnit. */
export function failedFiles(report: string): string[] {
  const suites =
    /<testsuite name="\.\/([^"]+)" tests="\d+" disabled="\d+" errors="(\d+)" failures="(\d+)"/g;
  return [...report.matchAll(suites)]
    .filter(([, , errors, failures]) => errors !== "0" || failures !== "0")
    .map(([, path]) => path ?? "");
}

function killGroup(leader: number): void {
  try {
    Deno.kill(-leader, "SIGKILL");
  } catch {
    // Nobody of the group is left.
  }
}
