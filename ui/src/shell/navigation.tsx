// The main navigation, and the tabs of its entries.
import { signal } from "@preact/signals";
import { active, waiting } from "../api/store.ts";
import { Icon } from "../kit/icon.tsx";
import { PageTabs } from "../kit/tabs.tsx";
import { ABOUT, ENTRIES, entryOf, pagesOf } from "./places.ts";
import { href, path } from "./router.ts";

/** Whether the navigation is shown in a narrow window. */
export const isMenuOpen = signal(false);

export function Navigation() {
  const current = entryOf(path.value);
  const badges: Record<string, [number, string]> = { Apps: [waiting.value.length, "waiting"], Deployments: [active.value.size, "in progress"] };
  const hide = (): void => {
    isMenuOpen.value = false;
  };
  return (
    <nav aria-label="Main" id="menu" class={isMenuOpen.value ? "open" : ""}>
      <ul>
        {ENTRIES.map((it, at) => {
          const [n, what] = badges[it.name] ?? [0, ""];
          return [
            it.section && it.section !== ENTRIES[at - 1]?.section && <li key={`${it.section}:`} class="section" aria-hidden="true">{it.section}</li>,
            <li key={it.name}>
              <a href={href(it.page)} onClick={hide} aria-current={it === current ? "page" : undefined}>
                <Icon name={it.icon} />{it.name}
                {n > 0 && <span class="badge" title={`${n} ${what}`}>{n}<span class="vh"> {what}</span></span>}
              </a>
            </li>,
          ];
        })}
        <li class="about"><a href={href(ABOUT.page)} onClick={hide} aria-current={path.value === ABOUT.page ? "page" : undefined}><Icon name="about" />{ABOUT.name}</a></li>
      </ul>
    </nav>
  );
}

/** The tabs of the entry that `page` belongs to. */
export function SectionTabs({ page }: { page: string }) {
  const entry = entryOf(page);
  return entry ? <PageTabs label={`${entry.name} pages`} current={page} pages={pagesOf(entry).map((it) => [it.name, it.page])} /> : null;
}
