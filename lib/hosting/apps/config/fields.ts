/** The fields that only an application's `services.json` has at its top level. */
import type { JsonObject } from "../../../base/core/mod.ts";
import { fieldsOf } from "../../../base/core/shapes/mod.ts";
import {
  DEFAULT_HISTORY_BYTES,
  DEFAULT_HISTORY_MS,
  DEFAULT_QUEUE_OPTIONS,
  QUEUE_OPERATIONS,
  QUEUE_TOPICS,
  queueName,
  type QueueOptions,
  type ScheduleOptions,
} from "../../../messaging/queues/protocol/mod.ts";
import {
  BOOLEAN,
  COMMAND,
  type Field,
  type FieldTable,
  integer,
  milliseconds,
  objectSchema,
  oneOf,
  patchSchema,
  PROGRAM_FIELDS,
  SERVICES_FIELDS,
  type ServicesFile,
  string,
  strings,
  type ValueSchema,
  type ValueType,
} from "../../workers/configuration/mod.ts";
import {
  BACKUP_COMMAND_MAX_MS,
  BACKUP_COMMAND_MS,
  DECLARATIONS,
  HOOK_MAX_MS,
  OUTPUTS,
  USES,
  VOLUMES,
} from "./limits.ts";
import { VOLUME_COPIES } from "../../workers/mod.ts";
import { IMAGE_SOURCE_FIELD, type ImageFields } from "./image_source.ts";
import { type Names, NAMES_FIELD } from "./names.ts";
import { releasePath } from "./release_paths.ts";
import { STANDBY_FIELDS, type StandbyOptions } from "./standby_rules.ts";

/** A directory that outlasts releases. */
export interface VolumeOptions {
  /** Where it appears: relative to the release directory, or with `image` absolute. */
  readonly path: string;
  /** Whether each member has a separate one. */
  readonly perMember?: boolean;
  /** On how many members it has a copy, which the program replicates. */
  readonly copies?: number;
  /** The operator's own mount that holds it. */
  readonly source?: string;
  /** With `image`: the directory of the release that it starts with. */
  readonly seed?: string;
  /** With `"users": "image"`: the `UID:GID` that gets it if it is new and would be root's. */
  readonly owner?: string;
  /** The command that writes its backup, or `false` to leave it out of backups. */
  readonly backup?: boolean | string | readonly string[];
  /** Milliseconds for that command. */
  readonly backupTimeoutMs?: number;
  /** The program whose image, variables and volumes that command gets. */
  readonly backupProgram?: string;
  /** Files that are stored every minute, to recover to a time between two backups. */
  readonly archive?: ArchiveOptions;
}

/** A volume as a file gives it. */
export interface VolumeEntry extends Omit<VolumeOptions, "backup"> {
  /** It may also name a database, which validation replaces with a command. */
  readonly backup?: NonNullable<VolumeOptions["backup"]> | NamedBackup;
}

/** A backup of a database that Muster has the command for. */
export interface NamedBackup {
  /** The kind of server. `mysql` includes MariaDB, and `redis` includes Valkey. */
  readonly database: "postgres" | "mysql" | "redis";
  /** The port that it listens on. */
  readonly port?: number;
  /** Its data directory. */
  readonly directory?: string;
}

/** A directory of immutable files in a volume, such as a database's write-ahead log. */
export interface ArchiveOptions {
  /** The directory's name, at the top of the volume. */
  readonly path: string;
  /** The command that brings it up to date, and describes it. */
  readonly flush: string | readonly string[];
  /** The command that replays it on a backup. */
  readonly replay: string | readonly string[];
}

/** A build that runs on one member. */
export interface BuildOptions {
  /** The hook. */
  readonly command: string | readonly string[];
  /** The files and directories that it creates, relative to the release directory. */
  readonly outputs: readonly string[];
}

