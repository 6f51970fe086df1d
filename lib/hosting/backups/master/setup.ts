import { posix } from "node:path";
import { badRequest, ClusterError, isLive, isWithin, messageOf } from "../../../base/core/mod.ts";
import { DEFAULT_RETENTION, NO_RUNS, scheduleOf } from "../backups_table.ts";
import { BACKUP_INTERVAL_MS, KEPT_ADDRESSES } from "../limits.ts";
import {
  type BackupRequest,
  type RepositoryAccess,
  shownAddress,
  type TaskResults,
} from "../protocol/mod.ts";
import { isFault, TAG, tagsOf } from "../repository/mod.ts";
import { EXPOSED } from "../status.ts";
import { deleteUnusedCredentials, storeRepository } from "./credentials.ts";
import type { Recovery } from "./recovery.ts";
import {
  type BackupsDependencies,
  membersOf,
  Session,
  storedRepository,
  write,
} from "./session.ts";
import type { Task } from "./tasks.ts";

/** Checks a repository on every member that may vote, and only then stores it. */
export async function setUp(
  dependencies: BackupsDependencies,
  task: Task,
  request: BackupRequest<"setup">,
  recovery: Recovery,
): Promise<TaskResults["setup"]> {
  if (request.access !== undefined) await recovery.beginWith(task, request.access);
  const { settings, lastSchedule } = (await dependencies.table.read()).record;
  const before = settings ?? lastSchedule;
  const keepArchiveMs = request.keepArchiveMs ?? before?.keepArchiveMs;
  const schedule = {
    everyMs: request.everyMs ?? before?.everyMs ?? BACKUP_INTERVAL_MS,
    keep: { ...DEFAULT_RETENTION, ...before?.keep, ...request.keep },
    ...keepArchiveMs !== undefined && { keepArchiveMs },
  };
  if (request.access === undefined) {
    if (settings === null) throw badRequest("The first backups setup needs a repository");
    await write(dependencies, { settings: { ...settings, ...schedule } });
    return { members: [] };
  }
  const stored = await storedRepository(dependencies).catch(() => undefined);
  const isSame = settings?.repository === shownAddress(request.access.repository);
  const given = { ...isSame && stored?.access, ...request.access };
  if (stored?.isExposed && stored.access.password === given.password) throw badRequest(EXPOSED);
  const found = await openRepository(dependencies, task, given, request.isNew === true);
  if (found === undefined) return { needsPassword: true, members: [] };
  const { id, knownHosts } = found;
  if (stored?.isExposed && id === settings?.id) throw badRequest(EXPOSED);
  if (id !== settings?.id && recovery.pending.length > 0) {
    throw badRequest(
      "This cluster is still being restored from another repository: see muster status",
    );
  }
  const access = { ...given, ...knownHosts && { knownHosts } };
  const members = await prove(await Session.open(dependencies, task, access), id);
  const fields = { ...id !== settings?.id && NO_RUNS, addresses: usedAddresses(dependencies) };
  await storeRepository(dependencies, access, { id, ...schedule }, fields);
  return { members };
}

/** Ends backups. */
export async function turnOff(
  dependencies: BackupsDependencies,
  recovery: Recovery,
): Promise<TaskResults["off"]> {
  const { settings } = (await dependencies.table.read()).record;
  if (dependencies.hold.isHeld && recovery.pending.length > 0) {
    throw badRequest("This cluster is still being restored from the repository: see muster status");
  }
  if (settings !== null) {
    const lastSchedule = scheduleOf(settings);
    const addresses = usedAddresses(dependencies);
    await write(dependencies, { ...NO_RUNS, settings: null, lastSchedule, addresses });
  }
  await deleteUnusedCredentials(dependencies);
  return {};
}

/** The addresses at which this cluster has had a repository, latest first. */
function usedAddresses({ table }: BackupsDependencies): string[] {
  const { settings, addresses = [] } = table.copy.record;
  const current = settings ? [normalized(settings.repository)] : [];
  return [...new Set([...current, ...addresses])].slice(0, KEPT_ADDRESSES);
}

function normalized(address: string): string {
  return posix.normalize(`${shownAddress(address)}/`);
}

/** Opens or creates a repository. Without a password, it only checks that there is none yet. */
async function openRepository(
  dependencies: BackupsDependencies,
  task: Task,
  access: RepositoryAccess,
  isNew: boolean,
): Promise<{ id: string; knownHosts: string } | undefined> {
  const { repository, password } = access;
  const down = membersOf(dependencies).find(({ id, state }) =>
    !isLive(state) && dependencies.keys.mayVote(id)
  );
  if (down) throw badRequest(`${down.name} must check the repository too: start it, or remove it`);
  if (isWithin(posix.normalize(repository), posix.dirname((await dependencies.host()).directory))) {
    throw badRequest("A repository in the data directory would be lost with it");
  }
  const session = await Session.open(dependencies, task, {
    password: crypto.randomUUID(),
    ...access,
  });
  const wasUsed = usedAddresses(dependencies).includes(normalized(repository));
  try {
    for (const each of session.voters) {
      const { versionProblem } = await session.ask(each, { op: "describe" });
      // An old restic is tolerated for a repository that the cluster has used, so that working
      // backups can still get new credentials.
      if (versionProblem && !wasUsed) throw new Error(`on ${each.name}, ${versionProblem}`);
    }
    return await session.restic.identify().catch(async (error) => {
      if (!isFault(error, "absent")) throw error;
      if (wasUsed && !isNew) {
        throw new Error(
          `this cluster has used it before, but ${dependencies.node.self.name} finds none there now. ` +
            "Check that its storage is mounted, or give --new to start again with an empty one",
        );
      }
      if (password === undefined) return undefined;
      task.tell("creating the repository");
      await session.restic.init();
      return await session.restic.identify();
    });
  } catch (error) {
    if (!isFault(error, "password")) throw unusable(messageOf(error));
    throw badRequest(
      `That repository exists, and ${password ? "has another" : "needs its"} password: set ` +
        "RESTIC_PASSWORD to that",
    );
  }
}

/** Each member writes a snapshot that the master must see. A held cluster only reads. */
async function prove(session: Session, id: string): Promise<string[]> {
  const { dependencies: { cluster, hold }, voters, restic } = session;
  const tags = [TAG, ...tagsOf({ cluster, run: 1, part: "probe" })];
  const job = { op: "prove", ...!hold.isHeld && { tags } } as const;
  const shared = "Every member that may vote must see the same repository, so a path must be a " +
    "mount that they share";
  const proofs = [];
  for (const member of voters) {
    const ask = () => session.ask(member, job, `checking it on ${member.name}`);
    const proof = await session.whenUnlocked(ask, 0).catch((error) => {
      throw unusable(messageOf(error) + (isFault(error, "absent") ? `. ${shared}` : ""));
    });
    proofs.push({ ...proof, name: member.name });
  }
  const seen = await restic.snapshots();
  const other = proofs.find(({ id: own, snapshot }) =>
    own !== id || (snapshot !== undefined && !seen.some((each) => each.id.startsWith(snapshot)))
  );
  if (other !== undefined) throw unusable(`${other.name} has another at that address. ${shared}`);
  return voters.map(({ name }) => name).sort();
}

function unusable(why: string): ClusterError {
  return new ClusterError("FAILED", `Cannot use that repository: ${why}`);
}
