import { CLUSTER_FLAG } from "../../arguments/flag_values.ts";
import type { Flag } from "../../arguments/flags.ts";
import type { Command } from "../../command.ts";
import { execCommand } from "../apps/mod.ts";
import { EXIT, UsageError } from "../../exit_code.ts";
import { copyCommand } from "./copy.ts";
import { create, update } from "./deploy.ts";
import { detachCommand } from "./detach.ts";
import { dropCommand } from "./drop.ts";
import { FLAGS } from "./flags.ts";
import { importCommand } from "./import.ts";
import { linkCommand } from "./link.ts";
import { restoreCommand } from "./restore.ts";
import { set } from "./set.ts";
import { statusCommand } from "./status.ts";
import { switchoverCommand } from "./switchover.ts";
import { unlinkCommand } from "./unlink.ts";
import { PYTHON } from "../../../hosting/postgres/mod.ts";

const ON_FLAG: Flag = {
  name: "on",
  value: "KEY=VALUE",
  isRepeatable: true,
  summary: "keep the copies on members with this tag",
};

/** `muster postgres …`: PostgreSQL with replication and failover. */
export const postgresCommand: Command = {
  name: "postgres",
  summary: "run PostgreSQL with replication and failover",
  usage: ["postgres COMMAND [ARGUMENTS] [FLAGS]"],
  flags: [],
  details: "A database is an application with a copy on each of several members. If the " +
    "primary's host fails, another copy takes over, and no acknowledged commit is lost. It " +
    "needs a secured cluster, and the packages postgresql, patroni and python3-etcd.",
  examples: [
    ["muster postgres create db", "three copies"],
    ["muster postgres link db shop", "sets the secret DATABASE_URL of shop"],
  ],
  arguments: [0, 0],
  subcommands: {
    create: () => Promise.resolve(createCommand),
    link: () => Promise.resolve(linkCommand),
    unlink: () => Promise.resolve(unlinkCommand),
    detach: () => Promise.resolve(detachCommand),
    status: () => Promise.resolve(statusCommand),
    shell: () => Promise.resolve(shellCommand),
    import: () => Promise.resolve(importCommand),
    copy: () => Promise.resolve(copyCommand),
    drop: () => Promise.resolve(dropCommand),
    restore: () => Promise.resolve(restoreCommand),
    switchover: () => Promise.resolve(switchoverCommand),
    set: () => Promise.resolve(setCommand),
    update: () => Promise.resolve(updateCommand),
  },
  run: () => Promise.resolve(EXIT.usage),
};

const createCommand: Command = {
  name: "postgres create",
  summary: "deploy a database, and wait for its copies",
  usage: ["postgres create NAME [--copies N] [FLAGS]"],
  flags: [
    { name: "copies", value: "N", summary: "1, or from 3 to 5 (3)" },
    { name: "port", value: "PORT", summary: "its private port (15432, or a free one after it)" },
    { name: "major", value: "N", summary: "PostgreSQL's version (the newest that is installed)" },
    ON_FLAG,
    ...FLAGS,
  ],
  details: "With fewer members than copies, the remaining copies are added as members join. The " +
    "command is safe to repeat. After muster undeploy, run it with --port to start the database " +
    "again with its data.",
  examples: [["muster postgres create db", "on one host too: copies follow when hosts join"]],
  arguments: [1, 1],
  run: create,
};

const shellCommand: Command = {
  name: "postgres shell",
  summary: "run psql on the primary",
  usage: ["postgres shell DB [APP] [--node NODE]", "postgres shell DB [APP] -- [ARGUMENTS]"],
  flags: [
    { name: "node", value: "NODE", summary: "run it on this member; admin needs no quorum" },
    CLUSTER_FLAG,
  ],
  details: "Connects as the superuser, or, if you give APP, to that application's database and " +
    "in its role. APP can also be any database that the status lists. The arguments after -- go " +
    "to psql, and so does standard input.",
  examples: [
    ["muster postgres shell db shop", "a prompt"],
    ["muster postgres shell db -- -c 'select version()'", "one statement"],
  ],
  arguments: [1, Infinity],
  run(args, context) {
    const [name = "", app, ...surplus] = args.positionals.slice(0, args.beforeDashes);
    if (name === "" || surplus.length > 0 || app === "") {
      throw new UsageError("Expected a database, and at most an application, before --");
    }
    const psql = app === undefined ? ["psql"] : [...PYTHON, "admin.py", "psql", app];
    const given = args.positionals.slice(args.beforeDashes);
    const isPrompt = context.standardStreams?.().isInteractive() === true &&
      context.output.isTerminal;
    // Without ON_ERROR_STOP, psql exits with 0 even if a statement of a script fails.
    const strict = isPrompt ? [] : ["--set=ON_ERROR_STOP=1"];
    return execCommand.run({
      ...args,
      positionals: [`${name}/`, ...psql, ...strict, ...given],
      beforeDashes: 1,
      isOn: (flag) => flag === "tty" && isPrompt,
    }, context);
  },
};

const setCommand: Command = {
  name: "postgres set",
  summary: "change or list the server's settings",
  usage: ["postgres set DB [SETTING…] [FLAGS]", "postgres set DB --accept-one-copy"],
  flags: [
    { name: "accept-one-copy", summary: "let writes go on without a standby, until one is back" },
    { name: "keep-slot", value: "NAME", summary: "keep a replication slot through failovers" },
    { name: "release-slot", value: "NAME", summary: "undo that, so that the slot can be dropped" },
    ...FLAGS,
  ],
  details: "A SETTING is NAME=VALUE, and an empty value resets it. If a setting needs a restart, " +
    "the copies restart one at a time. If the change breaks a copy, it is undone.",
  examples: [
    ["muster postgres set db work_mem=16MB shared_buffers=2GB", "on all copies"],
    ["muster postgres set db", "what has been set"],
  ],
  arguments: [1, Infinity],
  run: set,
};

const updateCommand: Command = {
  name: "postgres update",
  summary: "run updated scripts and packages, or add copies",
  usage: ["postgres update DB [--copies N] [--force] [FLAGS]"],
  flags: [
    { name: "copies", value: "N", summary: "a higher number of copies, up to 5" },
    ON_FLAG,
    { name: "force", summary: "restart the copies even if nothing has changed" },
    ...FLAGS,
  ],
  details: "Restarts one copy at a time, the primary last. The data, the settings and " +
    "PostgreSQL's major version stay as they are.",
  examples: [
    ["muster postgres update db", "after an upgrade of Muster, or of the system's packages"],
  ],
  arguments: [1, 1],
  run: update,
};
