/**
 * Authentication and access control for secured clusters.
 *
 *     start ─► prepareSecurity ─ stored, admitted or created ─► SecuredIdentity ─► LinkGuard
 *                                                                                     │ every link
 *     certificates ─ parsed by io/tls ────────────────────────────────► judge ────────┘
 *     a machine ─ admit ─► any member ─► the master's CertificateIssuer ─► the table
 *                                                                                │
 *                                                             its certificate ◄──┘
 *
 * A machine proves that it has a token without sending it. Each issued certificate is committed
 * first. The CA's key is stored encrypted in the replicated state, and only voters can decrypt it.
 *
 * | owns                                      | file                                        |
 * |-------------------------------------------|---------------------------------------------|
 * | the part                                  | `security.ts`                               |
 * | obtaining a certificate before startup    | `prepare_security.ts`, `found_security.ts`, `ask_admission.ts` |
 * | a node's credentials; verifying peers     | `secured_identity.ts`, `link_guard.ts`      |
 * | client authentication and revocation      | `client_sessions.ts`, `token_book.ts`, `lease_review.ts` |
 * | the tokens of this node's programs        | `program_tokens.ts`                         |
 * | reporting invalid tokens                  | `wrong_tokens.ts`                           |
 * | relaying admissions                       | `admission_requests.ts`                     |
 * | issuing certificates                      | `certificate_issuer.ts`, `certificates.ts`  |
 * | managing tokens and roles                 | `token_admin.ts`                            |
 * | the replicated table                      | `security_table.ts`, `security_commands.ts` |
 * | seal keys, and sharing them among voters  | `authority_keys.ts`, `key_sharing.ts`       |
 * | seal keys for other parts                 | `voter_keys.ts`                             |
 * | what members and voters ask each other    | `admission_calls.ts`                        |
 * | distributing trusted CAs and removals     | `policy.ts`, `policy_keeper.ts`             |
 * | CA rotation                               | `authority_rotation.ts`                     |
 * | certificate renewal, also after downtime  | `renewal.ts`, `returning_member.ts`         |
 * | the cryptography port                     | `cryptography.ts`                           |
 *
 * The pure logic is in `rules/`, and what a client needs is in `client/`.
 *
 * Deliberate differences from other systems:
 *
 * - The member that a client is connected to checks its rights, and rereads roles twice a second. A
 *   second check on the master, by revision, would fail commands after every change to gain under a
 *   second. A member that is cut off from the master cannot write anyway.
 * - A `welcome` carries no CA, policy or time. Cross-signing keeps a token's pin valid for three
 *   rotations. Members get the master's time with the policy, and date errors show both times.
 * - A backup has the roles in its first line, and can also start an unsecured node.
 * - Members share leases and sessions, since each may write any key and release any lock.
 * - A `principal` field sent by a client is ignored, like any unknown field.
 * - A master without the CA key keeps leading. It soon gets the key from another voter, and if none
 *   has it, no other master could sign either.
 * - Removing a voter advises a CA rotation but does not prompt, since scripts remove members.
 * - A rotation cannot be cancelled, only followed by another or interrupted by `--stolen`. It waits
 *   for absent members for a while, unless the key is compromised.
 *
 * @module
 */
export * from "./certificate_issuer.ts";
export * from "./authority_keys.ts";
export * from "./client/mod.ts";
export type * from "./cryptography.ts";
export * from "./found_security.ts";
export * from "./link_guard.ts";
export * from "./prepare_security.ts";
export * from "./rules/mod.ts";
export * from "./secured_identity.ts";
export * from "./security.ts";
export type * from "./security_commands.ts";
export * from "./security_table.ts";
export type * from "./voter_keys.ts";
