// Shows the URL of a route.
import { isWebUrl, urlParts } from "../lib/urls.ts";

/** Links to the URL if a browser can open it. A long one wraps between its parts. */
export function Url({ of }: { of: string }) {
  const parts = urlParts(of).map((it, n) => <span key={n} class="word">{it}</span>);
  return isWebUrl(of) ? <a class="url" href={of} aria-label={of} target="_blank" rel="noreferrer noopener">{parts}</a> : <code class="url">{parts}</code>;
}
