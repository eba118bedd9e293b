// Pages that are loaded when somebody goes there: the first load stays small.
import { signal } from "@preact/signals";
import type { ComponentType } from "preact";
import { useEffect, useState } from "preact/hooks";
import { Empty, Heading } from "./parts.tsx";

/** Stands for a page until it is there. A part of a page has no title. */
export function later<P extends object>(title: string | undefined, load: () => Promise<ComponentType<P>>): ComponentType<P> {
  const loaded = signal<{ Page: ComponentType<P> } | undefined>(undefined);
  return function Later(given: P) {
    const [isGone, setGone] = useState(false);
    useEffect(() => {
      if (loaded.peek()) return;
      load().then((Page) => {
        // The keyboard stands at the heading, which is another one now.
        const isThere = document.activeElement?.matches("main h1");
        loaded.value = { Page };
        if (isThere) requestAnimationFrame(() => document.querySelector<HTMLElement>("main h1")?.focus());
      }, () => setGone(true));
    }, []);
    if (loaded.value) return <loaded.value.Page {...given} />;
    return (
      <>
        {title && <Heading title={title} />}
        {isGone
          ? <Empty><p role="alert"><strong>Cannot load this page.</strong> The server is unavailable, or the UI was updated.</p><p><button type="button" onClick={() => location.reload()}>Reload</button></p></Empty>
          : <p class="muted" aria-busy="true">Loading…</p>}
      </>
    );
  };
}
