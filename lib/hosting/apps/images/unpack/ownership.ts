/** Decides the owners and modes with which a layer's entries reach the disk. */
import { HIGHEST_IMAGE_ID } from "../limits.ts";
import type { WrittenHeader } from "./tar_writer.ts";

/**
 * For `"users": "one"`: drops the set-id bits, and gives the owner full access. The sandbox's only
 * user owns every file and stands in for root, which could read and write them whatever their mode.
 */
export function forOneUser(header: WrittenHeader): WrittenHeader {
  const isExecutable = header.kind === "directory" || (header.mode & 0o111) !== 0;
  const mode = (header.mode & 0o1777) | (isExecutable ? 0o700 : 0o600);
  return { ...header, mode, uid: 0, gid: 0 };
}

/** Keeps the owner, group and mode. An id that the host cannot map becomes the highest that it can. */
export function forImageUsers(header: WrittenHeader): WrittenHeader {
  const { uid, gid } = header;
  return { ...header, uid: Math.min(uid, HIGHEST_IMAGE_ID), gid: Math.min(gid, HIGHEST_IMAGE_ID) };
}
