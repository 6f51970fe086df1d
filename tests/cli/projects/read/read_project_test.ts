/** Tests reading a project with the Docker Compose that is on the PATH. */
import fc from "fast-check";
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { dirname } from "node:path";
import type { Ports, Processes } from "../../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../../lib/base/io/mod.ts";
import { UsageError } from "../../../../lib/cli/exit_code.ts";
import {
  type ComposeProject,
  type ProjectOptions,
  readProject,
} from "../../../../lib/cli/projects/read/mod.ts";
import {
  variableUseOf,
  withDefaults,
  withoutPassedValues,
} from "../../../../lib/cli/projects/read/variables.ts";
import { processesOf } from "../../../../lib/hosting/workers/programs/mod.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { isInstalled } from "../../../support/is_installed.ts";

const ignore = !isInstalled("docker-compose");

function read(
  folder: string,
  files: Record<string, string>,
  more: Partial<ProjectOptions> = {},
  ports: () => Ports = systemPorts,
) {
  for (const [path, text] of Object.entries(files)) {
    Deno.mkdirSync(dirname(`${folder}/${path}`), { recursive: true });
    Deno.writeTextFileSync(`${folder}/${path}`, text);
  }
  const options = { path: folder, name: "shop", overrides: [], profiles: [], envFiles: [] };
  return readProject({ ...options, ...more }, { ports });
}

/**
 * Lets a parser before 5.8 print `jobs`, which the file calls `x-jobs`. As 5.8 does with a job, it
 * substitutes their variables, and leaves their `env_file` unread.
 */
async function portsWithJobs(): Promise<() => Ports> {
  const real = await processesOf(systemPorts());
  const script = 'output=$("$@") && printf %s "$output" | sed s/x-jobs/jobs/';
  const processes = {
    check: (program) => real.check(program),
    startCommand: (start, events) =>
      real.startCommand(
        { ...start, command: ["sh", "-c", script, "sh", ...start.command] },
        events,
      ),
  } as Processes;
  return () => ({ ...systemPorts(), loadProcesses: (loaded) => loaded(processes) });
}

/** Checks that `web` has an `x-muster` of its own, and that a profile disables `debug`. */
function assertOutline({ findings, services }: ComposeProject): void {
  const misplaced = findings.filter(({ setting }) => setting === "x-muster");
  const disabled = services.filter(({ state }) => state === "disabled");
  assertEquals(misplaced.map(({ service }) => service), ["web"]);
  assertEquals(disabled.map(({ name }) => name), ["debug"]);
}

const FILES = {
  "compose.yaml": `
include: [part/cache.yaml]
x-muster: { db: false }
services:
  web:
    image: web
    x-muster: {}
    command: run --password \${PW} "a b" $$HOME \${MODE:-fast}
    env_file: settings
    environment: ["A=\${PW}", "B=$$x", PW, "C=\${NOT_SET:-plain}"]
    healthcheck: { test: "ping \${PW}" }
    volumes: ["./conf:/conf", "./data:/data", "./new:/new", "./link/x:/x", "undeclared:/u",
      "../no-such-sibling:/s"]
    secrets: [key]
  db: { image: db, environment: ["A=\${ONLY_FOR_DB}"] }
  debug: { image: debug, profiles: [debug], environment: ["A=\${ONLY_FOR_DEBUG}"] }
secrets: { key: { environment: PW } }
`,
  "part/cache.yaml": 'services: { cache: { image: cache, environment: ["A=${OWN}", OWN] } }',
  "part/.env": "OWN=included",
  ".env": "PW='hun ter$$2'",
  "settings": "D=from a file",
  "conf/sites/a.conf": "proxy_pass http://web:80;",
  "data/.gitkeep": "",
};

