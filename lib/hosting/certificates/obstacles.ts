/** What can keep the master from ordering any certificate, and the words for it. */

/** `no-ca`: none is set up. `compromised`: the cluster's CA is. `no-key`: it cannot encrypt. */
export type CertificateObstacle = "no-ca" | "compromised" | "no-key";

/** The cause of each obstacle, and its fix. */
export const CERTIFICATE_OBSTACLES: Readonly<Record<CertificateObstacle, string>> = {
  "no-ca": "No CA is set up: run muster certs setup --email ADDRESS --directory URL",
  compromised: "The cluster's compromised CA is still being replaced",
  "no-key": "The master cannot get the certificates' encryption key: start a member that may " +
    "vote and has it. If the key is lost, run muster certs setup with --reset",
};
