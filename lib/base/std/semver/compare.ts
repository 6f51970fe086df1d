// @ts-types="./compare.d.ts"
export { compare } from "npm:deno-std@1.4.0/semver/compare.js";
