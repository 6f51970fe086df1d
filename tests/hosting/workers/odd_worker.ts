/** What a call may ask of it, as the text of its body. */
type Wish = "crash" | "garbage" | "hang" | "twice" | "late" | "throw" | "pid" | "deep";

const write = (message: unknown) => console.log(JSON.stringify(message));

/** Lines of the standard input. */
async function* lines(): AsyncGenerator<string> {
  let rest = "";
  for await (const text of Deno.stdin.readable.pipeThrough(new TextDecoderStream())) {
    const parts = (rest + text).split("\n");
    rest = parts.pop() ?? "";
    yield* parts;
  }
}

function answer(id: number, body: unknown): void {
  const reply = { type: "reply", id, body };
  switch (body as Wish) {
    case "crash":
      return Deno.exit(7);
    case "garbage":
      console.log("I print what I like");
      return write(reply);
    case "hang":
      return;
    case "twice":
      write(reply);
      return write({ ...reply, body: "again" });
    case "late":
      return void setTimeout(() => write(reply), 300);
    case "throw":
      return write({ type: "error", id, code: "NO_CAKE", message: "all eaten", started: false });
    case "pid":
      return write({ ...reply, body: Deno.pid });
    case "deep":
      return console.log(`{"type":"reply","id":${id},"body":${"[".repeat(99)}${"]".repeat(99)}}`);
    default:
      return write(reply);
  }
}

// A worker for tests: it does with each call what the body of the call says.
if (import.meta.main) {
  write({ type: "ready" });
  for await (const line of lines()) {
    const message = JSON.parse(line);
    if (message.type === "call") answer(message.id, message.body);
  }
}
