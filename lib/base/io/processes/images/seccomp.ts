/**
 * Container images often call `chown` or `setuid` as they start. Those calls would fail in a
 * sandbox, whose user namespace has only one user, so a seccomp filter fakes their success.
 */

/**
 * For each architecture, its `AUDIT_ARCH` and the system calls that change a file's owner
 * (`chown` and its variants), or a process's identity (`set*uid`, `set*gid` and `setgroups`).
 */
const ARCHITECTURES = {
  x86_64: {
    audit: 0xc000003e,
    owner: [92, 93, 94, 260],
    identity: [105, 106, 113, 114, 116, 117, 119, 122, 123],
  },
  aarch64: {
    audit: 0xc00000b7,
    owner: [54, 55],
    identity: [143, 144, 145, 146, 147, 149, 151, 152, 159],
  },
} as const;

/** Opcodes of classic BPF. */
const OPCODE = { load: 0x20, jumpIfEqual: 0x15, return: 0x06 } as const;
/** Offsets in `struct seccomp_data`. */
const FIELD = { call: 0, architecture: 4 } as const;
/** `skip` is `SECCOMP_RET_ERRNO` with errno 0: the call is not made, and reports success. */
const VERDICT = { allow: 0x7fff0000, skip: 0x00050000 } as const;

/**
 * The bytes of a BPF program that skips the calls in `ARCHITECTURES`, and allows all others. It is
 * for compatibility, and is no security boundary: see seccomp(2).
 */
export function oneUserFilter(): number[] {
  const { audit, owner, identity } = ARCHITECTURES[Deno.build.arch];
  const calls = [...owner, ...identity];
  return [
    instruction(OPCODE.load, FIELD.architecture),
    instruction(OPCODE.jumpIfEqual, audit, 0, calls.length + 1),
    instruction(OPCODE.load, FIELD.call),
    ...calls.map((call, at) => instruction(OPCODE.jumpIfEqual, call, calls.length - at)),
    instruction(OPCODE.return, VERDICT.allow),
    instruction(OPCODE.return, VERDICT.skip),
  ].flat();
}

/** The bytes of a `struct sock_filter`, little-endian. */
function instruction(opcode: number, operand: number, skipIfTrue = 0, skipIfFalse = 0): number[] {
  const bytes = [0, 8, 16, 24].map((shift) => operand >>> shift & 0xff);
  return [opcode, 0, skipIfTrue, skipIfFalse, ...bytes];
}
