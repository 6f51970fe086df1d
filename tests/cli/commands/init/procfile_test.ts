import { assert, assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import { randomBelow, SeededRandom } from "../../../../lib/base/core/mod.ts";
import { inFolder, namesIn } from "../../../support/in_folder.ts";
import { run } from "../../../support/cli_harness.ts";
import { converted } from "./samples.ts";

function fileOf(text: string) {
  return JSON.parse(converted(text).files[0]!.text);
}

Deno.test("a Procfile's web, release and other lines become an application", () => {
  const web = "DEBUG=0 gunicorn shop.wsgi -b 127.0.0.1:${PORT:-8000}";
  const text = `\ufeff# Shop\r\nworker: old\r\nWeb:${web} \r\n\r\nrelease : a && b\r\n` +
    "worker:\tsource .venv/bin/activate && celery worker";
  assertEquals(fileOf(text), {
    name: "app",
    migrate: "a && b",
    programs: {
      worker: {
        command: ["bash", "-c", "source .venv/bin/activate && celery worker"],
        protocol: "none",
      },
      web: { command: web, http: { port: 8000, forward: true } },
    },
  });
  assertEquals(converted(text).notes.map(({ name, lines }) => [name, lines]), [["worker", [2]]]);
});

Deno.test("a Procfile's commands that need a change are named, and its mistakes refused", () => {
  const doubts: [string, string][] = [
    ["web: gunicorn a -b 0.0.0.0:$PORT", "use --bind 127.0.0.1:$PORT"],
    ["web: bin/rails server -p 3000", "never be ready: use -b 127.0.0.1 -p $PORT"],
    ["web: npm start", "make it listen on 127.0.0.1:$PORT"],
    ["api: serve --port ${PORT}", 'only a program with "http"'],
    ["console: rails console", "muster exec"],
    ["worker: sidekiq &", "foreground"],
    ["release: rake db:migrate", "needs a program"],
  ];
  for (const [text, why] of doubts) assertStringIncludes(converted(text).notes[0]!.why, why);
  const mistakes: [string, string][] = [
    ["web: a\nworker s3cret", "line 2: expected NAME: COMMAND"],
    ["web: a \\\n  --password s3cret", "line 1: a command must be on one line"],
    ["\nweb: # later", "line 2: web has no command"],
    [Array.from({ length: 65 }, (_, at) => `p${at}: a`).join("\n"), "line 65: an application"],
    [`web: ${"s3cret".repeat(20_000)}`, "its services.json would"],
  ];
  for (const [text, message] of mistakes) {
    assert(!assertThrows(() => converted(text), SyntaxError, message).message.includes("s3cret"));
  }
});

Deno.test("a scheduler is recognized by its command, under any name", () => {
  const advice = (command: string) => converted(`jobs: ${command}`).notes[0]?.why ?? "";
  const isSingleton = (text: string) => JSON.stringify(fileOf(text)).includes('"singleton":true');
  const schedulers = [
    "celery -A shop beat -l info",
    "cd src && .venv/bin/celery beat --app=shop",
    "bundle exec clockwork config/clock.rb",
    "php artisan schedule:work",
    "supercronic crontab",
    "python clock.py",
  ];
  for (const command of schedulers) {
    assertEquals([isSingleton(`jobs: ${command}`), advice(command)], [true, ""], command);
  }
  assert(isSingleton("clock: ./tick"));
  for (const flag of ["-B", "--beat", "-EB"]) {
    assertStringIncludes(advice(`celery -A shop worker ${flag} -l info`), "program of its own");
  }
  assertStringIncludes(advice("python manage.py run_huey"), "program of its own");
  const others = [
    "celery -A shop worker --without-heartbeat -Q beat",
    "python -B -m celery -A beat worker",
    "celery -A shop beat -S redbeat.RedBeatScheduler",
    "python manage.py run_huey --no-periodic",
  ];
  for (const command of others) assert(!isSingleton(`jobs: ${command}`), command);
});

Deno.test("another server's address in a web command is not taken for its own", () => {
  const commands = [
    "REDIS_URL=redis://localhost:6379 npm start",
    "gunicorn a --statsd-host localhost:8125 -b 0.0.0.0:$PORT",
    "DB_HOST=localhost serve --port $PORT",
  ];
  for (const command of commands) {
    assertEquals(fileOf(`web: ${command}`).programs.web.http.port, 3_000, command);
    assertStringIncludes(converted(`web: ${command}`).notes[0]!.why, "only on loopback");
  }
  for (const own of ["-b tcp://127.0.0.1:$PORT", "--host=localhost --port $PORT"]) {
    assertEquals(converted(`web: serve ${own}`).notes, []);
  }
});

Deno.test("any Procfile keeps each name's last command, in a valid application", () => {
  const pieces = [...`a:#"'$&|=é😀 \t`, "$PORT", "${PORT:-0}", " -p 99999", "[[ ", "\\n", "\u2028"];
  for (let seed = 0; seed < 100; seed++) {
    const random = new SeededRandom(seed);
    const pick = (...choices: string[]) => choices[randomBelow(random, choices.length)]!;
    const expected = new Map<string, string>();
    let text = pick("", "\ufeff");
    for (let left = randomBelow(random, 6); left >= 0; left--) {
      const name = left === 0 ? "w" : pick("web", "release", "echo", "A-1", "7", "constructor");
      const command = `x${Array.from({ length: 6 }, () => pick(...pieces)).join("")}x`;
      expected.set(name, command);
      text += `${pick("", " ", "# web: no\n")}${name}${pick(":", ": ", " :\t")}${command}`;
      text += pick("\n", "\r\n", "\r", " \n\n");
    }
    const file = fileOf(text);
    readApplication(file);
    const found = Object.entries<{ command: string | string[] }>({
      ...file.programs,
      ...file.migrate && { release: { command: file.migrate } },
    }).map(([name, { command }]) => [name, [command].flat().at(-1)] as const);
    assertEquals(new Map(found), expected, `seed ${seed}`);
  }
});

Deno.test("init --from Procfile says what is left, prints no secret, and overwrites nothing", () =>
  inFolder(async (directory) => {
    const files = { ".env": "PORT=1\nAPI_KEY=s3cret", "package-lock.json": "{}" };
    for (const [name, text] of Object.entries(files)) {
      Deno.writeTextFileSync(`${directory}/${name}`, text);
    }
    const init = (input: string) => run(["init", "--from", "-", directory], { input });
    assertEquals([(await init("release: a")).code, namesIn(directory).length], [2, 2]);
    const { code, out } = await init("web: npm start");
    const written = Deno.readTextFileSync(`${directory}/services.json`);
    assertEquals(code, 0);
    for (const step of ['"install": "npm ci"', '"secrets": ["API_KEY"]', '"volumes"', "loopback"]) {
      assertStringIncludes(out, step);
    }
    assert(!(out + written).includes("s3cret"));
    assertStringIncludes((await init("web: other")).err, "it already has services.json");
    assertEquals(Deno.readTextFileSync(`${directory}/services.json`), written);
  }));

Deno.test("init --domain makes the web program a public site, or writes nothing", () =>
  inFolder(async (directory) => {
    const init = (input: string, domain: string) =>
      run(["init", "--from", "-", directory, "--domain", domain], { input });
    assertStringIncludes((await init("worker: a", "shop.test")).err, "with a web process");
    assertStringIncludes((await init("web: a", "https://shop.test")).err, '--domain is "https:');
    assertEquals((await init("web: a", "shop.test")).code, 0);
    const { programs } = JSON.parse(Deno.readTextFileSync(`${directory}/services.json`));
    assertEquals(programs.web.http, { domain: "shop.test" });
  }));
