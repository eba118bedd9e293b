// The main navigation, and the tabs of its entries.
import { signal } from "@preact/signals";
import { problems } from "../api/problems.ts";
import { active } from "../api/store.ts";
import { Icon } from "../kit/icon.tsx";
import { PageTabs } from "../kit/tabs.tsx";
import { badgeOf } from "../lib/problems.ts";
import { ABOUT, ENTRIES, entryOf, pagesOf } from "./places.ts";
import { href, path } from "./router.ts";

/** Whether the navigation is shown in a narrow window. */
export const isMenuOpen = signal(false);

export function Navigation() {
  const current = entryOf(path.value);
  const hide = (): void => {
    isMenuOpen.value = false;
  };
  return (
    <nav aria-label="Main" id="menu" class={isMenuOpen.value ? "open" : ""}>
      <ul>
        {ENTRIES.map((it, at) => {
          return [
            it.section && it.section !== ENTRIES[at - 1]?.section && <li key={`${it.section}:`} class="section" aria-hidden="true">{it.section}</li>,
            <li key={it.name}>
              <a href={href(it.page)} onClick={hide} aria-current={it === current ? "page" : undefined}>
                <Icon name={it.icon} />{it.name}
                {it.page === "/problems" && <ProblemCount />}
                {it.page === "/deployments" && active.value.size > 0 && <Badge sign={active.value.size} text={`${active.value.size} in progress`} />}
              </a>
            </li>,
          ];
        })}
        <li class="about"><a href={href(ABOUT.page)} onClick={hide} aria-current={path.value === ABOUT.page ? "page" : undefined}><Icon name="about" />{ABOUT.name}</a></li>
      </ul>
    </nav>
  );
}

const Badge = ({ sign, text, tone = "" }: { sign: number | string; text: string; tone?: string }) => (
  <span class={`badge ${tone}`} title={text}><span aria-hidden="true">{sign}</span><span class="vh">{text}</span></span>
);

function ProblemCount() {
  const found = problems.value.whole;
  const badge = badgeOf(found);
  return badge && badge.tone !== "mute" ? <Badge sign={found.attention.length || "?"} {...badge} /> : null;
}

/** The tabs of the entry that `page` belongs to. */
export function SectionTabs({ page }: { page: string }) {
  const entry = entryOf(page);
  return entry ? <PageTabs label={`${entry.name} pages`} current={page} pages={pagesOf(entry).map((it) => [it.name, it.page])} /> : null;
}