/** An application's `services.json`, as it is written. */
export interface ApplicationFile extends ServicesFile, ImageFields {
  /** Safe as a file name. */
  name: string;
  /** The group of applications that it belongs to. */
  project?: string;
  /** The project that an admin's deploy may move it from; empty for none. */
  formerProject?: string;
  /** The secrets of all programs, hooks and commands; `"*"` for all that it has. */
  secrets?: readonly string[] | "*";
  /** The programs of other applications whose private ports it needs, as `APP/PROGRAM`. */
  uses?: readonly string[];
  /** The host names that lead to programs of its project. */
  names?: Names;
  /** The volumes, by name. */
  volumes?: Readonly<Record<string, VolumeEntry>>;
  /** Whether another member keeps a copy of the volumes, and takes over. */
  standby?: boolean | Partial<StandbyOptions>;
  /** The paths of `VOLUME` that need no volume. */
  ephemeral?: readonly string[];
  /** Runs on every member, in the release directory. */
  install?: string | readonly string[];
  /** Runs after `install`. */
  build?: string | readonly string[] | BuildOptions;
  /** Runs on one member, before any program is switched. */
  migrate?: string | readonly string[];
  /** Milliseconds for each hook. */
  hookTimeoutMs?: number;
  /** The options of each declared queue. */
  queues?: Readonly<Record<string, Partial<QueueOptions>>>;
  /** The declared schedules, by name. */
  schedules?: Readonly<Record<string, ScheduleOptions>>;
  /** A JSON Merge Patch of this file for each environment, by name. */
  environments?: Readonly<Record<string, JsonObject>>;
  /** In a merged file: the application that it is an environment of. */
  environmentOf?: string;
}

/** An entry without the type, which the queue protocol supplies. */
type Described = Pick<Field, "description"> & Partial<Omit<Field, "fields">> & {
  readonly nested?: Readonly<Record<string, Described>>;
};

/** Completes entries with their types and bounds, from the JSON Schema of a queue request. */
function typed(request: JsonObject, entries: Readonly<Record<string, Described>>): FieldTable {
  const { properties, required } = request as { properties: JsonObject; required: string[] };
  const fields = Object.entries(entries).map(([name, { nested, ...entry }]) => {
    const { anyOf } = properties[name] as { anyOf?: [value: JsonObject, none: JsonObject] };
    const given = anyOf?.[0] ?? properties[name] as JsonObject;
    const { description: _words, ...keywords } = given;
    const schema = (nested === undefined ? keywords : { type: "object" }) as ValueSchema;
    const expected = entry.expected ?? expectedOf(name, given);
    return [name, {
      ...entry,
      schema: anyOf === undefined ? schema : { ...schema, type: [schema.type, "null"] },
      expected: anyOf === undefined ? expected : `${expected}, or null`,
      ...required.includes(name) && { isRequired: true },
      ...nested && { fields: typed(given, nested) },
    }];
  });
  return Object.fromEntries(fields);
}

function expectedOf(name: string, schema: ValueSchema & { description?: string }): string {
  const { type, minimum = 0, maximum, enum: choices, description = "an object" } = schema;
  if (choices !== undefined) return oneOf(...choices as string[]).expected;
  if (type !== "integer") return description;
  return (name.endsWith("Ms") ? milliseconds : integer)(minimum, maximum).expected;
}

/** Unlike a plain queue, a declared one keeps history. */
export const DECLARED_QUEUE_DEFAULTS: Readonly<QueueOptions> = {
  ...DEFAULT_QUEUE_OPTIONS,
  historyMs: DEFAULT_HISTORY_MS,
};

const RATE = {
  expected: 'an object like {"limit": 10, "perMs": 1000}',
  whenAbsent: "no limit",
  nested: {
    limit: { description: "The jobs that may start in any such period." },
    perMs: { description: "The length of the period." },
  },
};

