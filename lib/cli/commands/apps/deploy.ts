import {
  type Application,
  imagesOf,
  needsProxyPort,
  outputsOf,
  overlaps,
} from "../../../hosting/apps/config/mod.ts";
import {
  ChangedFile,
  type Entry,
  type FilesRequest,
  indexNotes,
  type Packed,
  staticDirectories,
  Transfer,
} from "../../../hosting/apps/files/mod.ts";
import {
  type AppOperations,
  type Changes,
  type DeployPlan,
  FILES_SERVICE,
  haveSameDigests,
  MESSAGE_CHARACTERS,
} from "../../../hosting/apps/protocol/mod.ts";
import { ClusterError, type JsonObject, messageOf, type Sendable } from "../../../base/core/mod.ts";
import { openStream, type Stream } from "../../../base/streams/mod.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import type { CommandContext } from "../../context.ts";
import { UsageError } from "../../exit_code.ts";
import { DRY_RUN_FILES, LEFT_OUT_NAMES, UPLOAD_TRIES } from "./limits.ts";
import { formatBytes } from "../../terminal/mod.ts";
import { AppSession } from "./app_session.ts";
import { changesLines, counted, keptLines, unguardedError } from "./app_text.ts";
import {
  environmentIn,
  environmentNotes,
  type Environments,
  environmentWarnings,
  showMergedFile,
} from "./environment.ts";
import { ignoreWarnings } from "./ignore_warnings.ts";
import { LocalFiles } from "./local_files.ts";
import { checkProxyPorts } from "./proxy_check.ts";
import { ByteProgress } from "./byte_progress.ts";
import { type ImageOptions, imageOptions } from "./image_flags.ts";
import type { PreparedImages } from "./deploy_image.ts";

type Member = DeployPlan["members"][number];

/** The files of a release. */
export type ReleaseSource =
  & Pick<LocalFiles, "application" | "pack" | "saveCache">
  & Partial<Pick<LocalFiles, "literalEnv">>
  & Environments;

/** What the flags of a deploy say. */
export interface DeployOptions {
  readonly message: string;
  readonly choices: { readonly approve: string[]; readonly volumeOn?: string };
  readonly isForced: boolean;
  readonly isDryRun: boolean;
  readonly images?: ImageOptions;
}

/** A release that the master has planned, with all that its upload needs. */
export interface PlannedRelease {
  /** What the `plan` and `deploy` requests have in common. */
  readonly request:
    & { readonly application: JsonObject; readonly restartsAll?: true }
    & DeployOptions["choices"];
  /** The master's answer. */
  readonly plan: DeployPlan;
  /** The files, including the image's layers. */
  readonly packed: Packed;
  /** The images, if the application has any. */
  readonly prepared: PreparedImages | undefined;
}

/** Runs `muster deploy`, and returns its exit code. */
export async function deploy(args: ParsedArguments, context: CommandContext): Promise<number> {
  const message = messageIn(args);
  const approve = args.texts("approve");
  const wanted = args.text("volume-on");
  const choices = { approve, ...wanted !== undefined && { volumeOn: wanted } };
  const local = await LocalFiles.open(
    args.positionals[0] ?? ".",
    context,
    environmentIn(args, context),
  );
  const images = imageOptions(args, local);
  await using session = await AppSession.open(args, context);
  const options = {
    message,
    choices,
    isForced: args.isOn("force"),
    isDryRun: args.isOn("dry-run"),
    images,
  };
  return await session.report(
    local.application.name,
    () => deployRelease(session, context, local, options),
  );
}

