// A button that opens a menu of actions.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Icon, type IconName } from "./icon.tsx";

export interface MenuItem {
  name: string;
  icon: IconName;
  run: () => void;
  danger?: boolean;
}

export function Menu({ label, items }: { label: string; items: MenuItem[] }) {
  const [isOpen, setOpen] = useState(false);
  const box = useRef<HTMLDivElement>(null);
  const button = useRef<HTMLButtonElement>(null);
  const entries = (): HTMLElement[] => [...(box.current?.querySelectorAll<HTMLElement>("[role=menuitem]") ?? [])];
  useLayoutEffect(() => {
    if (!isOpen) return undefined;
    entries()[0]?.focus();
    const closeIfOutside = (event: Event): void => void (box.current?.contains(event.target as Node) || setOpen(false));
    const listeners = new AbortController();
    for (const type of ["pointerdown", "focusin"]) document.addEventListener(type, closeIfOutside, { signal: listeners.signal });
    return () => listeners.abort();
  }, [isOpen]);
  // A dialog returns the focus to the element that had it, which must outlive the menu.
  const close = (): void => {
    button.current?.focus();
    setOpen(false);
  };
  const press = (event: KeyboardEvent): void => {
    const all = entries();
    const at = all.indexOf(event.target as HTMLElement);
    const next = { ArrowDown: (at + 1) % all.length, ArrowUp: at - 1, Home: 0, End: -1 }[event.key];
    if (next !== undefined) all.at(next)?.focus();
    else if (event.key === "Escape") close();
    else return;
    event.preventDefault();
  };
  return (
    <div class="menu" ref={box}>
      <button type="button" class="square" ref={button} aria-label={label} title={label} aria-haspopup="menu" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}><Icon name="more" /></button>
      {isOpen && (
        <div role="menu" aria-label={label} onKeyDown={press}>
          {items.map((it) => (
            <button key={it.name} type="button" role="menuitem" tabIndex={-1} class={it.danger ? "danger" : ""} onClick={() => { close(); it.run(); }}><Icon name={it.icon} />{it.name}</button>
          ))}
        </div>
      )}
    </div>
  );
}
