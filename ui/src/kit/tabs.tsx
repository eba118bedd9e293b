// Links between the pages of one section.
import { href } from "../shell/router.ts";

/** `pages` are pairs of a name and a path. */
export const PageTabs = ({ label, current, pages }: { label: string; current: string; pages: (readonly [string, string])[] }) => (
  <nav aria-label={label}>
    <ul class="tabs">
      {pages.map(([name, page]) => <li key={page}><a href={href(page)} aria-current={current === page ? "page" : undefined}>{name}</a></li>)}
    </ul>
  </nav>
);