/** Plans, uploads and rolls out a release. Except in a dry run, it throws unless it goes live. */
export async function deployRelease(
  session: AppSession,
  context: CommandContext,
  local: ReleaseSource,
  { message, choices, isForced, isDryRun, images }: DeployOptions,
): Promise<void> {
  const wanted = { ...local.application, ...images?.override };
  let request: PlannedRelease["request"] = { application: wanted, ...choices };
  if (isDryRun) showMergedFile(session, local);
  let plan = await session.ask({ op: "plan", ...request }).catch((error) => {
    // A master of 0.8.0 would refuse `literalEnv`, so only one that misses it gets it.
    const { literalEnv } = local;
    if (!literalEnv?.length || !ClusterError.from(error).details?.["hasForeignSyntax"]) throw error;
    request = { ...request, application: { ...wanted, literalEnv } };
    return session.ask({ op: "plan", ...request });
  });
  // Take `after` from the first plan, so that the master also detects a conflicting rollout that
  // starts during the pull or build.
  const { after } = plan;
  let packed = await local.pack(session.signal);
  await using cleanup = new AsyncDisposableStack();
  let prepared: PreparedImages | undefined;
  const named = imagesOf(wanted);
  if (images !== undefined && named.length > 0) {
    const { prepareImages } = await import("./deploy_image.ts");
    const holders = holdersOf(session, plan);
    const planned = { ...images, session, context, request, plan, holders, isDryRun };
    prepared = await prepareImages(named, planned, cleanup);
    packed = prepared.addTo(packed);
    // Plan again, now that `services.json` can be checked against the image's settings.
    plan = await session.ask({ op: "plan", ...request, ...prepared.fields });
  }
  if (plan.kept !== undefined && isForced) request = { ...request, restartsAll: true };
  if (plan.kept !== undefined && isDryRun) {
    plan = await session.ask({ op: "plan", ...request, ...prepared?.fields, files: packed.files });
  }
  const release = { request, plan: { ...plan, after }, packed, prepared };
  const notes = reportPlan(session, local, plan, packed);
  if (isUpToDate(release) && !isForced) {
    session.facts["unchanged"] = true;
    if (plan.unguarded && !isDryRun) throw unguardedError(plan.unguarded);
    session.say(`Release ${plan.live?.number} is up to date; --force deploys it again`);
    await session.sayOverrides(plan.app);
    await checkPorts(session, [{ local, plan }]);
    return isDryRun ? undefined : await local.saveCache(packed.cache);
  }
  if (isDryRun) {
    return await describe(session, plan, packed, outputsOf(local.application));
  }
  const uploaded = await uploadRelease(session, context, local, release, message);
  // A firewall may also be why a hook or program did not reach its database.
  await session.rollOut({ op: "deploy", ...uploaded })
    .finally(() => checkPorts(session, [{ local, plan }]));
  // The deploy has succeeded, so a failure to fetch these notes must not fail the command.
  const built = await builtSiteNotes(session, plan, local.application).catch(() => []);
  for (const note of built.filter((each) => !notes.includes(each))) {
    notes.push(note);
    session.say(`Note: ${note}`);
  }
}

/** Whether the cluster already runs exactly this release. */
function isUpToDate(
  { plan: { isCurrent, live }, packed, prepared }: PlannedRelease,
): boolean {
  const uploaded = live?.built?.uploaded ?? live?.files.id;
  return isCurrent && uploaded === packed.files.id &&
    haveSameDigests(live ?? {}, prepared?.fields ?? {});
}

/** Uploads a release, and returns the request that deploys it. */
export async function uploadRelease(
  session: AppSession,
  context: CommandContext,
  local: ReleaseSource,
  { request, plan, packed, prepared }: PlannedRelease,
  message: string,
): Promise<AppOperations["deploy"][0]> {
  if (packed.gitIgnored.length + packed.despiteGit.length > 0) {
    const live = await liveEntries(session, plan).catch(() => undefined);
    session.warn(ignoreWarnings(packed, live ?? []));
  }
  const saved = local.saveCache(packed.cache);
  const members = prepared?.holders ?? plan.members;
  const source = await upload(session, context, { ...plan, members }, packed).catch(
    async (error) => {
      await saved;
      // The file may have changed without its times, in which case the cache is wrong.
      if (error instanceof ChangedFile) await local.saveCache({});
      throw error;
    },
  );
  const { volumeOn, after } = plan;
  const { files } = packed;
  // The master must not pick another member than the one that the notes have named.
  const chosen = { ...request, ...volumeOn && { volumeOn }, ...prepared?.fields };
  await saved;
  return { files, source, after, message, ...chosen };
}

