import { assert } from "@std/assert";
import { Child, programWith } from "./child.ts";
import { Namespace } from "./namespace.ts";

/** A network namespace with some addresses, and processes that end with it. */
export class NamespacePrograms implements AsyncDisposable {
  readonly network: Namespace;
  readonly #children: Child[] = [];

  /** @param folder the directory that `muster` may read and write. */
  constructor(addresses: readonly string[], readonly folder: string) {
    const network = Namespace.make(addresses);
    assert(network !== undefined, "cannot create a network namespace");
    this.network = network;
  }

  /** Starts any command. */
  spawn(...command: string[]): Child {
    const child = new Child(this.network.command(command));
    this.#children.push(child);
    return child;
  }

  /** Starts `muster`, with further flags for Deno. */
  muster(args: readonly string[], denoFlags: readonly string[] = []): Child {
    return this.spawn(...programWith(this.folder, denoFlags), ...args);
  }

  /** Starts a node, and waits until it is ready. */
  async node(...flags: string[]): Promise<{ child: Child; address: string }> {
    const child = this.muster(flags);
    const [, address = ""] = await child.printed(/^ready \S+ (\S+)/m);
    return { child, address };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#children) await child.kill();
    this.network[Symbol.dispose]();
  }
}
