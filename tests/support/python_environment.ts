import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";

/**
 * A Python with current pytest, pytest-asyncio, pydantic, SQLAlchemy, Django and database drivers.
 * `scripts/clients/check.sh install` creates it.
 */
export const PYTHON = fileURLToPath(new URL("../../.toolchain/python/bin/python", import.meta.url));

/** The name and `ignore` flag of a test that needs `PYTHON`. Under CI it is never skipped. */
export function needingPython(name: string): { name: string; ignore: boolean } {
  const ignore = !existsSync(PYTHON) && Deno.env.get("CI") !== "true";
  return {
    name: ignore ? `${name} (ignored: run scripts/clients/check.sh install)` : name,
    ignore,
  };
}
