/**
 * Hints for common mistakes in the address of a restic backup repository, such as writing it as for
 * the AWS CLI, scp or a browser. The first pattern that matches gives the hint.
 */
import type { Mistake } from "../../../base/core/mod.ts";

const S3_FORM = "write the endpoint and then the bucket, like s3:s3.eu-west-1.amazonaws.com/BUCKET";

/** Hints for an address that has been rejected. */
export const INVALID_ADDRESSES: readonly Mistake[] = [
  { pattern: /^["'\s]|\p{Cc}/u, advice: "remove the quotes, spaces or line ending around it" },
  { pattern: /^s3:.*@/, advice: "the keys go in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY" },
  { pattern: /^(s3a?|arn:aws:s3):/, advice: S3_FORM },
  { pattern: /^(b2|gs|r2):/, advice: "use the provider's S3 endpoint" },
  { pattern: /^(azure|swift|rclone):/, advice: "that backend of restic is not supported" },
  { pattern: /^https?:/, advice: "put s3: or rest: before the URL" },
  {
    pattern: /^rest:https?:.*@/,
    advice: "put the login in RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD, or percent-encode it",
  },
  { pattern: /^rest:(?!https?:)/, advice: "https:// or http:// must follow rest:" },
  { pattern: /^sftp:[^@]*$/, advice: "name the user, since members do not read ~/.ssh/config" },
  { pattern: /^sftp:[^@:]*:[^@]*@/, advice: "SFTP takes no password, only --sftp-key FILE" },
  { pattern: /^(ssh:|scp:|[\w.-]+@)/, advice: "an address for SSH starts with sftp:" },
  {
    pattern: /^([.~\\]|[A-Za-z]:[\\/]|(file|local|nfs|smb):)/,
    advice: "a directory is given by its absolute path on the members, like /mnt/backups",
  },
];

/** Hints for an address that is valid, but probably not what the operator meant. */
export const DOUBTFUL_ADDRESSES: readonly Mistake[] = [
  {
    pattern: /^s3:(?!localhost\/)[\w-]+\//,
    advice: `what follows s3: is taken as a host: ${S3_FORM}`,
  },
  {
    pattern:
      /^s3:(https?:\/\/)?[^/]+\.(s3[\w.-]*\.(amazonaws|backblazeb2)|\w+\.digitaloceanspaces)\.com\//,
    advice: `the host seems to include the bucket: ${S3_FORM}`,
  },
  { pattern: /^s3:.*console\.aws\.amazon\.com\//, advice: `that is AWS's web console: ${S3_FORM}` },
  {
    pattern: /^sftp:[^/:]+:\d{2,5}[:/]/,
    advice: "the number is taken as a directory: for a port, write sftp://USER@HOST:PORT//PATH",
  },
  {
    pattern: /^rest:https?:\/\/[\w-]+:\d*[/?#].*@/,
    advice: "a password with /, ? or # must be percent-encoded, or be in RESTIC_REST_PASSWORD",
  },
  {
    pattern: /^\/\/|^\/.*:\//,
    advice: "it is taken as a directory on the members, and not mounted",
  },
];