const QUEUE: Record<keyof QueueOptions, Described> = {
  to: { description: "The service that is called with each job's body." },
  transactional: {
    description: "Makes each call of `to` a transaction that also marks its job done.",
  },
  onePhase: {
    description: "The only resource that its jobs use, to commit them in one phase.",
  },
  replies: {
    description: "Which replies of `to` go to the queues that XATMI messages name.",
  },
  topics: {
    description: "Events that become jobs, as `{topic, body}`.",
    expected: `an array of at most ${QUEUE_TOPICS} topic patterns`,
  },
  attempts: { description: "The failures after which a job is dead." },
  backoffMs: { description: "The wait after a job's first failure, which doubles each time." },
  maxBackoffMs: { description: "The longest wait between attempts." },
  runTimeoutMs: { description: "The run time after which an attempt is aborted and fails." },
  leaseMs: { description: "The time without a heartbeat after which a consumer loses its jobs." },
  concurrency: {
    description: "The jobs that may run at once in the whole cluster.",
    whenAbsent: "no limit",
  },
  rate: { ...RATE, description: "Limits how often jobs start in the whole cluster." },
  groupConcurrency: {
    description: "The jobs of one group that may run at once in the whole cluster.",
    whenAbsent: "no limit",
  },
  groupRate: { ...RATE, description: "Limits how often the jobs of one group start." },
  dedupWindowMs: { description: "How long after its first put an id is a duplicate." },
  unique: { description: "Whether an id also stays a duplicate while its job waits or runs." },
  keepIds: {
    description: "Whether a `unique` id also holds while its job is dead or its result is kept.",
    whenAbsent: "`true`, unless `unique` or `dedupWindowMs` is set",
  },
  keepResultsMs: { description: "How long results are kept." },
  keepResultsBytes: { description: "The space for results; the oldest go first." },
  historyMs: { description: "How long finished jobs keep their history; 0 keeps none." },
  historyBytes: {
    description: "The space for history; the oldest goes first.",
    default: DEFAULT_HISTORY_BYTES,
  },
  maxJobs: { description: "The waiting, running and dead jobs at which puts are refused." },
  maxBytes: { description: "The size of those jobs at which puts are refused." },
  maxIds: { description: "The remembered ids at which puts with an id are refused." },
};

const SCHEDULE: Record<keyof ScheduleOptions, Described> = {
  queue: { description: "The queue that gets the jobs, which must exist or be declared." },
  cron: { description: 'When to enqueue a job, like `"0 3 * * *"`; give this or `everyMs`.' },
  timeZone: { description: "The IANA time zone of `cron`.", default: "UTC" },
  everyMs: { description: "The interval between jobs; give this or `cron`." },
  body: { description: "The body of each job.", default: null },
  priority: { description: "The priority of each job; higher runs first.", default: 0 },
  missed: {
    description: "When runs are more than 10 s late, enqueues one job, none, or the first 100.",
    default: "once",
  },
  overlap: {
    description: "Whether to skip a run while the previous job waits or runs.",
    default: "skip",
  },
};

function withQueueDefaults(entries: typeof QUEUE): Record<string, Described> {
  return Object.fromEntries(
    Object.entries(entries).map(([name, entry]) => {
      const value = DECLARED_QUEUE_DEFAULTS[name as keyof QueueOptions] ?? undefined;
      return [name, value === undefined ? entry : { ...entry, default: value }];
    }),
  );
}

function declarations(noun: string): Omit<Field<Record<string, never>>, "description"> {
  const { description, ...schema } = queueName.schema as JsonObject;
  return {
    schema: { type: "object", maxProperties: DECLARATIONS },
    expected: `an object with a field for each ${noun}, at most ${DECLARATIONS}`,
    default: {},
    isApplicationOnly: true,
    each: "value",
    names: { schema, expected: String(description), noun: `${noun} name` },
  };
}

/** An application's name. It is lowercase, for case-insensitive file systems. */
export const APP_NAME: ValueType = string(
  "1 to 63 lowercase letters, digits, - and _, starting with a letter or digit",
  { pattern: "^[a-z0-9][a-z0-9_-]{0,62}$" },
);

