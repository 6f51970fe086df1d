/**
 * The benchmark. It compares Muster with a baseline in each section, interleaved in one run;
 * `--help` lists the sections. `--against REV` compares this tree with another revision instead.
 *
 * @module
 */
import "../../tests/support/own_state.ts";
import { comparedTable, compareWith } from "./against.ts";
import { backupsTable, measureBackups } from "./backups.ts";
import { bundleTable, measureBundle } from "./bundle.ts";
import { busyHostTable, measureBusyHost } from "./busy_host.ts";
import { type CallResult, measureCalls, measureSecured } from "./calls.ts";
import { commandTable, measureCommands } from "./commands.ts";
import { deployTable, measureDeploy } from "./deploy.ts";
import { logsTable, measureLogs } from "./logs.ts";
import { devTable, measureDev } from "./dev.ts";
import { measureEngines } from "./engines.ts";
import { execTable, measureExec } from "./exec.ts";
import { type BenchFlags, COMPARED_SECTIONS, HELP, readFlags } from "./flags.ts";
import { measureIdle, measureStarts } from "./idle.ts";
import { historyTable, measureHistory } from "./history.ts";
import { hostsTable, measureHosts } from "./hosts/mod.ts";
import { manyAppsTable, measureManyApps } from "./many_apps.ts";
import { imagesTable, measureImages } from "./images.ts";
import { isolationTable, measureIsolation } from "./isolation.ts";
import { measureMatrix } from "./matrix/mod.ts";
import { hasFailure, matrixTable } from "./matrix/report.ts";
import { measurePostgres, postgresTable } from "./postgres/mod.ts";
import { measurePrograms } from "./programs/mod.ts";
import { measureProxy, proxyTable } from "./proxy.ts";
import { measureQueues, queueTable } from "./queues.ts";
import { measureRestores, restoresTable } from "./restores.ts";
import { measureStandby, standbyTable } from "./standby.ts";
import { measureStatic, staticTable } from "./static_files.ts";
import {
  callTable,
  engineTable,
  idleTable,
  programTable,
  startTable,
  workerTable,
  writeTable,
} from "./table.ts";
import { measureWorkers } from "./workers.ts";
import { measureWrites } from "./writes.ts";
import { measureSlowDisk, slowDiskTable } from "./slow_disk.ts";
import { measureSlowLine, slowLineTable } from "./slow_line.ts";
import { directTables, measureDirect } from "./xatmi/direct.ts";
import { measureXatmi, xatmiTable } from "./xatmi/mod.ts";

/** Takes what came of a section, and how a person reads it. */
type Report = <T>(section: string, result: T, table: (result: T) => string) => void;

/** Measures one section after the other, and prints each as soon as it is there. */
async function measure(flags: BenchFlags): Promise<void> {
  const { seconds, rounds, json, against } = flags;
  const document: Record<string, unknown> = { seconds, rounds };
  const report: Report = (section, result, table) => {
    document[section] = result;
    if (!json) console.log(`${table(result)}\n`);
  };
  if (flags.sections.has("matrix")) {
    const rows = await measureMatrix(flags);
    report("matrix", rows, matrixTable);
    if (hasFailure(rows)) Deno.exitCode = 1;
  }
  if (flags.sections.has("commands")) {
    report("commands", await measureCommands(flags), commandTable);
  }
  if (flags.sections.has("deploy")) report("deploy", await measureDeploy(flags), deployTable);
  if (against === undefined) await measureBesideOthers(flags, report);
  else {
    for (const section of COMPARED_SECTIONS.filter((name) => flags.sections.has(name))) {
      report(section, await compareWith(against, section, flags), comparedTable);
    }
  }
  if (json) console.log(JSON.stringify(document, undefined, 2));
}

async function measureBesideOthers(flags: BenchFlags, report: Report): Promise<void> {
  const { sections, seconds, rounds } = flags;
  if (sections.has("calls")) report("calls", await measureCalls(seconds, rounds), callTable);
  if (sections.has("workers")) {
    report("workers", await measureWorkers(seconds, rounds), workerTable);
  }
  if (sections.has("programs")) {
    report("programs", await measurePrograms(seconds, rounds), programTable);
  }
  if (sections.has("secured")) {
    const table = (results: readonly CallResult[]) => callTable(results, ["secured", "plain"]);
    report("secured", await measureSecured(seconds, rounds), table);
  }
  if (sections.has("start")) report("startMs", await measureStarts(rounds), startTable);
  if (sections.has("idle")) report("idleBytes", await measureIdle(rounds), idleTable);
  if (sections.has("writes")) report("writes", await measureWrites(flags), writeTable);
  if (sections.has("slow-disk")) {
    report("slowDisk", await measureSlowDisk(seconds, rounds), slowDiskTable);
  }
  if (sections.has("busy-host")) report("busyHost", await measureBusyHost(rounds), busyHostTable);
  if (sections.has("engines")) report("engines", await measureEngines(flags), engineTable);
  if (sections.has("queues")) report("queues", await measureQueues(flags), queueTable);
  // Only these sections need the database drivers.
  if (sections.has("workflows")) {
    const { measureWorkflows, workflowTables } = await import("./workflows/mod.ts");
    report("workflows", await measureWorkflows(flags), workflowTables);
  }
  if (sections.has("transactions")) {
    const { measureTransactions, transactionTable } = await import("./transactions.ts");
    report("transactions", await measureTransactions(flags), transactionTable);
  }
  if (sections.has("commits")) {
    const { commitTable, measureCommits } = await import("./xatmi/commits.ts");
    report("commits", await measureCommits(seconds, rounds), commitTable);
  }
  if (sections.has("proxy")) report("proxy", await measureProxy(flags), proxyTable);
  if (sections.has("slow-line")) report("slowLine", await measureSlowLine(rounds), slowLineTable);
  if (sections.has("static")) report("static", await measureStatic(flags), staticTable);
  if (sections.has("hosts")) report("hosts", await measureHosts(flags), hostsTable);
  if (sections.has("postgres") || sections.has("pgbench")) {
    report("postgres", await measurePostgres(flags), postgresTable);
  }
  if (sections.has("restores")) report("restores", await measureRestores(), restoresTable);
  if (sections.has("exec")) report("exec", await measureExec(rounds), execTable);
  if (sections.has("isolation")) report("isolation", await measureIsolation(flags), isolationTable);
  if (sections.has("apps")) report("apps", await measureManyApps(flags.rounds), manyAppsTable);
  if (sections.has("images")) report("images", await measureImages(flags), imagesTable);
  if (sections.has("backups")) report("backups", await measureBackups(rounds), backupsTable);
  if (sections.has("standby")) report("standby", await measureStandby(rounds), standbyTable);
  if (sections.has("logs")) report("logs", await measureLogs(rounds), logsTable);
  if (sections.has("history")) report("history", await measureHistory(), historyTable);
  if (sections.has("dev")) report("dev", await measureDev(rounds), devTable);
  if (sections.has("xatmi")) report("xatmi", await measureXatmi(seconds, rounds), xatmiTable);
  if (sections.has("direct")) report("direct", await measureDirect(flags), directTables);
  if (sections.has("bundle")) report("bundle", await measureBundle(rounds), bundleTable);
}

if (import.meta.main) {
  const flags = readFlags(Deno.args);
  if (typeof flags === "string") {
    console.error(flags);
    Deno.exit(2);
  }
  if (flags.help) console.log(HELP);
  else await measure(flags);
}
