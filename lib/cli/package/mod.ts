/**
 * The server package: a `.tar.gz` of Deno's binary and the bundled program.
 *
 * | owns                                         | file                |
 * |----------------------------------------------|---------------------|
 * | finding or building the package for a server | `obtain_package.ts` |
 * | its layout and build ID                      | `server_package.ts` |
 * | Deno's binary for each architecture          | `deno_binary.ts`    |
 * | the archive format                           | `tar.ts`            |
 * | limits                                       | `limits.ts`         |
 *
 * @module
 */
export { type Architecture, architectureOf, ARCHITECTURES, DENO_VERSION } from "./deno_binary.ts";
export * from "./obtain_package.ts";
export * from "./server_package.ts";