Deno.test(
  "a project says which values came from variables, and what it mounts",
  { ignore },
  () =>
    inFolder(async (folder) => {
      Deno.symlinkSync("..", `${folder}/link`);
      const project = await read(folder, FILES);
      const [cache, , , web] = project.services;
      assertEquals(Object.fromEntries(web?.environment ?? []), {
        A: "hun ter$$2",
        B: "$x",
        C: "plain",
        D: "from a file",
        PW: "hun ter$$2",
      });
      assertEquals(web?.fromVariables, {
        environment: ["A", "D", "PW"],
        buildArgs: [],
        command: [2, 3],
        entrypoint: [],
        healthcheck: [1],
      });
      assertEquals(cache?.fromVariables.environment, ["A", "OWN"]);
      assertEquals(web?.secrets[0]?.content, "hun ter$$2");
      assertOutline(project);
      assertEquals(project.envFiles, [`${folder}/.env`, `${folder}/settings`]);
      assertMatch(String(project.notes), /under "volumes": undeclared$/);
      const { uid, gid } = Deno.statSync(`${folder}/data`);
      const owner = uid ? { owner: `${uid}:${gid}` } : {};
      assertEquals(Object.values(project.paths), [
        {
          kind: "directory",
          relative: "conf",
          ...owner,
          files: { "sites/a.conf": FILES["conf/sites/a.conf"] },
        },
        { kind: "empty", relative: "data", ...owner },
        { kind: "absent", relative: "new" },
        { kind: "absent" },
        { kind: "absent", isSibling: true },
      ]);
    }),
);

Deno.test(
  "secrets are found in a file that cannot be read without its variables",
  { ignore },
  () =>
    inFolder(async (folder) => {
      const project = await read(folder, {
        "compose.yaml": 'include: ["${PART}"]\nservices:\n' +
          '  web: { image: web, x-muster: {}, command: [run, "${PW}"], environment: ["A=${PW}"] }',
        "part.yaml": "services: { debug: { image: debug, profiles: [debug] } }",
        "compose.override.yaml": "services: { development: { image: tools } }",
        ".env": "PART=part.yaml\nPW=hunter2",
      }, { path: `${folder}/compose.yaml` });
      assertEquals(project.services.map(({ name }) => name), ["debug", "web"]);
      const web = project.services[1]?.fromVariables;
      assertEquals([web?.command, web?.environment], [[1], ["A"]]);
      assertOutline(project);
      assertMatch(String(project.notes), /compose.override.yaml is not read/);
    }),
);

