import {
  base64Pieces,
  EXEC_SERVICE,
  type ExecOutput,
  type ExecRequest,
  type ExecResult,
  type ExecStarted,
} from "../../../hosting/apps/protocol/mod.ts";
import { ClusterError, diskMessageOf, isInDoubt, OUTCOME_UNKNOWN } from "../../../base/core/mod.ts";
import { openStream, type Stream } from "../../../base/streams/mod.ts";
import { clusterPrograms, splitWorker } from "../../../messaging/client/surveys/mod.ts";
import { type ClusterAccess, withClient } from "../../access/with_client.ts";
import { CLUSTER_FLAG, integerOf, JSON_FLAG } from "../../arguments/flag_values.ts";
import { hasFlag, type ParsedArguments } from "../../arguments/flags.ts";
import type { Command } from "../../command.ts";
import type { CommandContext } from "../../context.ts";
import { UsageError } from "../../exit_code.ts";
import { reportError } from "../../output/error_report.ts";
import { exitCodeOfSignal } from "../../process/mod.ts";
import { type DeployedProgram, deployedProgramIn } from "../../programs/program_name.ts";
import { jsonLine, sanitize, type StandardStreams } from "../../terminal/mod.ts";

/** The exit code of a program whose reader has gone: 128 plus SIGPIPE. */
const BROKEN_PIPE = 141;
const NOT_A_TERMINAL = "Warning: stdin is not a terminal, so -t echoes it, acts on its control " +
  "characters and may cut lines at 4,095 bytes; leave out -t to pass it unchanged";

/** `muster exec`: runs a command in an application's live release. */
export const execCommand: Command = {
  name: "exec",
  summary: "run a command in an application's live release",
  usage: [
    "exec APP[/PROGRAM] [--node NODE] [--tty] [--detach] -- CMD [ARGUMENTS]",
    "exec APP[/PROGRAM[#N]] --worker [--user USER] -- CMD [ARGUMENTS]",
    "exec APP --node NODE --stop RUN",
  ],
  flags: [
    {
      name: "program",
      value: "PROGRAM",
      summary: "use this program's directory, variables, secrets and rights, as APP/PROGRAM does",
    },
    {
      name: "worker",
      ignoresVariable: true,
      summary: "run it inside a running worker of an image, as docker exec does",
    },
    {
      name: "index",
      value: "N",
      ignoresVariable: true,
      summary: "with --worker: the worker's number in muster ps",
    },
    {
      name: "user",
      aliases: ["u"],
      value: "USER[:GROUP]",
      ignoresVariable: true,
      summary: "with --worker: run it as this user of the image",
    },
    { name: "node", value: "NODE", summary: "run it on this member, in the release that it runs" },
    { name: "tty", aliases: ["t", "it"], summary: "give it a terminal, for a shell or a prompt" },
    { name: "detach", aliases: ["d"], summary: "leave it running, with its output in the log" },
    { name: "stop", value: "RUN", summary: "stop the command with this run id, on --node" },
    CLUSTER_FLAG,
    { ...JSON_FLAG, summary: "print errors, and what --detach started, as JSON" },
  ],
  details: "Runs CMD once, on one member, with the application's variables, secrets, volumes and " +
    "rights. Standard input, output and error pass through unchanged, and the exit code is " +
    "CMD's. No shell is involved: use sh -c for pipes and variables.\n" +
    "In an image, CMD starts from a fresh root. With --worker it shares a worker's files, " +
    "processes, network and user instead, and ends with that worker.\n" +
    "CMD and its descendants are stopped if this command ends or loses its connection, unless " +
    "it is detached. A deploy does not interrupt it. The command line is logged. A secured " +
    "cluster needs the right deploy:APP.",
  examples: [
    ["muster exec shop -t -- python manage.py createsuperuser", "answer its prompts"],
    ["muster exec shop -- tar c -C storage . > backup.tar", "copy files out"],
    ["muster exec db --worker -t -- psql -U postgres", "open a shell of the running database"],
    ["muster exec shop --detach -- ./reindex", "follow it with muster logs shop"],
  ],
  arguments: [1, Infinity],
  async run(args, context) {
    const streams = context.standardStreams?.();
    if (streams === undefined) throw new ClusterError("NOT_SUPPORTED", "No standard streams here");
    const request = requestOf(args, context, streams);
    return await withClient(args, context, async (access) => {
      const send = async (request: ExecRequest): Promise<number> => {
        const open = (options: object) =>
          EXEC_SERVICE.call(
            request,
            (service, body) => access.client.call({ service, body, ...options }),
          );
        // A shell may be idle for hours. The connections notice a peer that has gone silent.
        await using stream: ExecStream = openStream({ idleMs: 0 }, open);
        return await attend(stream, request, streams, context, args.isOn("json"));
      };
      try {
        return await send(request);
      } catch (error) {
        if (args.positionals[0]?.includes("/")) throw error;
        const meant = await programInstead(access, request, error);
        return await send({ ...request, ...meant });
      }
    }, {});
  },
};

type ExecStream = Stream<ExecOutput, ExecResult>;

/**
 * Takes a name that is no application's for a program's, as `muster logs` does. Rethrows `error` if
 * the command may have started, or no other application's program has that name.
 */
async function programInstead(
  access: ClusterAccess,
  { app: name, program }: ExecRequest,
  error: unknown,
): Promise<DeployedProgram> {
  const isUnknown = error instanceof ClusterError && error.code === "APP_NOT_FOUND";
  if (!isUnknown || isInDoubt(error) || program !== undefined) throw error;
  const running = await clusterPrograms(access).catch(() => Promise.reject(error));
  const isApp = running.programs.some(({ app }) => app === name);
  const isProgram = running.programs.some(({ program }) => program.split("/").at(-1) === name);
  if (isApp || !isProgram) throw error;
  return deployedProgramIn(running, name);
}

