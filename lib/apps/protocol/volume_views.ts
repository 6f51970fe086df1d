import type { NodeId } from "../../core/mod.ts";

/** `single`: on one member. `perMember`: a separate one on each. `source`: the operator's mount. */
export type VolumeKind = "single" | "perMember" | "source";

/** A member's directory for a volume. */
export interface VolumeCopyView {
  /** The member. */
  readonly member: { readonly id: NodeId; readonly name: string };
  /**
   * `current`: programs use it. `old`: it is kept, but not used. `missing`: the member should have
   * the volume, and does not. `away`: likewise, but the member is down or gone.
   */
  readonly state: "current" | "old" | "missing" | "away";
  /** The size of its files when they were last counted; `null` if unknown, or for a `source`. */
  readonly bytes: number | null;
  /** Its absolute path on the member; `null` if unknown. */
  readonly directory: string | null;
}

/** A volume of an application. */
export interface VolumeView {
  /** The application, which may be undeployed. */
  readonly app: string;
  /** Its name. */
  readonly name: string;
  /** Where it is kept. */
  readonly kind: VolumeKind;
  /** Where it appears in the live release; `null` if that does not declare it. */
  readonly path: string | null;
  /** The programs of the live release that need it. */
  readonly programs: readonly string[];
  /** Its directories, by member name. */
  readonly copies: readonly VolumeCopyView[];
  /** The name of the member that it is being moved to. */
  readonly movingTo?: string;
  /** Why the last move failed. */
  readonly moveFailure?: string;
  /** Why it cannot be used, in one line. */
  readonly problem?: string;
}

/**
 * The first volume that keeps a member from running a program, or without `program` a command of
 * the whole application. The member checks again when the process starts.
 */
export function volumeLacking(
  { volumes = [] }: { readonly volumes?: readonly VolumeView[] },
  member: NodeId,
  program?: string,
): VolumeView | undefined {
  return volumes.find(({ kind, path, programs, copies, movingTo }) =>
    path !== null && kind !== "perMember" &&
    (program === undefined || programs.includes(program)) &&
    (movingTo !== undefined ||
      !copies.some((copy) => copy.member.id === member && copy.state === "current"))
  );
}
