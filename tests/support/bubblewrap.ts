/** Options for a test that needs bubblewrap and user namespaces. */
export const NEEDS_BUBBLEWRAP = { ignore: !canIsolate() };

function canIsolate() {
  const args = [
    "--unshare-user",
    "--unshare-pid",
    "--ro-bind",
    "/",
    "/",
    "--proc",
    "/proc",
    "true",
  ];
  try {
    return new Deno.Command("bwrap", { args }).outputSync().success;
  } catch {
    return false;
  }
}
