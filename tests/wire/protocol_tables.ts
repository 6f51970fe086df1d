// Deprecated: released instructions name this path. Run `tests/base/wire/protocol_tables.ts`.
import { writeTables } from "../base/wire/protocol_tables.ts";

await writeTables();