function requestOf(
  args: ParsedArguments,
  { environment }: CommandContext,
  streams: StandardStreams,
): ExecRequest {
  const [text = "", ...command] = args.positionals;
  const { name, worker } = splitWorker(text);
  const [, app = "", named] = /^([^/]*)\/?(.+)?$/.exec(name) ?? [];
  // `muster run` sets MUSTER_NODE for its program, with another meaning.
  const flag = (name: string) => hasFlag(args, name) ? args.text(name) : undefined;
  const [member, stop] = [flag("node"), flag("stop")];
  if (stop !== undefined) {
    if (member !== undefined && command.length === 0) return { app, command, member, stop };
    throw new UsageError("--stop takes a member and no command: exec APP --node NODE --stop RUN");
  }
  // Without the dashes, the command's own flags would be taken for ours.
  if (args.beforeDashes !== 1 || !command[0]) {
    throw new UsageError('Expected an application, "--" and a command: muster exec APP -- CMD');
  }
  const program = flag("program") ?? named;
  if (program !== (named ?? program)) throw new UsageError(`--program contradicts ${text}`);
  const [hasTerminal, detach] = [args.isOn("tty"), args.isOn("detach")];
  if (hasTerminal && detach) throw new UsageError("A detached command cannot have a terminal");
  const user = ["USER", "USERNAME", "LOGNAME"].map((each) => environment(each)).find(Boolean);
  const term = /^[\w.+-]{1,64}$/.exec(environment("TERM") ?? "")?.[0] ?? "xterm";
  return {
    app,
    command,
    ...program !== undefined && { program },
    ...workerOf(args, worker),
    ...member !== undefined && { member },
    detach,
    ...user && { user: sanitize(user).slice(0, 128) },
    ...hasTerminal && { window: streams.window(), term },
  };
}

/** `named` is the number in the program's name, which matters only with `--worker`. */
function workerOf(args: ParsedArguments, named: number | undefined): Pick<ExecRequest, "worker"> {
  const index = integerOf(args, "index", 1);
  const number = index ?? named;
  if (number !== (named ?? number)) throw new UsageError(`--index contradicts #${named}`);
  const user = args.text("user");
  const worker = { ...number !== undefined && { number }, ...user !== undefined && { user } };
  if (args.isOn("worker")) return { worker };
  if ((index ?? user) === undefined) return {};
  throw new UsageError("--index and --user apply only with --worker");
}

/** Connects the command to our standard streams until it ends, and returns its exit code. */
async function attend(
  stream: ExecStream,
  { app, detach, window }: ExecRequest,
  streams: StandardStreams,
  context: CommandContext,
  isJson: boolean,
): Promise<number> {
  using held = new DisposableStack();
  // It ends the wait even while stdout is blocked.
  const interrupted = Promise.withResolvers<number>();
  const onSignal = (signal: string) => interrupted.resolve(exitCodeOfSignal(signal));
  held.defer(context.onEndSignal(onSignal, "with-hangup"));
  let started: ExecStarted | undefined;
  const begin = () => {
    const resized = () => void stream.send(streams.window()).catch(() => {});
    if (window !== undefined && !streams.isInteractive() && !isJson) {
      context.output.err(NOT_A_TERMINAL);
    }
    if (window !== undefined) held.use(streams.takeTerminal(resized));
    feed(stream, streams).catch(interrupted.reject);
  };
  const print = async (): Promise<number> => {
    for await (const chunk of stream) {
      started ??= chunk.started;
      if (chunk.started !== undefined && !detach) begin();
      for (const name of ["out", "err"] as const) {
        if (chunk[name] === undefined) continue;
        const isRead = await streams.write(name, Uint8Array.fromBase64(chunk[name]))
          .catch((cause) => Promise.reject(localFailure("write the output", cause)));
        if (!isRead) return BROKEN_PIPE;
      }
    }
    const { code, error } = await stream.result;
    if (error !== undefined) {
      reportError(context.output, new ClusterError("NOT_PERMITTED", error), isJson);
    } else if (detach && started !== undefined) {
      const { member, release, run, pid } = started;
      const text = `Started run ${run} on ${member}, in release ${release}, as process ${pid}: ` +
        `see muster logs ${app}/ --run ${run}`;
      if (isJson) context.output.out(jsonLine({ app, ...started }));
      else context.output.err(sanitize(text));
    }
    return code;
  };
  try {
    return await Promise.race([print(), interrupted.promise]);
  } catch (error) {
    if (started === undefined || detach) throw error;
    const { code, message } = ClusterError.from(error);
    const outcome = `the command on ${started.member} is being stopped`;
    throw ClusterError.from({ code, message: `${message}; ${outcome}`, ...OUTCOME_UNKNOWN });
  }
}

/** Rejects only if stdin fails: the command must not take what it has got for the whole input. */
async function feed(stream: ExecStream, streams: StandardStreams): Promise<void> {
  try {
    for await (const bytes of streams.read()) {
      for (const piece of base64Pieces(bytes)) await stream.send(piece);
    }
    stream.end();
  } catch (error) {
    // The stream has ended, which its reader reports.
    if (!(error instanceof ClusterError)) throw localFailure("read the input", error);
  }
}

function localFailure(action: string, cause: unknown): ClusterError {
  return new ClusterError("STORE_FAILED", `Cannot ${action}: ${diskMessageOf(cause)}`, { cause });
}
