import { readApplication, schedulerIn } from "../../../../hosting/apps/config/mod.ts";
import { PROGRAMS } from "./field_bounds.ts";
import { SHOWN_NAME_CHARACTERS } from "./limits.ts";
import { faultAt } from "./reader.ts";
import type { Place, Report } from "./report.ts";
import type { ServicesText } from "./services_files.ts";

/** A line of a Procfile. */
export interface ProcessType extends Place {
  readonly command: string;
}

const ENTRY = /^\s*(\w[\w-]*)\s*:(.*)$/s;
const PORT = /\$\{?PORT\b/;
const SCHEDULER_NAME = /^(?:clock|scheduler|cron|(?:celery[_-]?)?beat)$/;
/** A loopback host without a port number, and not in a variable such as `DB_HOST`. */
const LOOPBACK = /(?<!_HOST=)(?:127\.0\.0\.1|localhost)(?!:\d|\/)/;
/** What `sh` lacks on Debian, or reads differently. Heroku runs commands with Bash. */
const BASH_SYNTAX = /(?:^|[;&|]\s*)source\s|\[\[ |&>|<\(|<<<|\$'|\$\{\w+(?:[/^,]|:\d)|pipefail/;

/** Options that make well-known servers listen where the proxy expects them. */
const BIND_OPTIONS: readonly (readonly [RegExp, string])[] = [
  [/\b(?:gunicorn|hypercorn)\b/, "--bind 127.0.0.1:$PORT"],
  [/\b(?:uvicorn|flask)\b/, "--host 127.0.0.1 --port $PORT"],
  [/\bpuma\b/, "-b tcp://127.0.0.1:$PORT"],
  [/\b(?:daphne|rails s(?:erver)?)\b/, "-b 127.0.0.1 -p $PORT"],
  [/\bnext (?:start|dev)\b/, "-H 127.0.0.1 -p $PORT"],
];

/** Commands that would not work as they are, or that the user should check. */
const DOUBTS: readonly (readonly [RegExp, string])[] = [
  [/\bheroku-php-|\bbin\/start-(?:nginx|pgbouncer|stunnel)/, "uses a script of a Heroku buildpack"],
  [/\$\{?(?:DYNO|HEROKU_\w+|WEB_CONCURRENCY)\b(?!:?-)/, "uses a variable that only Heroku sets"],
  [/(?<!&)&$|\s--(?:daemon(?:ize)?|detach)(?:\s|$)/, "must stay in the foreground"],
  [/[“”‘’\u00a0]/, "has curly quotes or a no-break space, which a shell takes as letters"],
];

/** Whether any line looks like `name: command`. */
export function isProcfile(text: string): boolean {
  return text.split("\n").some((line) => ENTRY.test(line));
}

/**
 * Reads a Procfile. Of two lines with one name, the later one counts.
 *
 * @throws {SyntaxError} for a line that other tools would skip, since it may be a typing mistake.
 */
export function parseProcfile(text: string, report: Report): ProcessType[] {
  const types = new Map<string, ProcessType>();
  for (const [index, content] of text.split("\n").entries()) {
    if (/^\s*(?:#|$)/.test(content)) continue;
    const line = index + 1;
    const [, typed, rest = ""] = ENTRY.exec(content) ?? [];
    if (typed === undefined) throw faultAt(line, "expected NAME: COMMAND, or # before a comment");
    if (typed.length > SHOWN_NAME_CHARACTERS) throw faultAt(line, "the name is too long");
    const name = /^(?:web|release)$/i.test(typed) ? typed.toLowerCase() : typed;
    const command = rest.trim();
    if (/^(?:#|$)/.test(command)) throw faultAt(line, `${name} has no command`);
    if (/(?<!\\)\\$/.test(command)) throw faultAt(line, "a command must be on one line");
    const earlier = types.get(name);
    if (earlier !== undefined) report.omit(earlier, { why: "a later line has the same name" });
    types.set(name, { name, line, command });
    if (types.size - Number(types.has("release")) > PROGRAMS) {
      throw faultAt(line, `an application may have at most ${PROGRAMS} programs`);
    }
  }
  return [...types.values()];
}

/** The application that a Procfile describes; none if it has no program to run. */
export function procfileApplication(text: string, name: string, report: Report): ServicesText[] {
  const types = parseProcfile(text, report);
  for (const type of types) {
    for (const why of doubtsOf(type)) report.warn(type, why);
  }
  const release = types.find((type) => type.name === "release");
  const programs = types.filter((type) => type !== release).map((type) => {
    const kind = type.name === "web"
      ? { http: { port: publicPort(type), forward: true } }
      : { protocol: "none" };
    return [type.name, {
      command: commandOf(type),
      ...kind,
      ...schedulerOf(type) && { singleton: true },
    }] as const;
  });
  if (programs.length === 0) {
    if (release) report.omit(release, { why: 'would become "migrate", which needs a program' });
    return [];
  }
  const file = {
    name,
    ...release && { migrate: commandOf(release) },
    programs: Object.fromEntries(programs),
  };
  try {
    readApplication(file);
  } catch (cause) {
    // The rest of the message may quote a command.
    const field = /^programs\.[\w.-]+/.exec((cause as Error).message)?.[0];
    const why = field === undefined ? "be too large or invalid" : `have an invalid ${field}`;
    throw new SyntaxError(`its services.json would ${why}`, { cause });
  }
  const names = programs.map(([each]) => each);
  return [{ path: "services.json", programs: names, text: `${JSON.stringify(file, null, 2)}\n` }];
}

/** A string runs with `sh`, which handles variables, assignments and `&&`. */
function commandOf({ command }: ProcessType): string | string[] {
  return BASH_SYNTAX.test(command) ? ["bash", "-c", command] : command;
}

/** The port that the user is used to, if it needs no privilege. */
function publicPort({ command }: ProcessType): number {
  const port = Number(/\$\{PORT:?[-=](\d+)\}/.exec(command)?.[1] ?? fixedPort(command));
  return port >= 1_024 && port <= 65_535 ? port : 3_000;
}

function fixedPort(command: string): string | undefined {
  const given =
    /(?:\bPORT=|\s-p ?|\s--port[ =]|(?:0\.0\.0\.0|127\.0\.0\.1|localhost|[\s\]]):)(\d{2,5})\b/;
  // Any other URL is that of a database or the like.
  const own = command.replace(/\b(?!tcp:)\w+:\/\/\S+/g, "");
  return PORT.test(command) ? undefined : given.exec(own)?.[1];
}

/** A process type's name tells of a scheduler too. */
function schedulerOf({ name, command }: ProcessType): ReturnType<typeof schedulerIn> {
  if (name === "release") return undefined;
  return schedulerIn(command, name === "web") ?? (SCHEDULER_NAME.test(name) ? "alone" : undefined);
}

function doubtsOf(type: ProcessType): string[] {
  const { name, command } = type;
  const doubts = DOUBTS.filter(([pattern]) => pattern.test(command)).map(([, why]) => why);
  if (schedulerOf(type) === "mixed") {
    doubts.push(
      'includes a scheduler, so it has "singleton": true. To run it on every member, make the ' +
        "scheduler a program of its own",
    );
  }
  if (name === "web") return [...doubts, ...bindDoubts(command)];
  if (PORT.test(command)) doubts.push('uses $PORT, which only a program with "http" gets');
  if (/^(?:console|shell|rake|migrate|postdeploy|test)$/.test(name)) {
    doubts.push("is restarted whenever it exits: if it is a one-off command, use muster exec");
  }
  return doubts;
}

function bindDoubts(command: string): string[] {
  const options = BIND_OPTIONS.find(([server]) => server.test(command))?.[1];
  const fix = options === undefined ? "make it listen on 127.0.0.1:$PORT" : `use ${options}`;
  if (fixedPort(command) !== undefined) {
    return [`has a fixed port, so it will never be ready: ${fix}`];
  }
  if (PORT.test(command) && LOOPBACK.test(command)) return [];
  return [`must listen on $PORT, and only on loopback, or clients can bypass the proxy: ${fix}`];
}
