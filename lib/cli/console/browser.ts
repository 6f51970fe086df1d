import type { CommandContext } from "../context.ts";

/**
 * Opens a secret link. Every user can read a browser's arguments, and could use the link first, so
 * the browser gets a private file that redirects to it. Disposing of this deletes the file.
 */
export class BrowserLaunch implements Disposable {
  readonly #environment: CommandContext["environment"];
  #file: string | undefined;

  constructor({ environment }: Pick<CommandContext, "environment">) {
    this.#environment = environment;
  }

  /** Rejects with the reason if no browser starts. It may resolve only when the browser exits. */
  async open(link: string): Promise<void> {
    for (const name of ["run", "write", "env"] as const) {
      const { state } = Deno.permissions.querySync({ name });
      if (state !== "granted") throw new Error(`that needs --allow-${name}`);
    }
    const program = this.#environment("BROWSER") || this.#systemOpener();
    // Ubuntu's browsers are snaps, which see neither /tmp nor hidden directories.
    const dir = Deno.build.os === "linux" ? this.#environment("HOME") : undefined;
    this.#file = Deno.makeTempFileSync({
      ...dir && { dir },
      prefix: "muster-console-",
      suffix: ".html",
    });
    Deno.writeTextFileSync(
      this.#file,
      `<!DOCTYPE html><meta http-equiv="refresh" content="0;url=${link}">`,
    );
    const child = new Deno.Command(program, {
      args: [this.#file],
      env: { MUSTER_TOKEN: "" },
      stdin: "null",
      stdout: "null",
      stderr: "null",
      // Ctrl-C must not close the user's browser.
      detached: true,
    }).spawn();
    child.unref();
    const { code } = await child.status;
    // Explorer exits with 1 even when it succeeds.
    if (code !== 0 && program !== "explorer") throw new Error(`${program} exited with ${code}`);
  }

  [Symbol.dispose](): void {
    try {
      if (this.#file !== undefined) Deno.removeSync(this.#file);
    } catch {
      // The user has deleted it.
    }
    this.#file = undefined;
  }

  #systemOpener(): string {
    if (Deno.build.os === "darwin") return "open";
    if (Deno.build.os === "windows") return "explorer";
    if (this.#environment("DISPLAY") || this.#environment("WAYLAND_DISPLAY")) return "xdg-open";
    throw new Error("there is no display");
  }
}
