import type { Catalog, Command } from "../command.ts";
import { type Shell, SHELLS, shellScript } from "../completion/mod.ts";
import { EXIT, UsageError } from "../exit_code.ts";

/** `muster completions SHELL`: prints a completion script. */
export function completionsCommandOf(catalog: Catalog): Command {
  return {
    name: "completions",
    summary: "print a shell completion script",
    usage: [`completions ${SHELLS.join("|")}`],
    flags: [],
    details: "Add one of these to your shell's startup file, then open a new shell:\n" +
      '  ~/.bashrc  eval "$(muster completions bash)"\n' +
      '  ~/.zshrc   eval "$(muster completions zsh)", after compinit\n' +
      "  fish       muster completions fish > ~/.config/fish/completions/muster.fish\n" +
      "Regenerate the script after an upgrade. To complete members, services, programs, keys, " +
      "roles and logins, it queries the cluster given by --clusterip, --token or --context, for " +
      "at most 0.3 s.",
    examples: [
      [`eval "$(muster completions bash)"`, "for the current shell only"],
      ["muster call gr<TAB>", "completes to muster call greet, if that service exists"],
    ],
    arguments: [1, 1],
    async run(args, { output }) {
      const shell = args.positionals[0] as Shell;
      if (!SHELLS.includes(shell)) {
        throw new UsageError(
          `There is no completion for "${shell}": expected ${SHELLS.join(", ")}`,
        );
      }
      output.out(await shellScript(shell, catalog));
      return EXIT.done;
    },
  };
}
