import type { Command } from "../../command.ts";
import { DEV_HTTP_PORT, DEV_PORT } from "./limits.ts";

/** `muster dev`. */
export const devCommand: Command = {
  name: "dev",
  summary: "run an application locally, and reload it when its files change",
  usage: ["dev [DIR] [FLAGS]"],
  flags: [
    { name: "myport", value: "N", summary: `port of the node (${DEV_PORT}); 0 picks a free port` },
    { name: "http", value: "N", summary: `port of the console (${DEV_HTTP_PORT}), likewise` },
    {
      name: "web-port",
      value: "PROGRAM=N",
      isRepeatable: true,
      summary: "serve a web program at this port instead, without its hosts and tls",
    },
    { name: "skip-install", summary: 'do not run the "install" hook' },
    { name: "migrate", summary: 'run the "migrate" hook once, before the programs start' },
    { name: "resources", value: "FILE", summary: "JSON file of the databases for transactions" },
    { name: "insecure", summary: "admit every user of this machine, who can then run commands" },
  ],
  ignoresVariables: true,
  details: "DIR (default: the current directory) has a services.json, as for muster deploy. Its " +
    "programs, queues and schedules run on a throwaway node, with the variables in DIR/.env. " +
    '"install" runs at the start and when a dependency file changes, and "build" after every ' +
    "change. A program that fails to start waits for the next change. Volumes are directories in " +
    'DIR, and a program with "cron" runs only with muster schedule run.\n' +
    "The node keeps its state in memory, admits only you and root, joins no cluster, and ignores " +
    "MUSTER_ variables. Ctrl-C stops everything that it started.",
  examples: [
    ["muster dev", "the application in this directory"],
    [`muster ps --clusterip 127.0.0.1:${DEV_PORT}`, "use its node from another terminal"],
    ["muster dev ./blog --myport 0 --http 0 --web-port web=3001", "beside another muster dev"],
  ],
  arguments: [0, 1],
  run: async (args, context) => await (await import("./run.ts")).runDev(args, context),
};
