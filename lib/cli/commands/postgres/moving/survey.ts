/**
 * Surveys a running PostgreSQL service for the plan of its move. It needs no server to move to,
 * since it runs the image's own psql. The service's answers are untrusted.
 */
import { ClusterError, type Millis } from "../../../../base/core/mod.ts";
import {
  array,
  integer,
  nullable,
  object,
  oneOf,
  string,
} from "../../../../base/core/shapes/mod.ts";
import { SURVEY_SCRIPT } from "../../../../hosting/postgres/mod.ts";
import { POSTGRES_COMMAND_MS } from "../../../../hosting/procedures/mod.ts";
import { RemoteScript } from "../../../../hosting/procedures/postgres/mod.ts";
import {
  MOVE_BYTES_PER_MS,
  MOVE_DATABASE_MS,
  MOVE_RELATION_MS,
  MOVE_RESTART_MS,
  SURVEY_BYTES,
  SURVEY_DATABASES,
} from "../../../limits.ts";
import type { AppSession } from "../../apps/mod.ts";
import { type Finding, FINDING_KINDS, isRefusal } from "./findings.ts";

/** A running service from a PostgreSQL image. */
export interface SurveyedService {
  /** Its application. */
  readonly app: string;
  /** Its program. */
  readonly program: string;
  /** Its port inside the image. */
  readonly port: number;
  /** Its superuser. */
  readonly user: string;
  /** The extensions that an admin has approved. */
  readonly extensions: readonly string[];
  /** The names of the settings that the server will get anyway. */
  readonly settings?: readonly string[];
}

/** What a move of a service would involve. */
export interface Survey {
  /** The major version that really runs. */
  readonly major: number;
  /** The size of all databases. */
  readonly bytes: number;
  /** An estimate of how long the clients are stopped. */
  readonly pauseMs: number;
  /** The databases' names. */
  readonly databases: readonly string[];
  /** The extensions in any database, which the hosts must have. */
  readonly extensions: readonly string[];
  /** What would be lost. */
  readonly refusals: readonly Finding[];
  /** What will be different. */
  readonly warnings: readonly Finding[];
}

/** What `survey.sql` prints for one database. */
interface Answer {
  readonly major: number;
  readonly bytes: number;
  readonly relations: number;
  readonly databases: string[];
  readonly extensions: string[];
  readonly findings: Finding[];
}

const ANSWER = object({
  major: integer(1, 99),
  bytes: integer(0),
  relations: integer(0),
  databases: array(string, SURVEY_DATABASES),
  extensions: array(string, SURVEY_BYTES),
  findings: array(
    object({ kind: oneOf(...FINDING_KINDS), name: string, database: nullable(string) }),
    SURVEY_BYTES,
  ),
});

/** The extensions of PostgreSQL 15 and later that a database's owner may create. */
const TRUSTED = new Set(
  ("bool_plperl btree_gin btree_gist citext cube dict_int fuzzystrmatch hstore intarray isn " +
    "jsonb_plperl lo ltree pg_trgm pgcrypto plperl pltcl seg tablefunc tcn tsm_system_rows " +
    "tsm_system_time unaccent uuid-ossp").split(" "),
);

// The password matters only after `--auth-local`. `-d` would take a name with "=" for options.
const PSQL =
  'PGPASSWORD=${POSTGRES_PASSWORD:-$(cat "${POSTGRES_PASSWORD_FILE:-/dev/null}")} PGDATABASE=$1 ' +
  'exec psql -XAtqw -v ON_ERROR_STOP=1 -U "$2" -p "$3"';

/** @internal Reads a service, and changes nothing. Throws if it does not run. */
export function surveyService(session: AppSession, service: SurveyedService): Promise<Survey> {
  const { app, program } = service;
  return surveyWith(service, async (command, input) => {
    const request = { app, program, command, worker: {} };
    const limits = { timeoutMs: POSTGRES_COMMAND_MS, idleMs: 0, signal: session.signal };
    const purpose = `survey the data of ${app}, which must be running`;
    await using script = new RemoteScript(session, request, purpose, limits, SURVEY_BYTES);
    script.feed(new TextEncoder().encode(input));
    return (await Array.fromAsync(script.lines())).join("\n");
  });
}

/** @internal Surveys a service through `run`, which returns the output of a command inside it. */
export async function surveyWith(
  service: SurveyedService,
  run: (command: string[], input: string) => Promise<string>,
): Promise<Survey> {
  const ask = async (database: string): Promise<Answer> => {
    const command = ["sh", "-c", PSQL, "sh", database, service.user, String(service.port)];
    return parseAnswer(service.app, await run(command, SURVEY_SCRIPT));
  };
  const first = await ask("postgres");
  const answers = new Map([["postgres", first]]);
  for (const database of first.databases) {
    if (!answers.has(database)) answers.set(database, await ask(database));
  }
  const findings = [...answers].flatMap((entry) => findingsOf(service, ...entry));
  const all = [...answers.values()];
  return {
    major: first.major,
    bytes: all.reduce((sum, { bytes }) => sum + bytes, 0),
    pauseMs: all.reduce((sum, answer) => sum + durationOf(answer), MOVE_RESTART_MS),
    databases: first.databases,
    extensions: [...new Set(all.flatMap(({ extensions }) => extensions))].sort(),
    refusals: findings.filter(isRefusal),
    warnings: findings.filter((finding) => !isRefusal(finding)),
  };
}

function parseAnswer(app: string, output: string): Answer {
  try {
    const answer: Answer = JSON.parse(output);
    ANSWER(answer, "answer");
    return answer;
  } catch (cause) {
    const reason = `it is not PostgreSQL, or has more than ${SURVEY_DATABASES} databases`;
    throw new ClusterError("FAILED", `Cannot survey the data of ${app}: ${reason}`, { cause });
  }
}

function findingsOf(service: SurveyedService, database: string, answer: Answer): Finding[] {
  const kept = new Set(service.settings?.map((name) => name.toLowerCase()));
  const isKept = ({ kind, name }: Finding) =>
    (kind === "alter-system" || kind === "configuration") && kept.has(name.toLowerCase());
  const extensions = answer.extensions
    .filter((name) => !TRUSTED.has(name) && !service.extensions.includes(name))
    .map((name): Finding => ({ kind: "extension", name, database }));
  return [...answer.findings.filter((finding) => !isKept(finding)), ...extensions];
}

function durationOf({ bytes, relations }: Answer): Millis {
  return MOVE_DATABASE_MS + relations * MOVE_RELATION_MS + Math.ceil(bytes / MOVE_BYTES_PER_MS);
}
