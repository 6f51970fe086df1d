/**
 * The alert channels and open alerts that earlier releases have stored.
 *
 * @module
 */

/** A channel's secret, as any release has written it. */
export interface WrittenChannel<Kind extends string> {
  /** The service, or the one that stood in for it. */
  readonly kind: Kind;
  /** Where messages go. */
  readonly url?: string;
  /** Where 0.7.0 and 0.8.0 put the URL of the kinds that their predecessor did not know. */
  readonly chatUrl?: string;
  /** The CA of that URL's certificate. */
  readonly ca?: string;
}

/** The kinds that 0.6.0 stored for services that now have their own, by that own kind. */
const STAND_IN_KINDS: Readonly<Record<string, readonly string[]>> = {
  mattermost: ["slack", "webhook"],
  rocketchat: ["slack", "webhook"],
  teams: ["webhook"],
};

/** A channel in today's form. `kindOf` recognizes a service by its URL. */
export function upgradeChannel<Kind extends string>(
  { kind, chatUrl = "", url = chatUrl, ...rest }: WrittenChannel<Kind>,
  kindOf: (url: URL) => Kind,
): { kind: Kind; url: string; ca?: string } {
  const inferred = kindOf(new URL(url));
  return { kind: STAND_IN_KINDS[inferred]?.includes(kind) ? inferred : kind, url, ...rest };
}

/** What a migration reads of a problem in the ledger. */
export interface WrittenProblem {
  /** When the ledger first saw it. */
  readonly since: number;
  /** Its alert, if one was sent. */
  readonly sent: { readonly at: number; readonly since?: number } | null;
}

/** A tracked problem in today's form. Version 0.6.0 did not store the start that its alert gave. */
export function upgradeTracked<Tracked extends WrittenProblem>(tracked: Tracked): Tracked {
  const { since, sent } = tracked;
  if (sent === null || sent.since !== undefined) return tracked;
  // A problem that began after its alert has come back, and the alert was about its earlier time.
  return { ...tracked, sent: { ...sent, since: Math.min(since, sent.at) } };
}
