/** Suggests a command that frees the space of each row in the report of `muster disk`. */
import { shellWord } from "../../../base/core/mod.ts";
import {
  type DiskRow,
  hasCurrentCopy,
  leftCopyOf,
  returnedCopyOf,
  type VolumeView,
} from "../../../hosting/apps/protocol/mod.ts";

/** How to free the space of a row. */
export interface Remedy {
  /** The command, if there is one. A word in capitals is for the operator to fill in. */
  readonly command?: string;
  /** Set if it deletes something that no deploy brings back, or stops the application. */
  readonly deletesData?: true;
  /** What else to do, or why there is no command. */
  readonly note?: string;
}

const MISSED_WRITES = "may have writes that a failover missed";

/** What a remedy depends on besides its row. */
export interface Situation {
  /** The member that has the row. */
  readonly member: { readonly id: string; readonly name: string };
  /** All rows of that disk. */
  readonly rows: readonly DiskRow[];
  /** The master's list of volumes; empty if there is no master. */
  readonly volumes: readonly VolumeView[];
  /** The flags that have chosen the cluster, with their values. */
  readonly clusterFlags: readonly string[];
}

/** The remedy for one row. */
export function remedyOf(row: DiskRow, situation: Situation): Remedy {
  const remedy = remedyByKind(row, situation);
  if (remedy.command === undefined) return remedy;
  // Without the cluster's flags, a pasted command could delete from another cluster. They go before
  // any ` -- `, since what follows it belongs to another program.
  const flags = situation.clusterFlags.map((word) => ` ${shellWord(word)}`).join("");
  return { ...remedy, command: remedy.command.replace(/(?= -- )|$/, () => flags) };
}

function remedyByKind(row: DiskRow, situation: Situation): Remedy {
  const { apps: [app, ...others], name, count = 0 } = row;
  const here = `--node ${nodeWord(situation)}`;
  const shared = others.length > 0 && { note: `and ${others.join(", ")}` };
  const undeploy = { ...deleting(`muster undeploy ${app}`), note: "stops it on every host" };
  switch (row.kind) {
    case "volume":
      return volumeRemedy(row, situation);
    case "wal":
      return { command: `muster postgres set ${app} max_wal_size=SIZE`, note: "shrinks over time" };
    case "wal-archive":
      return { command: `muster postgres status ${app}`, note: "expires" };
    case "standby":
      return lastCopyRemedy(row, situation) ??
        { command: "muster deploy", note: 'without "standby"; leaves a previous copy' };
    case "previous":
      return lastCopyRemedy(row, situation) ?? previousRemedy(row, situation);
    case "image":
      return shared ? { ...undeploy, note: `${shared.note}; stops them on every host` } : undeploy;
    case "old-images":
      return { command: `muster prune ${app}`, ...shared };
    case "releases":
      if (count === 0) return { note: "an unused upload, deleted after an hour" };
      return count > 1 ? { command: `muster prune ${app}` } : undeploy;
    case "layer":
      if (name === undefined) return { note: "deleted when its command ends" };
      return deleting(`muster restart ${app}/${name} ${here}`);
    case "home":
      return deleting(`muster prune ${app} --caches ${here}`);
    case "logs":
      return deleting(`muster prune ${app} --logs ${here}`);
    case "temporary":
      return { note: "for deploys, backups and standbys" };
    case "backups":
      return { note: "shrinks as backups expire" };
    case "state":
      return { note: "keys, jobs and the Raft log" };
    case "reserve":
      return { note: "keeps the node running on a full disk" };
    default:
      return {};
  }
}

/** The volumes that a row belongs to. A standby's row has no name, and covers them all. */
function viewsOf({ apps: [app], name }: DiskRow, { volumes }: Situation): VolumeView[] {
  return volumes.filter((each) => each.app === app && each.name === (name ?? each.name));
}

/** A remedy that deletes nothing, if the copy in use is unreachable and this may be the last. */
function lastCopyRemedy(row: DiskRow, situation: Situation): Remedy | undefined {
  const views = viewsOf(row, situation);
  if (views.length > 0 && views.every(hasCurrentCopy)) return undefined;
  return { command: `muster volume list ${row.apps[0]}`, note: "may be the only copy left" };
}

function previousRemedy(row: DiskRow, situation: Situation): Remedy {
  const flags = `--previous --node ${nodeWord(situation)}`;
  const remedy = deleting(`muster volume delete ${row.apps[0]}/${row.name} ${flags}`);
  const hasMissedWrites = viewsOf(row, situation)
    .some((view) => returnedCopyOf(view)?.member.id === situation.member.id);
  return hasMissedWrites ? { ...remedy, note: MISSED_WRITES } : remedy;
}

function volumeRemedy(row: DiskRow, situation: Situation): Remedy {
  const { apps: [app], name } = row;
  const { member, rows } = situation;
  const here = `--node ${nodeWord(situation)}`;
  const [view] = viewsOf(row, situation);
  const state = view?.copies.find((copy) => copy.member.id === member.id)?.state;
  const deletion = `muster volume delete ${app}/${name}`;
  if (state === "old") {
    const note = view && leftCopyOf(view)?.member.id === member.id ? MISSED_WRITES : "an old copy";
    return lastCopyRemedy(row, situation) ?? { ...deleting(`${deletion} ${here}`), note };
  }
  // A copy that the master does not count as current may still be the only one, and be waiting for
  // `muster volume adopt`. So suggest no deletion.
  if (view === undefined || state !== "current") return { command: `muster volume list ${app}` };
  if (view.path === null) {
    return { ...deleting(deletion), note: "not deployed; deletes its last copy, on every host" };
  }
  const isDatabase = rows.some(({ kind, apps }) => kind === "wal" && apps[0] === app);
  if (isDatabase) return deleting(`muster postgres drop ${app} NAME`);
  // Any volume may hold a database, which deleting one file would destroy.
  return {
    command: `muster exec ${app} ${here} -- du -h -d 1 ${shellWord(view.path)}/`,
    note: "shows what is large; delete data through its program",
  };
}

function deleting(command: string): Remedy {
  return { command, deletesData: true };
}

function nodeWord({ member }: Situation): string {
  return shellWord(member.name);
}
