import { ClusterError, type FileSystem, type Ports } from "../../../base/core/mod.ts";
import type { FurtherPart } from "../../../node/mod.ts";
import { portOf } from "../../arguments/flag_values.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import type { CommandContext } from "../../context.ts";
import { type ExitCode, UsageError } from "../../exit_code.ts";
import { isolatedNode, observersOnly, sandboxPorts } from "../sandbox/mod.ts";
import { httpOf } from "../../startup/http_part.ts";
import { resourcesIn } from "../../startup/resources_file.ts";
import { untilStopped } from "../../startup/until_stopped.ts";
import { sanitize } from "../../terminal/mod.ts";
import { DEV_DRAIN_MS, DEV_HTTP_PORT, DEV_PORT } from "./limits.ts";
import { DevSession } from "./session.ts";

/** Runs `muster dev` until a signal ends it. */
export async function runDev(args: ParsedArguments, given: CommandContext): Promise<ExitCode> {
  const options = {
    ...isolatedNode(portOf(args, "myport") ?? DEV_PORT),
    name: "dev",
    insecure: args.isOn("insecure"),
    drainTimeoutMs: DEV_DRAIN_MS,
  };
  const http = String(portOf(args, "http") ?? DEV_HTTP_PORT);
  const webPorts = webPortsOf(args);
  const files = await filesOf(given.ports());
  const directory = directoryOf(args, files);
  const ports = await sandboxPorts(given.ports());
  // Even without a terminal, SIGHUP means that whoever started it is gone.
  const context = { ...given, ports: () => ports, isOnTerminal: true };
  const session = new DevSession(context, files, {
    directory,
    webPorts,
    installs: !args.isOn("skip-install"),
    migrates: args.isOn("migrate"),
  });
  const more: FurtherPart[] = [
    await resourcesIn(args.text("resources"), true, context),
    ...await httpOf({ ...args, text: () => http }, context),
    observersOnly,
    ({ apps }) => apps.logsInMemory(),
    ({ apps }) => apps.commandsIn(session.commands),
    session.part,
  ];
  return await untilStopped(context, {
    options,
    mode: "pretty",
    more,
    onReady: ({ address }, log) => session.begin(address, log),
  });
}

function filesOf({ loadFileSystem }: Ports): Promise<FileSystem> {
  if (loadFileSystem === undefined) throw new ClusterError("NOT_PERMITTED", "Cannot read files");
  return new Promise((loaded) => loadFileSystem(loaded));
}

function directoryOf({ positionals: [typed = "."] }: ParsedArguments, files: FileSystem): string {
  const directory = files.resolve(typed.replace(/(^|\/)services\.json$/, "") || ".", "read");
  if (files.info(`${directory}/services.json`) !== undefined) return directory;
  throw new UsageError(
    `${sanitize(directory)} has no services.json: name the application's directory, or create ` +
      "one with muster init",
  );
}

function webPortsOf(args: ParsedArguments): Map<string, number> {
  return new Map(
    args.texts("web-port").map((text) => {
      const [, program, port] = /^(.+)=(\d{1,5})$/.exec(text) ?? [];
      if (program !== undefined && Number(port) <= 65_535) return [program, Number(port)];
      throw new UsageError(
        `Invalid --web-port "${sanitize(text)}": expected a program and a port, like web=3001`,
      );
    }),
  );
}
