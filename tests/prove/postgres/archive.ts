/** Scenarios for the copies' WAL archives. They run the node's flush, and need no repository. */
import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { PYTHON } from "../../../lib/hosting/postgres/mod.ts";
import type { DatabaseLab, Scenario } from "./database_lab.ts";

interface Report {
  readonly spans?: readonly { after: string; last: string }[];
  readonly off?: string;
}

/** The scenarios, by name. */
export const ARCHIVE: Record<string, Scenario> = {
  "archive-without-gaps": async (lab, first) => {
    const start = (await flush(lab)).spans?.at(-1)?.last ?? "";
    const assertWhole = async (): Promise<void> => {
      const { spans = [] } = await flush(lab);
      assert(spans.slice(-1).some(({ after }) => after < start), JSON.stringify(spans));
    };

    // The primary writes on while it is cut off, so it has to be rewound.
    const heal = lab.cut(first.primary);
    await lab.writers.progress(lab.others(first.primary));
    await assertWhole();
    await assertWhole();
    heal();
    const second = await lab.settled();
    const [bystander] = lab.others(first.primary, second.primary);
    assert(bystander);
    // While the bystander is cloned, the rewound copy becomes the synchronous standby.
    await lab.runSlow(`muster volume move db/data ${bystander.name} --from ${bystander.name}`);
    await lab.settled();
    await lab.run("muster postgres switchover db");
    const third = await lab.settled();
    await assertWhole();

    const boot = await lab.powerOff(third.primary);
    await lab.writers.progress(lab.others(third.primary));
    await assertWhole();
    await boot();
    const { primary } = await lab.settled();
    console.log(
      `  ${first.primary.name} was rewound and ${bystander.name} cloned; ` +
        `${third.primary.name} and then ${primary.name} had all the WAL`,
    );
  },

  "archive-settings": async (lab) => {
    const set = (words: string, code = 0) => lab.run(`muster postgres set db ${words}`, code);
    // An earlier scenario may have set shared_buffers, which would override the computed size.
    const memory = "muster.host_memory=512MB shared_buffers=";
    await set(`archive_mode=off ${memory} shared_preload_libraries=auto_explain`);
    assertEquals(await flush(lab), { off: "archive_mode is off" });
    assertEquals(
      await lab.superuser("SHOW shared_buffers", "SHOW shared_preload_libraries"),
      "64MB\nauto_explain,pg_stat_statements",
    );
    assertMatch(await set("archive_mode= archive_command=true"), /also set archive_mode=on/);
    await set("archive_mode=on");
    assertEquals(await flush(lab), { off: "it has its own archive_command" });
    await set("archive_mode= archive_command= muster.host_memory= shared_preload_libraries=");
    // Undoing a change must not store the defaults as if the operator had chosen them.
    assertMatch(await set("archive_command=true shared_preload_libraries=absent", 1), /are back/);
    assertNotMatch(await lab.run("muster exec db -- patronictl show-config"), /archive_/);
    await lab.settled();
    assert((await flush(lab)).spans);
    assertMatch(await lab.run("muster postgres update db"), /is up to date/);
  },
};

async function flush(lab: DatabaseLab): Promise<Report> {
  return JSON.parse(await lab.run(`muster exec db -- ${PYTHON.join(" ")} admin.py archive flush`));
}
