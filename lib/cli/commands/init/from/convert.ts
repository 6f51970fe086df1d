import { Buffer } from "node:buffer";
import type { CommandContext } from "../../../context.ts";
import { UsageError } from "../../../exit_code.ts";
import { sanitize } from "../../../terminal/mod.ts";
import { decodeText } from "./decode_text.ts";
import { FILE_BYTES } from "./limits.ts";
import { ndrxconfig } from "./ndrxconfig.ts";
import { isProcfile, procfileApplication } from "./procfile.ts";
import type { Environment, Reader, ReadFiles } from "./reader.ts";
import { type Project, remainingSteps } from "./remaining_steps.ts";
import { type Note, Report } from "./report.ts";
import { secretFiles } from "./secret_files.ts";
import { servicesFiles, type ServicesText } from "./services_files.ts";
import { ubbconfig } from "./ubbconfig.ts";

/** The first one that recognizes a file reads it. */
const READERS: readonly Reader[] = [ndrxconfig, ubbconfig];

/** The result of a conversion. */
export interface Conversion {
  /** `services.json` first; empty if there is no program to run. */
  readonly files: readonly ServicesText[];
  /** The `.env` files that they name, by path. */
  readonly envFiles: Readonly<Record<string, string>>;
  readonly notes: readonly Note[];
  /** Whether the file is an application to deploy, rather than programs for `--services`. */
  readonly isApplication: boolean;
}

/** Where a conversion goes. */
export interface Destination {
  /** The project that a Procfile belongs to. */
  readonly project: Project;
  /** Reads the other files of a configuration. */
  readonly readFiles: ReadFiles;
  /** Saves the files by their paths, and returns the directory that has them. */
  write(files: Record<string, string>, isApplication: boolean): string;
}

/**
 * Converts a configuration in any of the known formats.
 *
 * @param name the application's name, if it is one.
 * @throws {SyntaxError} which names the line, if one is at fault.
 */
export function convert(
  bytes: Uint8Array,
  environment: Environment,
  name = "app",
  readFiles: ReadFiles = () => [],
): Conversion {
  if (bytes.length > FILE_BYTES) throw new SyntaxError(`larger than ${FILE_BYTES / 2 ** 20} MiB`);
  const text = decodeText(bytes);
  const reader = READERS.find((each) => each.recognizes(text));
  if (reader === undefined && !isProcfile(text)) {
    const formats = READERS.map(({ format }) => format).join(" or ");
    throw new SyntaxError(`expected ${formats}, or a Procfile with lines like web: COMMAND`);
  }
  const report = new Report();
  if (reader === undefined) {
    const files = procfileApplication(text, name, report);
    return { files, envFiles: {}, notes: report.notes, isApplication: true };
  }
  const drafts = reader.read(text, report, environment, readFiles);
  const { programs, envFiles } = secretFiles(drafts.programs, report);
  const files = servicesFiles({ ...drafts, programs }, report);
  return { files, envFiles, notes: report.notes, isApplication: false };
}

/**
 * Converts the file at `path`, and prints the report.
 *
 * @throws {UsageError} if the file is invalid, or has no program to run.
 */
export async function convertFile(
  path: string,
  { openInput, environment, output }: Pick<CommandContext, "openInput" | "environment" | "output">,
  { project, readFiles, write }: Destination,
): Promise<void> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of (await openInput(path)).bytes) {
    chunks.push(chunk.slice());
    if ((size += chunk.length) > FILE_BYTES) break;
  }
  const fail = (why: string) => new UsageError(sanitize(`Cannot convert ${path}: ${why}`));
  let conversion: Conversion;
  try {
    conversion = convert(Buffer.concat(chunks), environment, project.name, readFiles);
  } catch (error) {
    throw error instanceof SyntaxError ? fail(error.message) : error;
  }
  const { files, envFiles, notes, isApplication } = conversion;
  const print = (lines: string[]) => lines.forEach((line) => output.out(sanitize(line)));
  const texts = { ...Object.fromEntries(files.map(({ path, text }) => [path, text])), ...envFiles };
  const directory = files.length > 0 && write(texts, isApplication);
  print(harmlessLines(notes.filter(({ isHarmless }) => isHarmless)));
  const heading = isApplication ? "Check these:" : "Left out or changed, so check these:";
  print(warningLines(heading, notes.filter(({ isHarmless }) => !isHarmless)));
  if (directory === false) throw fail("it starts no program of your own, so nothing was written");
  for (const { path, programs } of files) print([`Wrote ${path}: ${programs.join(", ")}`]);
  if (isApplication) {
    const commands = ["  Run it:     muster dev", "  Deploy it:  muster deploy"];
    return print(["", ...remainingSteps(project), "", `In ${directory}:`, ...commands]);
  }
  // Where the file makes clients log in, they need a token here.
  const isSecured = notes.some(({ name }) => name === "SECURITY");
  const token = isSecured ? " --token TOKEN" : "";
  const pronoun = Object.keys(texts).length > 1 ? "them" : "it";
  print([
    ...Object.keys(envFiles).map((path) => `Wrote ${path}: an open string, so do not commit it`),
    `Only you can read ${pronoun}, in case of passwords. In ${directory}:`,
    `  Run it:  muster --makeMasterOnError${isSecured ? " --secure" : ""} --services services.json`,
    ...files.slice(1).map(({ path }) =>
      `  On another node:  muster --clusterip HOST:PORT${token} --services ${path}`
    ),
  ]);
}

function placeOf({ name, lines }: Note): string {
  return `${name} (line${lines.length > 1 ? "s" : ""} ${lines.join(", ")})`;
}

function harmlessLines(notes: readonly Note[]): string[] {
  const lines = Array.from(
    Map.groupBy(notes, ({ why }) => why),
    ([why, alike]) => `  ${alike.map(placeOf).join(", ")}: ${why}`,
  );
  return lines.length > 0 ? ["Left out, and not needed:", ...lines, ""] : [];
}

function warningLines(heading: string, notes: readonly Note[]): string[] {
  const lines = notes.map((note) => `  ${placeOf(note)}: ${note.why}`);
  return lines.length > 0 ? [heading, ...lines, ""] : [];
}