const HOOK = { ...COMMAND, isApplicationOnly: true } as const;

const BUILD_FIELDS: FieldTable<BuildOptions> = {
  command: {
    ...COMMAND,
    description: "Runs on one member, once for each release.",
    isRequired: true,
  },
  outputs: {
    ...strings(`1 to ${OUTPUTS} paths in the release, like ["dist"]`, {
      minItems: 1,
      maxItems: OUTPUTS,
    }),
    description: "The files and directories that it creates, which all members then get.",
    isRequired: true,
    fault(outputs) {
      const paths = outputs.map(releasePath);
      if (paths.includes(undefined)) return "expected paths inside the release";
      if (paths.some((path) => /^!|\*/.test(`${path}`))) return "expected paths, not patterns";
      return undefined;
    },
  },
};

const VOLUMES_EXAMPLE = '{"data": {"path": DIRECTORY}}';

const ARCHIVE_FIELDS: FieldTable<ArchiveOptions> = {
  path: {
    ...string('the name of a directory, like "archive"', { pattern: "^\\w[\\w.-]{0,63}$" }),
    description: "The directory at the top of the volume. Its files must never change.",
    isRequired: true,
  },
  flush: {
    ...COMMAND,
    description: "Brings the directory up to date, and prints what it holds.",
    isRequired: true,
  },
  replay: {
    ...COMMAND,
    description: "Recovers to a time from a backup and those files, outside the volume.",
    isRequired: true,
  },
};

const NAMED_BACKUP_FIELDS: FieldTable<NamedBackup> = {
  database: {
    ...oneOf("postgres", "mysql", "redis"),
    description: "The kind of server. `mysql` includes MariaDB, and `redis` includes Valkey.",
    isRequired: true,
  },
  port: {
    ...integer(1, 65_535),
    description: "Which of the server's ports in `names` to connect to.",
    whenAbsent: "the standard or only one, or else `tcp.port`",
  },
  directory: {
    ...string('a path in the volume, like "/var/lib/mysql/data"'),
    description: "The data directory of PostgreSQL, MySQL or MariaDB.",
    whenAbsent: "PostgreSQL's `PGDATA`, or else the volume's path",
  },
};

const VOLUME_FIELDS: FieldTable<VolumeEntry> = {
  path: {
    ...string('a path in the release, like "storage"'),
    description: "Where the volume appears in each release; with `image`, an absolute path.",
    isRequired: true,
  },
  perMember: {
    ...BOOLEAN,
    description: "Gives each member a separate volume that starts empty, as for a cache.",
    default: false,
  },
  copies: {
    schema: { type: "integer", minimum: 1, maximum: VOLUME_COPIES },
    expected: `1, or an integer from 3 to ${VOLUME_COPIES}`,
    description: "Makes that many directories on different members, which a program with " +
      "`tcp.primary` replicates.",
    fault: (count) => count === 2 ? "writes would stop if either failed, so use 1 or 3" : undefined,
  },
  source: {
    ...string('an absolute path, like "/mnt/shared"', { pattern: "^/" }),
    description: "A directory that you mount on each member, such as a network file system.",
    whenAbsent: "a directory under `--data`",
  },
  seed: {
    ...string('a directory in the release, like "config"'),
    description: "With `image`: the directory whose files a new volume starts with.",
    whenAbsent: "what the image has at `path`",
  },
  owner: {
    ...string('a user ID and a group ID, like "1000:1000"', { pattern: "^\\d{1,10}:\\d{1,10}$" }),
    description: 'With `"users": "image"`: who gets a new volume that would belong to root.',
    whenAbsent: "root",
  },
  backup: {
    schema: { ...COMMAND.schema, type: ["string", "array", "boolean", "object"] },
    expected: `false, an object with "database", ${COMMAND.expected}`,
    description: "The database that the volume holds, a command that writes all that a restore " +
      "should put in it into `$MUSTER_BACKUP_DIR`, or `false` to leave it out of backups.",
    whenAbsent: "its files are backed up",
    fields: NAMED_BACKUP_FIELDS,
    isInPlace: true,
  },
  backupTimeoutMs: {
    ...milliseconds(1, BACKUP_COMMAND_MAX_MS),
    description: "The time limit of that command.",
    default: BACKUP_COMMAND_MS,
    isInPlace: true,
  },
  backupProgram: {
    ...string("the name of a program"),
    description: "The program whose image, variables and volumes that command gets.",
    whenAbsent: "those of a hook",
    isInPlace: true,
  },
  archive: {
    schema: { type: "object" },
    expected: '{"path": DIRECTORY, "flush": COMMAND, "replay": COMMAND}',
    description: "Files that are backed up every minute, such as a write-ahead log. It needs " +
      "`copies` and a `backup` command.",
    whenAbsent: "none",
    fields: ARCHIVE_FIELDS,
    isInPlace: true,
  },
};

