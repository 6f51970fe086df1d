/** The source of this directory's program, since a sandbox cannot read Muster's files. */
import type { OwnProgram } from "../../../apps/volumes/mod.ts";
import bulk from "./bulk.ts" with { type: "text" };
import copies from "./copies.ts" with { type: "text" };
import files from "./files.ts" with { type: "text" };
import limits from "./limits.ts" with { type: "text" };
import main from "./main.ts" with { type: "text" };
import merge from "./merge.ts" with { type: "text" };
import moment from "./moment.ts" with { type: "text" };
import stage from "./stage.ts" with { type: "text" };
import survey from "./survey.ts" with { type: "text" };

/** The program. The `main.ts` of Muster repeats its argument. */
export const CONSISTENCY_PROGRAM: OwnProgram = {
  argument: "internal-backup-copies",
  modules: { limits, files, survey, bulk, copies, stage, moment, merge, main },
};
