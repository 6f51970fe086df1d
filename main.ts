import type { EarlySignals } from "./lib/cli/process/mod.ts";

if (import.meta.main) {
  // A compiled binary can run no other module, so it starts itself for its child processes.
  Object.assign(globalThis, { [Symbol.for("muster.main")]: Deno.execPath() });
  if (Deno.args[0] === "internal-rounds") {
    const { runRoundProgram } = await import("./lib/hosting/apps/standby/rounds/program/mod.ts");
    await runRoundProgram(Deno.args.slice(1));
  }
  if (Deno.args[0] === "internal-http-proxy") {
    await (await import("./lib/hosting/web/mod.ts")).runProxy();
  }
  if (Deno.args[0] === "internal-backup-copies") {
    (await import("./lib/hosting/backups/member/consistency/mod.ts")).main(
      Deno.args.slice(1),
    );
  }
  const early = listen();
  const { main } = await import("./lib/cli/mod.ts");
  Deno.exit(await main(Deno.args, early));
}

/**
 * Records signals that arrive while the rest of the program loads. Without a listener, PID 1 of a
 * container ignores a signal and any other process dies silently, so this runs before any import.
 */
function listen(): EarlySignals {
  const heard: string[] = [];
  const signals: Deno.Signal[] = ["SIGINT", "SIGHUP"];
  signals.push(Deno.build.os === "windows" ? "SIGBREAK" : "SIGTERM");
  const listeners = signals.map((signal) => [signal, () => void heard.push(signal)] as const);
  for (const [signal, hear] of listeners) Deno.addSignalListener(signal, hear);
  return {
    take: () => {
      for (const [signal, hear] of listeners.splice(0)) Deno.removeSignalListener(signal, hear);
      return heard.splice(0);
    },
  };
}