/** Every field of `services.json`. `listFields` lists them with those nested in them. */
export const APPLICATION_FIELDS: FieldTable<ApplicationFile> = {
  name: {
    ...APP_NAME,
    description: "The application's name, which a file for `--services` must not have.",
    isRequired: true,
    isApplicationOnly: true,
  },
  project: {
    ...APP_NAME,
    description: "Groups applications. A deploy never replaces an application of another " +
      "project.",
    whenAbsent: "none",
    isApplicationOnly: true,
  },
  formerProject: {
    ...string('the name of a project, or "" for none', {
      pattern: "^[a-z0-9_-]{0,63}$",
      minLength: 0,
    }),
    description: "Lets an admin's deploy move the application out of that project, with its data.",
    isApplicationOnly: true,
    isInPlace: true,
  },
  ...SERVICES_FIELDS,
  secrets: {
    schema: { ...PROGRAM_FIELDS.secrets.schema, type: ["array", "string"], pattern: "^\\*$" },
    expected: `${PROGRAM_FIELDS.secrets.expected}, or "*"`,
    description: 'The secrets that every program, hook and command gets; `"*"` for all.',
    default: [],
    isApplicationOnly: true,
    hiddenValueAdvice: "set their values with muster secret",
  },
  uses: {
    ...strings(`at most ${USES} programs of other applications, like ["db/postgres"]`, {
      items: { type: "string", pattern: "^[a-z0-9][a-z0-9_-]{0,62}/[^\\s\\u0000-\\u001f]{1,128}$" },
      maxItems: USES,
    }),
    description: "The programs with `tcp` whose private ports it connects to.",
    default: [],
    isApplicationOnly: true,
  },
  names: NAMES_FIELD,
  volumes: {
    schema: { type: "object", maxProperties: VOLUMES },
    expected: `an object with a field for each volume, at most ${VOLUMES}`,
    mistakes: [{ pattern: /\//, advice: `write ${VOLUMES_EXAMPLE}` }],
    fault: (volumes) =>
      Object.values(volumes).some((volume) => typeof volume === "string")
        ? `expected an object for each volume, like ${VOLUMES_EXAMPLE}`
        : undefined,
    description: "The directories that outlast releases, by name.",
    default: {},
    isApplicationOnly: true,
    each: "value",
    names: { ...APP_NAME, noun: "volume name" },
    fields: VOLUME_FIELDS,
  },
  standby: {
    schema: { type: ["boolean", "object"] },
    expected: 'true, false, or an object like {"afterMs": 60000}',
    description: "Copies the volumes to a second member, which takes over if the " +
      "first member fails. It needs `--isolate`.",
    default: false,
    isApplicationOnly: true,
    fields: STANDBY_FIELDS,
    isInPlace: true,
  },
  image: {
    ...IMAGE_SOURCE_FIELD,
    description: "A container image that is the whole application; it needs `--isolate`.",
  },
  runtime: {
    ...IMAGE_SOURCE_FIELD,
    description: "A container image that replaces the host's system directories for your files; " +
      "it needs `--isolate`.",
  },
  users: {
    ...oneOf("image", "one"),
    description: 'With `image`: `"image"` gives it the image\'s own users and file owners, on ' +
      'members with `--user-pool`. With `"one"`, a single user owns every file.',
    default: "one",
    isApplicationOnly: true,
  },
  ephemeral: {
    ...strings('absolute paths in the image, like ["/var/cache"]', {
      items: { type: "string", pattern: "^/" },
    }),
    description: "With `image`: the paths of `VOLUME` whose files may be lost at every restart.",
    default: [],
    isApplicationOnly: true,
  },
  install: {
    ...HOOK,
    description: "Runs on every member, in a fresh copy of the files, such as `npm ci`.",
  },
  build: {
    ...HOOK,
    schema: { ...HOOK.schema, type: ["string", "array", "object"] },
    expected: `${HOOK.expected}, or an object with "command" and "outputs"`,
    description: "Runs after `install`, and in `muster dev` after every change.",
    fields: BUILD_FIELDS,
  },
  migrate: {
    ...HOOK,
    description: "Runs on one member, at most once, before any program is switched.",
  },
  hookTimeoutMs: {
    ...milliseconds(1, HOOK_MAX_MS),
    description: "The time limit for each of `install`, `build` and `migrate`.",
    default: 600_000,
    isApplicationOnly: true,
    isInPlace: true,
  },
  queues: {
    ...declarations("queue"),
    description: "The queues that a deploy creates or updates, by name.",
    fields: typed(
      fieldsOf(QUEUE_OPERATIONS.create.request)["options"] as JsonObject,
      withQueueDefaults(QUEUE),
    ),
    isInPlace: true,
  },
  schedules: {
    ...declarations("schedule"),
    description: "The schedules that a deploy sets, by name; it deletes those that you remove.",
    fields: typed(
      fieldsOf(QUEUE_OPERATIONS["schedule-set"].request)["options"] as JsonObject,
      SCHEDULE,
    ),
    isInPlace: true,
  },
  environments: {
    schema: {
      type: "object",
      propertyNames: APP_NAME.schema,
      additionalProperties: { type: "object" },
    },
    expected: 'objects with lowercase names, like {"staging": {}}',
    description: "For each environment, what `muster deploy --environment` changes in this file.",
    isApplicationOnly: true,
  },
  environmentOf: {
    ...APP_NAME,
    description: "The application that this is an environment of; `--environment` sets it.",
    isApplicationOnly: true,
  },
};

/** The fields that an environment cannot change. */
export const UNPATCHED_FIELDS: readonly string[] = [
  "name",
  "environments",
  "environmentOf",
  "$schema",
];

/** The JSON Schema of `services.json`, as the text of a file. */
export function servicesSchemaText(): string {
  const file = objectSchema(APPLICATION_FIELDS);
  const patched = Object.entries<Field>(APPLICATION_FIELDS)
    .filter(([name]) => !UNPATCHED_FIELDS.includes(name));
  const { environments } = file["properties"] as { environments: JsonObject };
  environments["additionalProperties"] = patchSchema(objectSchema(Object.fromEntries(patched)));
  // Only without `image` must a program have `command` or `static`.
  const { programs } = file["properties"] as { programs: JsonObject };
  const { allOf, ...program } = programs["additionalProperties"] as JsonObject;
  programs["additionalProperties"] = program;
  const withCommands = { type: "object", additionalProperties: { type: "object", allOf } };
  const schema = {
    $schema: "http://json-schema.org/draft-07/schema#",
    title: "Muster's services.json",
    ...file,
    if: { properties: { image: true }, required: ["image"] },
    else: { properties: { programs: withCommands } },
  };
  return `${JSON.stringify(schema, null, 2)}\n`;
}
