import { CLIENTS, type Language, PROGRAMS } from "./language.ts";

/** The Go library, as its single files. */
export const GO: Language = {
  name: "Go",
  interpreter: "go",
  build: makeModule,
  worker: ["./worker"],
  client: ["./client"],
  hasDirectPath: true,
};

/** As a person would: the files in a folder of their own, in the module of two programs. */
async function makeModule(folder: string): Promise<void> {
  await Deno.mkdir(`${folder}/muster`);
  for (const file of ["muster.go", "muster_client.go"]) {
    await Deno.copyFile(`${CLIENTS}${file}`, `${folder}/muster/${file}`);
  }
  await Deno.writeTextFile(`${folder}/go.mod`, "module conformance\n\ngo 1.18\n");
  for (const program of ["worker", "client"]) {
    await Deno.copyFile(`${PROGRAMS}${program}.go`, `${folder}/${program}.go`);
    const { success, stderr } = await new Deno.Command("go", {
      args: ["build", `${program}.go`],
      cwd: folder,
    }).output();
    if (!success) throw new Error(new TextDecoder().decode(stderr));
  }
}
