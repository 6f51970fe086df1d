/** A Compose project as plain data: all that the conversion needs from this machine. */
import type { ComposeModel } from "../model/mod.ts";

/** What the user has said about a project's files. */
export interface ProjectOptions {
  /** A Compose file, or a directory that has one under a standard name. */
  readonly path: string;
  /** Files that override it, in order. Without any, a directory's standard one applies. */
  readonly overrides: readonly string[];
  /** Replaces the name that the file or its directory gives the project. */
  readonly name?: string | undefined;
  /** The profiles to enable. */
  readonly profiles: readonly string[];
  /** The files that set variables in place of `.env`. */
  readonly envFiles: readonly string[];
}

/** A project's model, and the local files that it refers to. It must never be printed. */
export interface ComposeProject extends ComposeModel {
  /** The absolute path of the first file's directory. */
  readonly directory: string;
  /** The absolute paths of the files that have supplied variables. They must not be uploaded. */
  readonly envFiles: readonly string[];
  /** The sources of bind mounts, and the files of secrets and configs, by path. */
  readonly paths: Readonly<Record<string, LocalPath>>;
  /** What the user should know about the choice of files. */
  readonly notes?: readonly string[];
}

/** What is at a path on this machine. */
export interface LocalPath {
  /**
   * An `empty` directory may have a placeholder such as `.gitkeep`. `other` is a socket or device.
   */
  readonly kind: "absent" | "empty" | "directory" | "file" | "unreadable" | "other";
  /** Its path in the project after following links, or `.`. Absent if it is outside the project. */
  readonly relative?: string;
  /** The `UID:GID` of a directory in the project, unless it is root's. */
  readonly owner?: string;
  /** Whether it is beside the project, and the file names it by a relative path like `../data`. */
  readonly isSibling?: true;
  /**
   * A file's exact contents, if they are short UTF-8 text. A file outside the project is read only
   * if it is a secret.
   */
  readonly text?: string;
  /** A directory's shallowest files by their path in it, each with its `text` or `null`. */
  readonly files?: Readonly<Record<string, string | null>>;
}
