import { VISITOR_UPLOADS } from "../limits.ts";

/** A request whose body waits for its worker. */
export interface WaitingUpload {
  /** The address that it came from. */
  readonly visitor: string;
  /** Ends it, and drops its body. */
  evict(): void;
}

/** What one upload holds. */
interface Wait {
  readonly visitor: string;
  bytes: number;
}

/**
 * Bounds the memory of all request bodies that wait for workers, in HTTP/1 and HTTP/2.
 *
 * Back-pressure keeps each of them small, but neither protocol can stop a body's first bytes. At
 * the bound, the visitor with the most waiting uploads loses one. Uploads are counted rather than
 * bytes, since one legitimate fast upload holds as many bytes as thirty stalled ones.
 */
export class WaitingUploads {
  readonly #limitBytes: number;
  /** This and each visitor's set are in the order in which the uploads began to wait. */
  readonly #waits = new Map<WaitingUpload, Wait>();
  readonly #byVisitor = new Map<string, Set<WaitingUpload>>();
  #totalBytes = 0;

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  /** Whether they hold over half of the bound. */
  get isCrowded(): boolean {
    return 2 * this.#totalBytes > this.#limitBytes;
  }

  /** Records what an upload now holds. This may evict any upload, also that one. */
  hold(upload: WaitingUpload, bytes: number): void {
    if (bytes === 0) return this.release(upload);
    const wait = this.#waits.get(upload) ?? this.#beginWait(upload);
    this.#totalBytes += bytes - wait.bytes;
    wait.bytes = bytes;
    while (this.#totalBytes > this.#limitBytes) {
      const victim = this.#chooseVictim();
      this.release(victim);
      victim.evict();
    }
  }

  /** Ends an upload's wait, if it has one. */
  release(upload: WaitingUpload): void {
    const wait = this.#waits.get(upload);
    if (wait === undefined) return;
    this.#totalBytes -= wait.bytes;
    this.#waits.delete(upload);
    const uploads = this.#byVisitor.get(wait.visitor) as Set<WaitingUpload>;
    uploads.delete(upload);
    if (uploads.size === 0) this.#byVisitor.delete(wait.visitor);
  }

  #beginWait(upload: WaitingUpload): Wait {
    const wait = { visitor: upload.visitor, bytes: 0 };
    this.#waits.set(upload, wait);
    const uploads = this.#byVisitor.get(wait.visitor) ?? new Set();
    this.#byVisitor.set(wait.visitor, uploads.add(upload));
    return wait;
  }

  /** The oldest upload of the visitor with the most, or of all if each has only a few. */
  #chooseVictim(): WaitingUpload {
    let most: Set<WaitingUpload> | undefined;
    for (const uploads of this.#byVisitor.values()) {
      if (uploads.size > (most?.size ?? VISITOR_UPLOADS)) most = uploads;
    }
    return (most ?? this.#waits).keys().next().value as WaitingUpload;
  }
}
