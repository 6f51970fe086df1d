/** A whole block, with the headers that only an encrypted key in OpenSSL's old format has. */
const BLOCK =
  /-----BEGIN ([A-Z\d ]+)-----(\s*Proc-Type: *\S+\s+DEK-Info: *\S+\s)?([A-Za-z\d+/=\s]*)-----END \1-----/g;
const BASE64 = /^[A-Za-z\d+/]+={0,2}$/;

/** What a PEM file holds. Each block is in the strict form of RFC 7468. */
export interface PemFile {
  /** In the file's order. */
  readonly certificates: readonly string[];
  /** The first private key: PKCS #1, SEC 1 or PKCS #8. */
  readonly key: string | undefined;
  /** Whether that key needs a passphrase. */
  readonly isEncrypted: boolean;
  /** Whether a block was left out because it is cut short or is not base64. */
  readonly isDamaged: boolean;
}

/**
 * Reads a PEM file as tools and editors leave it: with any line ends, indentation, a byte order
 * mark, and comments, bag attributes or other blocks in between.
 */
export function readPem(text: string): PemFile {
  const certificates: string[] = [];
  const keys: string[] = [];
  // Without its NULs, UTF-16 that was decoded as UTF-8 is ASCII. PowerShell's `>` writes it.
  const uncommented = text.replaceAll("\0", "").replace(/^[\ufeff\ufffd \t]*#.*/gm, "");
  const rest = uncommented.replace(BLOCK, (whole, label: string, headers = "", body: string) => {
    const base64 = body.replace(/\s/g, "");
    if (base64.length % 4 !== 0 || !BASE64.test(base64)) return whole;
    const head = headers === "" ? [] : [...headers.trim().split(/\s+(?=DEK)/), ""];
    const lines = [...head, ...base64.match(/.{1,64}/g) ?? []];
    const block = `-----BEGIN ${label}-----\n${lines.join("\n")}\n-----END ${label}-----\n`;
    if (label === "CERTIFICATE") certificates.push(block);
    else if (label.endsWith("PRIVATE KEY")) keys.push(block);
    return "";
  });
  const [key] = keys;
  return {
    certificates,
    key,
    isEncrypted: key !== undefined && /BEGIN ENCRYPTED|Proc-Type:/.test(key),
    isDamaged: /--(?:BEGIN|END) /.test(rest),
  };
}
