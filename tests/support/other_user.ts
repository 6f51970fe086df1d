const AS_NOBODY = { uid: 65_534, gid: 65_534, cwd: "/" };
/** The options of a test that connects as another user. */
export const NEEDS_ROOT: { ignore: boolean } = { ignore: !canChangeUser() };
const REQUEST = '{"type":"hello","protocol":1,"role":"client"}\n';

function canChangeUser(): boolean {
  try {
    return Deno.uid() === 0 && new Deno.Command("true", AS_NOBODY).outputSync().success;
  } catch {
    return false;
  }
}

/** The first line that `nobody` gets for a request. */
export async function answerToNobody(address: string, request: string = REQUEST): Promise<string> {
  const script = 'exec 3<>"/dev/tcp/${1/://}" && printf %s "$2" >&3 && head -n 1 <&3';
  const args = ["-c", script, "bash", address, request];
  const { stdout } = await new Deno.Command("bash", { args, ...AS_NOBODY }).output();
  return new TextDecoder().decode(stdout);
}
