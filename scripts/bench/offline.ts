/**
 * Runs a script in a network namespace that has only loopback, so that the third-party servers that
 * it starts reach nothing else. It gets `input` as JSON in its one argument, and prints its result
 * as JSON.
 */
export async function runOffline<Result>(script: string, input: unknown): Promise<Result> {
  const args = [
    ...Deno.uid() === 0 ? ["--net"] : ["--net", "--map-current-user", "--keep-caps"],
    ...["sh", "-c", 'ip link set lo up && exec "$@"', "sh"],
    ...[Deno.execPath(), "run", "--allow-all", script, JSON.stringify(input)],
  ];
  const { success, stdout } = await new Deno.Command("unshare", { args, stderr: "inherit" })
    .output();
  if (!success) throw new Error(`${script} failed in its network namespace`);
  return JSON.parse(new TextDecoder().decode(stdout));
}