/** Checks the proxy ports if one of these releases needs them. All applications share those. */
export async function checkPorts(
  session: AppSession,
  releases: readonly { readonly local: ReleaseSource; readonly plan: DeployPlan }[],
): Promise<void> {
  const needy = releases.find(({ local }) => needsProxyPort(local.application));
  if (needy !== undefined) await checkProxyPorts(session, needy.plan);
}

/** Prints the notes, warnings and size of a release. Returns the JSON report's array of notes. */
function reportPlan(
  session: AppSession,
  local: ReleaseSource,
  plan: DeployPlan,
  packed: Packed,
): string[] {
  const { files } = packed;
  const notes = [...environmentNotes(local, plan), ...plan.notes, ...packed.notes];
  session.facts["notes"] = notes;
  for (const note of notes) session.say(`Note: ${note}`);
  session.warn(plan.warnings);
  session.warn(environmentWarnings(local, plan));
  sayLeftOut(session, packed);
  session.sayDetail(`${plan.app}: ${counted(files.count, "file")}, ${formatBytes(files.bytes)}`);
  sayHostLoss(session, plan);
  return notes;
}

function sayHostLoss(session: AppSession, { hostLoss }: DeployPlan): void {
  session.facts["hostLoss"] = hostLoss;
  for (const line of hostLoss.effects) session.say(line);
  const advice = hostLoss.advice.filter((line) => !hostLoss.effects.includes(line));
  for (const line of advice) session.say(`  ${line}`);
}

/**
 * Notes about static sites without an index page. A build on the members may generate that page, so
 * this reads the manifest of the live release instead of the local files.
 */
async function builtSiteNotes(
  session: AppSession,
  plan: DeployPlan,
  application: Application,
): Promise<string[]> {
  if (outputsOf(application).length === 0 || staticDirectories(application).length === 0) return [];
  const { releases } = await session.ask({ op: "show", app: plan.app });
  const live = releases.find(({ number }) => number === plan.release);
  const entries = live && await liveEntries(session, { ...plan, live });
  return entries === undefined ? [] : indexNotes(application, entries);
}

/** Names what the default rules left out, since a program may miss it. */
export function sayLeftOut(session: AppSession, { leftOut }: Packed): void {
  session.facts["leftOut"] = { count: leftOut.length, paths: leftOut.slice(0, DRY_RUN_FILES) };
  if (leftOut.length === 0) return;
  const more = leftOut.length - LEFT_OUT_NAMES;
  const names = leftOut.slice(0, LEFT_OUT_NAMES).join(", ") + (more > 0 ? ` and ${more} more` : "");
  session.say(`Left out by default: ${names}; to send one, add !PATH to .musterignore`);
}

/** The first line of `--message`, so that a whole commit message can be passed. */
export function messageIn(args: ParsedArguments): string {
  const [line = ""] = (args.text("message") ?? "").trim().split(/[\r\n]/);
  if (line.length <= MESSAGE_CHARACTERS) return line.replace(/\p{Cc}/gu, " ");
  throw new UsageError(`Invalid --message: expected at most ${MESSAGE_CHARACTERS} characters`);
}

/** The members that may have the files. The one connected to is first: it saves a hop. */
export function holdersOf({ client }: AppSession, { members }: DeployPlan): Member[] {
  const rank = ({ name }: Member) => name === client.member ? 0 : 1;
  return members.filter(({ isTrusted, isAway }) => isTrusted && !isAway)
    .sort((one, other) => rank(one) - rank(other));
}

function openFiles({ client, signal }: AppSession, { id: node }: Member, body: Sendable): Stream {
  const request = { service: FILES_SERVICE.name, body, node };
  return openStream({ signal }, (options) => client.call({ ...request, ...options }));
}

