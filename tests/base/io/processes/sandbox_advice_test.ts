import { assertMatch, assertNotMatch } from "@std/assert";
import { innerScript, startScript } from "../../../../lib/base/io/processes/sandbox_scripts.ts";

/** What a sandbox's inner shell prints when it starts this command. */
function errorsOf(command: string, cwd: string): string {
  const script = startScript([command], cwd, { A: "1" });
  const run = 'printf %s "$1" | sh -c "$2" sh "${#1}" 3>/dev/null';
  const args = ["-c", run, "sh", script, innerScript()];
  return new TextDecoder().decode(new Deno.Command("sh", { args }).outputSync().stderr);
}

Deno.test("only a missing command gets the advice about commands and interpreters", {
  ignore: Deno.build.os !== "linux",
}, () => {
  assertMatch(errorsOf("/no/such/command", "/"), /missing interpreter/);
  assertMatch(errorsOf("true", "/bin/sh"), /cd/);
  assertNotMatch(errorsOf("true", "/bin/sh"), /interpreter/);
});