Deno.test(
  "x-muster in two files is merged or refused",
  { ignore },
  () =>
    inFolder(async (folder) => {
      const outcome = await read(folder, {
        "compose.yaml": "services: { web: { image: web } }\nx-muster: { web: { standby: true } }",
        "compose.override.yaml": "x-muster: { web: { listen: 80 } }",
      }).then(({ services }) => JSON.stringify(services[0]?.options), String);
      assertMatch(outcome, /"listen":80,"standby":true|only the last file's x-muster/);
    }),
);

const NIGHTLY = "triggers: { schedule: [{ cron: 0 3 * * * }] }";

async function readJob(folder: string, settings: string, options = "{}"): Promise<ComposeProject> {
  const compose = `services: { web: { image: web } }\nx-muster: { clean: ${options} }\n` +
    `x-jobs: { clean: { image: clean, ${settings} } }`;
  const files = {
    "compose.yaml": compose,
    ".env": "PW='hun$ter'",
    "job.env": "A=file\nB=file\nURL=db:${PW}",
    "unset.env": "A=ab$hunter2",
    "bad.env": "hunter2/+=\n",
  };
  return await read(folder, files, {}, await portsWithJobs());
}

Deno.test("a job gets its env_file, as secrets", { ignore }, () =>
  inFolder(async (folder) => {
    const settings = `${NIGHTLY}, env_file: [{ path: job.env }], environment: { B: $$own }`;
    const { services: [job], envFiles } = await readJob(folder, settings);
    const environment = Object.fromEntries(job?.environment ?? []);
    assertEquals(environment, { A: "file", B: "$own", URL: "db:hun$ter" });
    assertEquals(job?.fromVariables.environment, ["A", "URL"]);
    assert(envFiles.includes(`${folder}/job.env`));
  }));

Deno.test("a fault in a job's env_file is reported, without its contents", { ignore }, async () => {
  const errors = { bad: /line 1 of \S+bad\.env/, unset: /single quotes/ };
  for (const [name, error] of Object.entries(errors)) {
    await inFolder(async (folder) => {
      const reading = () => readJob(folder, `${NIGHTLY}, env_file: [{ path: ${name}.env }]`);
      const { message } = await assertRejects(reading, UsageError);
      assertMatch(message, error);
      assert(!message.includes("hunter2"), message);
    });
  }
});

Deno.test(
  "only a job that is deployed needs its variables",
  { ignore },
  () =>
    inFolder(async (folder) => {
      const manual = 'triggers: { manual: true }, command: ["${UNSET}"], env_file: [gone.env]';
      assertEquals((await readJob(folder, manual)).services[0]?.state, "disabled");
      await assertRejects(() => readJob(folder, manual, "{ once: true }"), Error, "not set: UNSET");
      const unscheduled = 'triggers: { schedule: [{ cron: "${UNSET}" }] }';
      await assertRejects(() => readJob(folder, unscheduled), Error, "not set: UNSET");
    }),
);

Deno.test("an error names its cause, and never a secret", { ignore }, async () => {
  const cases = [
    { setting: 'command: "${TWO} $ONE"', env: "", error: /not set: ONE, TWO\./ },
    { setting: 'command: "${PW}"', env: "PW=ab$hunter2", error: /put it in single quotes/ },
    { setting: 'command: "${PW}"', env: 'PW="hunter2', error: /\.env is not NAME=VALUE/ },
    { setting: "env_file: bad.env", env: "", error: /line 1 of \S+bad\.env is not/ },
    { setting: "env_file: gone.env", env: "", error: /gone\.env not found/ },
    { setting: 'ports: ["${PW}:80"]', env: "PW=hunter2", error: /port/i },
    { setting: 'command: "hunter2${"', env: "", error: /services\.web\.command/ },
  ];
  for (const { setting, env, error } of cases) {
    await inFolder(async (folder) => {
      const compose = `services: { web: { image: web, ${setting} } }`;
      const files = { "compose.yaml": compose, ".env": env, "bad.env": "hunter2/+=\n" };
      const { message } = await assertRejects(() => read(folder, files), UsageError);
      assertMatch(message, error);
      assert(!message.includes("hunter2"), message);
    });
  }
});

Deno.test("a value that Compose 2.26 has passed through is not written", () => {
  const raw = { environment: ["PW=hunter2", "A=1"] };
  for (const text of ["- PW # the password\r\n- A=1", '[A=1, "PW"]']) {
    assertEquals(withoutPassedValues(raw, text), { environment: ["A=1"] });
  }
});

Deno.test("a value is written exactly if no variable has changed it", () => {
  const secret = "SECRET";
  /** Pieces of a template, with what each gives if no variable is set, and if `SET` is. */
  const { text } = fc.letrec<Record<"text" | "piece", Record<"raw" | "bare" | "full", string>>>(
    (tie) => ({
      text: fc.array(tie("piece"), { maxLength: 4 }).map((pieces) => ({
        raw: pieces.map(({ raw }) => raw).join(""),
        bare: pieces.map(({ bare }) => bare).join(""),
        full: pieces.map(({ full }) => full).join(""),
      })),
      piece: fc.oneof(
        { maxDepth: 3 },
        fc.constantFrom("a", " ", "{x}", "-", '"', "\n").map((raw) => (
          { raw, bare: raw, full: raw }
        )),
        fc.constant({ raw: "$$", bare: "$", full: "$" }),
        fc.constant({ raw: "$SET.", bare: ".", full: `${secret}.` }),
        tie("text").map((inner) => ({ ...inner, raw: `\${UNSET:-${inner.raw}}` })),
        tie("text").map(({ raw, bare }) => ({ raw: `\${SET-${raw}}`, bare, full: secret })),
        tie("text").map(({ raw }) => ({ raw: `\${SET:?${raw}}`, bare: "", full: secret })),
      ),
    }),
  );
  const property = fc.property(text, ({ raw, bare, full }) => {
    assertEquals(withDefaults(raw), bare);
    const serviceWith = (value: string) => ({ environment: { A: value }, command: ["run", value] });
    const { environment, command } = variableUseOf(serviceWith(full), serviceWith(raw));
    assertEquals([environment, command], full.includes(secret) ? [["A"], [1]] : [[], []]);
  });
  fc.assert(property, { seed: 1, numRuns: 500 });
});
