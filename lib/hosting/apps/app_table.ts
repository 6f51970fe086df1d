import { isInteger, isJsonObject, type NodeId, utf8Bytes } from "../../base/core/mod.ts";
import {
  bad,
  CommandError,
  malformed,
  type ReplicatedTable,
  type SnapshotContents,
  type SnapshotSection,
  type TableKind,
} from "../../cluster/state/store/mod.ts";
import { copiedVolume } from "./copies/mod.ts";
import type { AppRecord, NamedMember } from "./records.ts";

/** A change of the release table. */
export type AppCommand = WriteCommand | DrainCommand;

/** A member that is drained. */
export interface Drain extends NamedMember {
  /** Set if it keeps the sites that it cannot forward. */
  readonly keepSites?: true;
}

/** Drains a member, or ends that. */
export interface DrainCommand extends Drain {
  /** The command's type. */
  readonly type: "apps-drain";
  /** Whether the member is drained from now on. */
  readonly isDrained: boolean;
}

/** Changes some fields of a record, or with `null` deletes it, if it is still at `version`. */
export interface WriteCommand {
  /** The command's type. */
  readonly type: "apps-write";
  /** The application. */
  readonly name: string;
  /** The record's current version; 0 if there is none. */
  readonly version: number;
  /** The new values; all of them for a new record. */
  readonly fields: Partial<AppRecord> | null;
}

/**
 * The release table. It only compares and swaps: the master decides, so later versions can change
 * how a rollout proceeds without changing what a command does.
 */
export const APP_TABLE: TableKind = {
  name: "apps",
  sections: ["apps", "drains"],
  commands: {
    "apps-drain": {
      isRepeatable: true,
      parse: (command) =>
        isNamedMember(command) && typeof command["isDrained"] === "boolean"
          ? undefined
          : bad("A drain needs an id, a name and isDrained"),
    },
    "apps-write": {
      isRepeatable: true,
      parse: ({ name, version, fields }) =>
        typeof name === "string" && isInteger(version, 0) &&
          (fields === null || isJsonObject(fields))
          ? undefined
          : bad("A change of an application needs a name, a version and fields"),
    },
  },
  make: () => new AppTable(),
};

/** The records of all applications. A record is replaced, never modified. */
export class AppTable implements ReplicatedTable {
  /** The records by name. */
  readonly apps: Map<string, AppRecord> = new Map();
  /** The members that are drained, by id. */
  readonly drains: Map<NodeId, Drain> = new Map();

  /** Applies a command. */
  apply(command: AppCommand): object | CommandError {
    if (command.type === "apps-drain") {
      const { id, name, isDrained, keepSites } = command;
      if (isDrained) this.drains.set(id, { id, name, ...keepSites && { keepSites } });
      else this.drains.delete(id);
      return { type: "done", changed: true };
    }
    const { name, version, fields } = command;
    const record = this.apps.get(name);
    if ((record?.version ?? 0) !== version) {
      return new CommandError("COMPARE_FAILED", `The application ${name} has changed meanwhile`);
    }
    if (fields === null) this.apps.delete(name);
    else this.apps.set(name, { ...record, ...fields, name, version: version + 1 } as AppRecord);
    return { type: "done", changed: true };
  }

  /** Marks the rollouts in progress, copies and standbys, whose later steps may have been lost. */
  advanced(): void {
    for (const [app, record] of this.apps) {
      if (!record.standby) continue;
      const { takeover: _takeover, handover: _handover, ...kept } = record.standby;
      const standby = { ...kept, isEligible: false, needsAdoption: true as const };
      this.apps.set(app, { ...record, version: record.version + 1, standby });
    }
    for (const [app, record] of this.apps) {
      const [name = "", volume] = copiedVolume(record) ?? [];
      if (volume === undefined) continue;
      const { movingTo: _movingTo, replacement: _replacement, ...kept } = volume;
      const copies = { ...volume.copies, needsAdoption: true as const };
      const volumes = { ...record.volumes, [name]: { ...kept, copies } };
      this.apps.set(app, { ...record, version: record.version + 1, volumes });
    }
    for (const [name, record] of this.apps) {
      const [latest, ...earlier] = record.rollouts;
      if (latest?.endedAt !== null) continue;
      const rollouts = [{ ...latest, isInterrupted: true as const }, ...earlier];
      this.apps.set(name, { ...record, version: record.version + 1, rollouts });
    }
  }

  /** One item for each application and drain. */
  snapshot(): SnapshotSection[] {
    const section = (type: string, values: Iterable<object>) => {
      const items = [...values].map((item) => ({ item, bytes: utf8Bytes(JSON.stringify(item)) }));
      return { type, count: items.length, items };
    };
    return [section("apps", this.apps.values()), section("drains", this.drains.values())];
  }

  /** Fills the table from a snapshot. */
  restore(contents: SnapshotContents): void {
    for (const item of contents.of("drains")) {
      if (!isNamedMember(item)) throw malformed("a drain");
      this.drains.set(item.id, item);
    }
    for (const item of contents.of("apps")) {
      const isRecord = isJsonObject(item) && typeof item["name"] === "string" &&
        Array.isArray(item["rollouts"]) && Array.isArray(item["releases"]);
      if (!isRecord) throw malformed("an application's record");
      this.apps.set(item["name"] as string, item as unknown as AppRecord);
    }
  }
}

function isNamedMember(value: unknown): value is NamedMember {
  return isJsonObject(value) && typeof value["id"] === "string" &&
    typeof value["name"] === "string";
}