/** Sends one member what it lacks, trying others if it fails. Returns that member's id. */
export async function upload(
  session: AppSession,
  context: CommandContext,
  plan: DeployPlan,
  packed: Packed,
): Promise<string> {
  const members = holdersOf(session, plan);
  const { clock } = context.ports();
  let sentBytes = 0;
  for (let tries = 0;; tries++) {
    const member = members[tries % members.length];
    if (member === undefined) {
      throw new ClusterError("UNAVAILABLE", "No member that accepts deploys is up: see --deploys");
    }
    const earlierBytes = sentBytes;
    using line = new ByteProgress(session, context, "upload", `Uploading to ${member.name}`);
    const progress = (bytes: number, leftBytes: number) => {
      sentBytes = earlierBytes + bytes;
      line.update(bytes, bytes + leftBytes);
    };
    try {
      const siblings = plan.image?.siblings;
      const body: FilesRequest = {
        op: "upload",
        app: plan.app,
        files: packed.files,
        ...siblings && { siblings },
      };
      await using stream = openFiles(session, member, body);
      const transfer = new Transfer({ send: stream.send, incoming: stream }, clock, member.name);
      await transfer.supply(packed.read, progress);
      await stream.result;
      line[Symbol.dispose]();
      session.facts["upload"] = { member: member.name, bytes: sentBytes };
      session.sayDetail(`Uploaded ${formatBytes(sentBytes)} to ${member.name}`);
      return member.id;
    } catch (error) {
      // The plan may list a member that no longer accepts deploys, or never did.
      const shouldRetry = error instanceof ClusterError && !session.signal.aborted &&
        (error.retryable || error.code === "NOT_SUPPORTED");
      if (!shouldRetry || tries + 1 >= UPLOAD_TRIES) throw error;
      line[Symbol.dispose]();
      session.say(`The upload to ${member.name} failed, trying again: ${messageOf(error)}`);
    }
  }
}

/** Prints what a deploy would change. Only the build can tell that of its `outputs`. */
async function describe(
  session: AppSession,
  plan: DeployPlan,
  packed: Packed,
  outputs: readonly string[],
): Promise<void> {
  const live = await liveEntries(session, plan);
  session.warn(ignoreWarnings(packed, live ?? []));
  const isInput = ([path]: Entry) => !outputs.some((output) => overlaps(path, output));
  const files = changesBetween(live?.filter(isInput) ?? [], packed.entries.filter(isInput));
  // The report has the same remarks as strings.
  const { remarks: _remarks, ...shown } = plan;
  session.facts["plan"] = { ...shown, files };
  const lines = [
    ...live === undefined ? ["No member has the live release's files to compare with"] : [],
    ...changesLines("Files", files, DRY_RUN_FILES),
    ...changesLines("Programs", plan.programs),
    ...keptLines(plan.kept),
    ...changesLines("Queues", plan.queues),
    ...plan.queues.removed.length > 0 ? ["  A removed queue is kept, with its jobs"] : [],
    ...changesLines("Schedules", plan.schedules),
    `Release ${plan.release} would go to:`,
    ...plan.members.map(({ name, programs, isAway }) =>
      `  ${name}${isAway ? " (away)" : ""}: ${programs.join(", ") || "no programs"}`
    ),
  ];
  for (const line of lines) session.say(line);
}

/** The live release's manifest; `undefined` if no member supplies it, as after a restore. */
async function liveEntries(session: AppSession, plan: DeployPlan): Promise<Entry[] | undefined> {
  if (plan.live === null) return [];
  const body: FilesRequest = { op: "list", app: plan.app, files: plan.live.files };
  for (const member of holdersOf(session, plan)) {
    try {
      return (await Array.fromAsync(openFiles(session, member, body))).flat() as unknown as Entry[];
    } catch (error) {
      if (!ClusterError.from(error).retryable) throw error;
    }
  }
  return undefined;
}

/** Directories count only if they are empty, and end in a slash. */
function changesBetween(before: readonly Entry[], after: readonly Entry[]): Changes {
  const byPath = (entries: readonly Entry[]) =>
    new Map(entries.flatMap((entry, at) => {
      if (entry[1] !== "directory") return [[entry[0], entry.join()]];
      const path = `${entry[0]}/`;
      return entries[at + 1]?.[0].startsWith(path) ? [] : [[path, entry.join()]];
    }));
  const [old, now] = [byPath(before), byPath(after)];
  const paths = [...now.keys()];
  return {
    added: paths.filter((path) => !old.has(path)),
    changed: paths.filter((path) => old.has(path) && old.get(path) !== now.get(path)),
    removed: [...old.keys()].filter((path) => !now.has(path)),
  };
}
