/**
 * Guesses which files a command runs. It is for diagnostics only: it expands no variables, and
 * knows little of the shell's grammar.
 *
 * @module
 */
import { pathFrom } from "./environment.ts";

/** A file that a command appears to run. */
export interface InvokedFile {
  /** As written in the command. */
  readonly name: string;
  /** The working directory at that point. */
  readonly cwd: string;
  /** What executes the file. `system` means that it is run directly, by its `#!` line. */
  readonly by: "system" | "shell" | "interpreter";
}

const SHELL = /(^|\/)(a|ba|da|k|z)?sh$/;
const INTERPRETER = /(^|\/)(python|node|ruby|perl|php|deno|bun)[\d.]*$/;
/** Words that precede a program's name: variables, keywords, and wrappers with their arguments. */
const PREFIX =
  /^(\w+=.*|-.*|[\d.]+[smhd]?|[!{]|if|then|else|do|while|until|(.*\/)?(exec|env|nice|nohup|timeout))$/s;
/** A comment, a word or a separator. */
const TOKEN = /#.*|(?:[^\s;&|()'"]|'[^']*'|"[^"]*")+|[;&|()\n]/g;
/** Levels of `sh -c` that are followed. */
const DEPTH = 8;

/** Whether a program is a POSIX shell. */
export function isShell(program: string): boolean {
  return SHELL.test(program);
}

/** The files that a program and its arguments run. */
export function filesOfCommand(words: readonly string[], cwd: string, depth = 0): InvokedFile[] {
  const first = words.findIndex((word) => !PREFIX.test(word));
  if (first < 0 || depth > DEPTH) return [];
  const [program = "", ...args] = words.slice(first);
  if (INTERPRETER.test(program)) {
    const name = args.find((word) => !word.startsWith("-") && word !== "run");
    return name === undefined ? [] : [{ name, cwd, by: "interpreter" }];
  }
  if (!isShell(program) && program !== "." && program !== "source") {
    return [{ name: program, cwd, by: "system" }];
  }
  return filesOfShell(args, cwd, depth);
}

/** The files that a shell runs with these arguments: a script file, or those of a `-c` script. */
function filesOfShell(args: readonly string[], cwd: string, depth: number): InvokedFile[] {
  const at = args.findIndex((word, index) => {
    // As in `-o pipefail`, the word after `-o` belongs to that option.
    const isOptionValue = /^-\w*o$/.test(args[index - 1] ?? "");
    return !word.startsWith("-") && !isOptionValue;
  });
  const operand = args[at];
  if (operand === undefined) return [];
  const isInline = args.slice(0, at).some((flag) => /^-\w*c/.test(flag));
  if (!isInline) return [{ name: operand, cwd, by: "shell" }];
  // In `sh -c SCRIPT NAME ARGS...`, a script that uses "$@" probably runs ARGS as a command.
  const wrapped = operand.includes('"$@"') ? args.slice(at + 2) : [];
  // If the script contains something like `bash -c "$1"`, its arguments may be scripts too.
  const scripts = operand.includes('-c "$') ? [operand, ...wrapped] : [operand];
  return [
    ...scripts.flatMap((script) => filesOfScript(script, cwd, depth + 1)),
    ...filesOfCommand(wrapped, cwd, depth + 1),
  ];
}

/** The files that the text of a shell script runs. */
export function filesOfScript(script: string, cwd: string, depth = 0): InvokedFile[] {
  const commands: string[][] = [[]];
  for (const token of script.match(TOKEN) ?? []) {
    if (/^[#;&|()\n]/.test(token)) commands.push([]);
    else commands.at(-1)?.push(token.replace(/'([^']*)'|"([^"]*)"/g, "$1$2"));
  }
  let directory = cwd;
  return commands.flatMap((words) => {
    const [program, target = "."] = words;
    if (program !== "cd") return filesOfCommand(words, directory, depth);
    if (!target.includes("$")) directory = pathFrom(directory, target);
    return [];
  });
}
