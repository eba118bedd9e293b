// Shows the URL of a route.

/** Links to the URL if a browser can open it, which excludes TCP routes and wildcards. */
export const Url = ({ of }: { of: string }) =>
  /^https?:\/\/[^*]+$/.test(of) ? <a class="url" href={of} target="_blank" rel="noreferrer noopener">{of}</a> : <code class="url">{of}</code>;
