import { ClusterError } from "../../lib/base/core/mod.ts";
import type { CommandContext } from "../../lib/cli/context.ts";

/**
 * Files that are kept in memory: what commands read and write, by the paths.
 *
 * @param secrets is told the paths of those that only their user may read.
 */
export function filesIn(
  files: Map<string, string>,
  secrets: Set<string> = new Set(),
): Pick<CommandContext, "readFile" | "replaceFile"> {
  return {
    readFile: (path) => {
      const text = files.get(path);
      if (text !== undefined) return Promise.resolve(text);
      const message = `Cannot read ${path}: there is no such file or directory`;
      return Promise.reject(new ClusterError("NOT_PERMITTED", message));
    },
    replaceFile: (path, isSecret) => {
      let written = "";
      return Promise.resolve({
        write: (text) => {
          written += text;
          return Promise.resolve();
        },
        finish: () => {
          files.set(path, written);
          if (isSecret === true) secrets.add(path);
          return Promise.resolve();
        },
        [Symbol.asyncDispose]: () => Promise.resolve(),
      });
    },
  };
}

/** A program that a command runs in its own place, and what it was sent. */
export interface PlayedProgram {
  readonly command: string;
  readonly environment: Readonly<Record<string, string>>;
  readonly signals: string[];
  /** It ends by itself. */
  end(code: number): void;
}

/** Programs that commands run in their own place: they end when the test says so, or of SIGTERM. */
export class PlayedPrograms implements Pick<CommandContext, "childPrograms"> {
  /** Those that were started, in order. */
  readonly started: PlayedProgram[] = [];
  /** Whether SIGTERM is nothing to them. */
  isStubborn = false;
  /** What signals do not reach. */
  limits: string | undefined;
  readonly #waiting = new Set<() => void>();

  /** What runs them, for a command. */
  readonly childPrograms: CommandContext["childPrograms"] = () =>
    Promise.resolve({
      checkMayRun: () => this.limits,
      startProgram: (command, environment) => {
        const ended = Promise.withResolvers<number>();
        const signals: string[] = [];
        this.started.push({
          ...{ command: command.join(" "), environment, signals },
          end: ended.resolve,
        });
        for (const look of this.#waiting) look();
        return {
          onEnd: (callback) => void ended.promise.then(callback),
          signal: (signal) => {
            signals.push(signal);
            if (signal === "SIGKILL" || !this.isStubborn) {
              ended.resolve(signal === "SIGKILL" ? 137 : 143);
            }
          },
        };
      },
    });

  /** The program that was started as the so-manyth, from 1; it may still be to come. */
  run(number: number): Promise<PlayedProgram> {
    return new Promise((resolve) => {
      const look = () => {
        const program = this.started[number - 1];
        if (program === undefined) return;
        this.#waiting.delete(look);
        resolve(program);
      };
      this.#waiting.add(look);
      look();
    });
  }
}
