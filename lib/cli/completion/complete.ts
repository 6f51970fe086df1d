import { flagsOf, withAccess, withAddresses } from "../access/cluster_access.ts";
import type { Catalog, Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { readContexts } from "../access/contexts.ts";
import { EXIT } from "../exit_code.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import { parseFlags } from "../arguments/flags.ts";
import { COMPLETION_MS } from "../limits.ts";
import { sanitize } from "../terminal/mod.ts";
import { type ClusterAccess, withClient } from "../access/with_client.ts";
import { commandWords, flagWords, type Word } from "./known_words.ts";
import { type LastWord, readTyped } from "./typed_words.ts";
import type { WordKind } from "./usage_places.ts";
import { type JsonObject, LIST_ENTRIES, readListing } from "../../base/core/mod.ts";
import { type AppView, DEPLOYS_TAG, wholeList } from "../../hosting/apps/protocol/mod.ts";
import { QUEUE_SERVICE } from "../../messaging/queues/protocol/mod.ts";
import type { MemberView } from "../../base/wire/mod.ts";
import { askState } from "../../messaging/client/mod.ts";
import { clusterLocks, clusterPrograms } from "../../messaging/client/surveys/mod.ts";
import { readMembersView } from "../output/members_table.ts";
import { SECURITY } from "../../cluster/security/rules/operations/mod.ts";

/** The kinds that the shell completes. They are sent as an empty word with this summary. */
const OF_THE_SHELL: readonly WordKind[] = ["files", "shell commands"];
/** Characters that cannot be typed, or that would break the line. */
const UNTYPABLE = /\p{Cc}|[\u2028\u2029]/u;

/** A stand-in command with the flags for connecting to a cluster. */
const ASKING: Pick<Command, "name" | "flags"> = { name: "complete", flags: CLIENT_FLAGS };

/**
 * `muster __complete WORDS…`: prints the completions of the last word, which may be empty, as
 * `WORD<tab>SUMMARY` lines. It times out quickly and prints no errors. Returns the exit code.
 */
export async function completeWords(
  catalog: Catalog,
  typed: readonly string[],
  context: CommandContext,
): Promise<number> {
  try {
    const { last, given } = await readTyped(catalog, typed, flagsOf(ASKING as Command));
    const text = typed.at(-1) ?? "";
    for (const word of await wordsFor(last, text, given, catalog, context)) {
      const isShells = word.text === "";
      if (!isShells && (!word.text.startsWith(text) || UNTYPABLE.test(word.text))) continue;
      context.output.out(`${word.text}\t${sanitize(word.summary)}`);
    }
    return EXIT.done;
  } catch {
    return EXIT.failed;
  }
}

async function wordsFor(
  last: LastWord,
  text: string,
  given: readonly string[],
  { commands }: Catalog,
  context: CommandContext,
): Promise<Word[]> {
  if (last.is === "command") return await commandWords(last.of);
  if (last.is === "flag") return flagWords(last.command);
  const { meaning: { words, kinds }, before } = last;
  const named = await namesOf(kinds, text.slice(before.length), given, context);
  return [
    ...words.map((word) => ({ text: word, summary: "" })),
    ...kinds.includes("commands") ? await commandWords(commands) : [],
    ...named,
  ].map((word) => ({ ...word, text: before + word.text }))
    .concat(OF_THE_SHELL.filter((kind) => kinds.includes(kind)).map(ofTheShell));
}

function ofTheShell(kind: WordKind): Word {
  return { text: "", summary: kind };
}

/** Completes names from the saved logins or the cluster. */
async function namesOf(
  kinds: readonly WordKind[],
  typed: string,
  given: readonly string[],
  context: CommandContext,
): Promise<Word[]> {
  if (kinds.includes("contexts")) {
    const { contexts } = await readContexts(context);
    return Object.entries(contexts)
      .map(([text, { addresses }]) => ({ text, summary: addresses.join(", ") }));
  }
  const asks = kinds.flatMap((kind) => CLUSTER_WORDS[kind] ?? []);
  if (asks.length === 0) return [];
  const command = { ...ASKING, neverPrompts: true } as Command;
  const flags = flagsOf(command);
  const access = given.filter((flag) =>
    flags.some(({ name, value }) => value !== undefined && flag.startsWith(`--${name}=`)) &&
    // Stdin is the terminal, which the shell is reading.
    flag !== "--token=-" && !flag.startsWith("--timeout=")
  );
  const args = parseFlags(access, flags, (name) => context.environment(name));
  const { context: own, addresses, ssh } = await withAccess(command, args, context);
  await using _ssh = ssh;
  return await withClient(
    withAddresses(args, addresses),
    own,
    async (client) => {
      const asked = asks.map((ask) => ask(client, typed));
      // A cluster without applications, or a token that cannot list them, still has programs.
      await Promise.any(asked);
      return (await Promise.all(asked.map((words) => words.catch(() => [])))).flat();
    },
    { wholeMs: COMPLETION_MS },
  );
}

type Ask = (access: ClusterAccess, typed: string) => Promise<Word[]>;

/** How to fetch each kind of name. */
const CLUSTER_WORDS: Partial<Readonly<Record<WordKind, Ask>>> = {
  members: async (access) =>
    (await membersOf(access)).map((member) => ({
      text: member.name,
      summary: `${member.state}, ${member.role}, ${member.address}`,
    })),
  addresses: async (access) =>
    (await membersOf(access)).map(({ address, name }) => ({ text: address, summary: name })),
  services: async (access) => {
    const offered = (await membersOf(access))
      .flatMap(({ name, services }) => services.map((service) => ({ service, name })));
    const byService = Map.groupBy(offered, ({ service }) => service);
    return [...byService].map(([text, by]) => ({
      text,
      summary: `offered by ${by.length === 1 ? by[0]?.name : `${by.length} members`}`,
    }));
  },
  programs: async (access) => {
    const { programs } = await clusterPrograms(access);
    const byName = Map.groupBy(programs, ({ program }) => program);
    return [...byName].map(([text, of]) => ({
      text,
      summary: `on ${of.map(({ member }) => member.name).join(", ")}`,
    }));
  },
  roles: async ({ client, timeoutMs }) => {
    const { roles } = await SECURITY.call(
      { op: "role-list" },
      (service, body) => client.call({ service, body, node: client.node.id, timeoutMs }),
    );
    return Object.entries(roles).map(([text, allows]) => ({
      text,
      summary: allows.join(" "),
    }));
  },
  apps: async (access) =>
    (await deployedApps(access)).map(({ name, live }) => ({
      text: name,
      summary: live === null ? "no live release" : `release ${live}`,
    })),
  projects: async (access) => {
    const apps = await deployedApps(access);
    return [...Map.groupBy(apps, ({ project }) => project)].flatMap(([text, { length }]) =>
      text === undefined ? [] : { text, summary: `${length} deployed` }
    );
  },
  "deployed programs": async ({ client, ask, timeoutMs }) => {
    const { master, members } = readMembersView(await ask({ type: "members" }));
    // Waiting for a master would hold back the names of members, which `why` offers too.
    if (master === null || !members.some(({ tags }) => DEPLOYS_TAG in tags)) return [];
    const apps = await deployedApps({ client, timeoutMs: Math.ceil(timeoutMs / 2) });
    return apps.flatMap(({ name, placement }) =>
      placement.map(({ program, summary }) => ({ text: `${name}/${program}`, summary }))
    );
  },
  queues: (access) => queueWords(access, "list", "queues"),
  schedules: (access) => queueWords(access, "schedule-list", "schedules"),
  locks: async (access, prefix) =>
    (await clusterLocks(access, prefix)).locks.map(({ name, waiters }) => ({
      text: name,
      summary: waiters.length === 0 ? "held" : `held, ${waiters.length} wait`,
    })),
  keys: async (access, prefix) => {
    const { result } = await askState<{ entries: JsonObject[] }>(access, {
      op: "list",
      prefix,
      limit: LIST_ENTRIES,
      stale: true,
    });
    // Offer system keys only after the user has typed their `$`.
    return result.entries.map(({ key }) => ({ text: String(key), summary: "" }))
      .filter(({ text }) => prefix !== "" || !text.startsWith("$"));
  },
};

async function queueWords(
  { client, timeoutMs }: ClusterAccess,
  op: string,
  field: string,
): Promise<Word[]> {
  const reply = await readListing(
    field,
    (page) => client.call({ service: QUEUE_SERVICE, body: { op, ...page }, timeoutMs }),
  );
  const items = (reply as Record<string, { name: string }[]>)[field] ?? [];
  return items.map(({ name }) => ({ text: name, summary: "" }));
}

async function membersOf({ ask }: ClusterAccess): Promise<readonly MemberView[]> {
  return readMembersView(await ask({ type: "members" })).members;
}

async function deployedApps(
  { client, timeoutMs }: Pick<ClusterAccess, "client" | "timeoutMs">,
): Promise<readonly AppView[]> {
  const { apps } = await wholeList(
    (service, body) => client.call({ service, body, timeoutMs }),
  );
  return apps;
}
