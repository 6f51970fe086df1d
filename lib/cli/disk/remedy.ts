/** Chooses the command that frees each use of a disk. */
import type { DiskRow, VolumeView } from "../../hosting/apps/protocol/mod.ts";

/** How to free the space of a row. */
export interface Remedy {
  /** The command, if there is one. A word in capitals is for the operator to fill in. */
  readonly command?: string;
  /** Set if it deletes something that no deploy brings back, or stops the application. */
  readonly deletesData?: true;
  /** What else to do, or why there is no command. */
  readonly note?: string;
}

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
  // Without the flags, a pasted command would delete from another cluster.
  const flags = situation.clusterFlags.map((word) => ` ${quoted(word)}`).join("");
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
      return { command: "muster deploy", note: 'without "standby"; leaves a previous copy' };
    case "previous":
      return deleting(`muster volume delete ${app}/${name} --previous ${here}`);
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

function volumeRemedy({ apps: [app], name }: DiskRow, situation: Situation): Remedy {
  const { member, rows, volumes } = situation;
  const here = `--node ${nodeWord(situation)}`;
  const view = volumes.find((each) => each.app === app && each.name === name);
  const state = view?.copies.find((copy) => copy.member.id === member.id)?.state;
  const deletion = `muster volume delete ${app}/${name}`;
  if (state === "old") return { ...deleting(`${deletion} ${here}`), note: "an old copy" };
  // An unclaimed copy may be the only one, and wait for `muster volume adopt`.
  if (view === undefined || state !== "current") return { command: `muster volume list ${app}` };
  if (view.path === null) return { ...deleting(deletion), note: "not in use; on every host" };
  const isDatabase = rows.some(({ kind, apps }) => kind === "wal" && apps[0] === app);
  if (isDatabase) return deleting(`muster postgres drop ${app} NAME`);
  // Deleting a file from one copy would break a program that replicates itself.
  if (view.kind === "copies") return { note: "delete data through its program" };
  return deleting(`muster exec ${app} ${here} -- rm ${quoted(view.path)}/FILE`);
}

function deleting(command: string): Remedy {
  return { command, deletesData: true };
}

function nodeWord({ member }: Situation): string {
  return quoted(member.name);
}

function quoted(word: string): string {
  return /^[\w./:,@-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
