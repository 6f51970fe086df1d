/**
 * Archives the WAL between base backups. Every copy compresses each finished segment into its own
 * volume, and the node stores the primary's directory in the backup repository.
 *
 * | owns                                          | file                      |
 * | --------------------------------------------- | ------------------------- |
 * | the directory, and `archive_command`          | `directory.py`            |
 * | the files' names, timelines and compression   | `segments.py`, `zstd.py`  |
 * | the node's flush, every minute                | `commands.py`, `flush.py` |
 * | commits that tie a time to the WAL            | `markers.py`              |
 * | the segment that is still being written       | `pieces.py`               |
 * | where the archive continues a base backup     | `base.py`                 |
 * | limits of age and size                        | `pruning.py`              |
 * | a standby's gaps after a clone or a rewind    | `backfill.py`             |
 * | the threads that prune and backfill           | `upkeep.py`               |
 *
 * @module
 */
import init from "./__init__.py" with { type: "text" };
import backfill from "./backfill.py" with { type: "text" };
import base from "./base.py" with { type: "text" };
import commands from "./commands.py" with { type: "text" };
import directory from "./directory.py" with { type: "text" };
import flush from "./flush.py" with { type: "text" };
import markers from "./markers.py" with { type: "text" };
import pieces from "./pieces.py" with { type: "text" };
import pruning from "./pruning.py" with { type: "text" };
import segments from "./segments.py" with { type: "text" };
import upkeep from "./upkeep.py" with { type: "text" };
import zstd from "./zstd.py" with { type: "text" };

/** The Python package's modules, by name. */
export const MODULES: Readonly<Record<string, string>> = {
  __init__: init,
  backfill,
  base,
  commands,
  directory,
  flush,
  markers,
  pieces,
  pruning,
  segments,
  upkeep,
  zstd,
};
