// What all pages are made of.
import type { ButtonHTMLAttributes, ComponentChildren } from "preact";
import { useEffect, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Role, may } from "../api/session.ts";
import type { AppInstances } from "../api/types.ts";
import { type Said, type Tone, said, tone } from "../status.ts";
import { brief, type Difference } from "../lib/diff.ts";
import { ago } from "../lib/format.ts";

const PATHS: Record<string, string> = {
  ok: "M3 8.500 6.500 12 13 4.500",
  bad: "M4 4l8 8M12 4l-8 8",
  warn: "M8 3v6M8 12v.5",
  info: "M13 8a5 5 0 1 1-1.500-3.500M13 2v3h-3",
  wait: "M8 4v4l2.500 2M8 1.500a6.500 6.500 0 1 1 0 13 6.500 6.500 0 0 1 0-13",
  mute: "M5.500 3v10M10.500 3v10",
  down: "M8 2v9M4 8l4 4 4-4",
  search: "M7 2.500a4.500 4.500 0 1 1 0 9 4.500 4.500 0 0 1 0-9M10.500 10.500 14 14",
  right: "M6 3l5 5-5 5",
  menu: "M2.500 4h11M2.500 8h11M2.500 12h11",
  user: "M8 2.500a2.750 2.750 0 1 1 0 5.500 2.750 2.750 0 0 1 0-5.500M2.750 14a5.250 4 0 0 1 10.500 0",
  lock: "M4 7.500h8v6H4zM5.500 7.500V5a2.500 2.500 0 0 1 5 0v2.500",
};

/** A sign; the word beside it says the same. */
export const Icon = ({ name }: { name: string }) => (
  <svg class="icon" width="14" height="14" viewBox="0 0 16 16" aria-hidden="true" focusable="false">
    <path d={PATHS[name] ?? ""} fill="none" stroke="currentColor" stroke-width="1.8" stroke-linecap="round" stroke-linejoin="round" />
  </svg>
);

/** A state: colour, sign and word. */
export const Chip = ({ tone, icon, children }: { tone: Tone; icon?: string; children: ComponentChildren }) => (
  <span class={`chip ${tone}`}>
    <Icon name={icon ?? tone} />
    {children}
  </span>
);

/** How an app is, in the server's words. */
export const StatusChip = ({ of }: { of: Said }) => <Chip tone={tone(of.status)}>{said(of)}</Chip>;

/** How long ago something was. It goes on by itself: what stands around it is not drawn anew each second. */
export const Ago = ({ time }: { time: string }) => <>{ago(time)}</>;

/** A button that changes something: it is there for those who may. */
export const Act = ({ needs = "deployer", ...rest }: { needs?: Role } & ButtonHTMLAttributes) =>
  may(needs) ? <button type="button" {...rest} /> : null;

/** One segment for each instance up to here; more are drawn in proportion. */
const SEGMENTS_MAX = 12;

/** How an app's instances are, as a bar of segments. */
export function HealthBar({ of }: { of: AppInstances }) {
  const { healthy: good, unhealthy: bad } = of;
  const coming = Math.max(0, of.running - good - bad) + of.staged;
  const missing = Math.max(0, of.wanted - good - bad - coming);
  const parts: [string, number, string][] = [
    ["ok", good, of.checked ? "healthy" : "running"],
    ["info", coming, "starting"],
    ["bad", bad, "unhealthy"],
    ["wait", missing, "missing"],
  ];
  const there = parts.filter(([, n]) => n > 0);
  const label = there.length === 0 ? "no instances" : there.map(([, n, what]) => `${n} ${what}`).join(", ");
  const sum = good + bad + coming + missing;
  return (
    <span class="hb" role="img" aria-label={label} title={label}>
      {there.flatMap(([kind, n]) =>
        sum <= SEGMENTS_MAX
          ? Array.from({ length: n }, (_, at) => <i key={kind + at} class={kind} />)
          : [<i key={kind} class={kind} style={{ flexGrow: n }} />],
      )}
    </span>
  );
}

/** How much of something is taken. */
export function Bar({ used, of, label, tone = "" }: { used: number; of: number; label: string; tone?: string }) {
  const part = of > 0 ? Math.min(100, (used / of) * 100) : 0;
  return (
    <span class={`bar ${tone}`} role="img" aria-label={label} title={label}>
      <b style={{ width: `${part}%` }} />
    </span>
  );
}

/** Copies a text, and says that it did. */
export function Copy({ text, what }: { text: string; what: string }) {
  const [said, say] = useState("Copy");
  useEffect(() => {
    if (said === "Copy") return;
    const timer = setTimeout(() => say("Copy"), 2000);
    return () => clearTimeout(timer);
  }, [said]);
  const copy = async (): Promise<void> => say((await toClipboard(text)) ? "Copied" : "Select and copy");
  return (
    <button type="button" class="small" aria-label={said === "Copy" ? `Copy ${what}` : said} onClick={() => void copy()}>
      {said}
    </button>
  );
}

/** Browsers keep the clipboard from pages that did not come over HTTPS; the old way works there. */
async function toClipboard(text: string): Promise<boolean> {
  if (navigator.clipboard) {
    return navigator.clipboard.writeText(text).then(() => true, () => false);
  }
  const area = document.createElement("textarea");
  area.value = text;
  (document.querySelector("dialog[open]") ?? document.body).append(area);
  area.select();
  const done = document.execCommand("copy");
  area.remove();
  return done;
}

/** The same on the command line. */
export const Cli = ({ line }: { line: string }) => (
  <p class="cli">
    {/* A line must not break at the hyphens of a flag. */}
    <code>{line.split(/(?<= )(--?[a-z][a-z-]{0,27})/).map((it, n) => (n % 2 ? <span key={n} class="nowrap">{it}</span> : it))}</code>
    <Copy text={line} what="the command" />
  </p>
);

/** A part of a page with its heading. */
export function Card({ title, aside, actions, tone, children }: {
  title: ComponentChildren; aside?: ComponentChildren; actions?: ComponentChildren; tone?: string; children: ComponentChildren;
}) {
  const id = useId();
  return (
    <section class={`card ${tone ?? ""}`} aria-labelledby={id}>
      <div class="row">
        <h2 id={id}>{title}</h2>
        {aside && <span class="muted">{aside}</span>}
        {actions && <span class="row end">{actions}</span>}
      </div>
      {children}
    </section>
  );
}

/** Scrolls a row of links sideways until the one to where the reader is can be seen: in narrow windows it may be cut off. */
export function showCurrent(strip: HTMLElement | null): void {
  const current = strip?.querySelector("[aria-current=page]")?.getBoundingClientRect();
  const seen = strip?.getBoundingClientRect();
  if (!strip || !current || !seen) return;
  if (current.right > seen.right) strip.scrollLeft += Math.ceil(current.right - seen.right);
  else if (current.left < seen.left) strip.scrollLeft -= Math.ceil(seen.left - current.left);
}

/** Nothing to show, and what to do about it. */
export const Empty = ({ children }: { children: ComponentChildren }) => <div class="empty">{children}</div>;

/** A page's heading. The keyboard arrives at it. */
export function Heading({ title, aside, children }: { title: string; aside?: ComponentChildren; children?: ComponentChildren }) {
  useEffect(() => {
    document.title = `${title} – Ekiden`;
  }, [title]);
  return (
    <div class="row head-row">
      <h1 tabIndex={-1}>{title}</h1>
      {aside && <span class="muted">{aside}</span>}
      <span class="row end">{children}</span>
    </div>
  );
}

/** Fields that differ. */
export const Differences = ({ of }: { of: Difference[] }) =>
  of.length === 0 ? (
    <p class="muted">No differences.</p>
  ) : (
    <ul class="diff" aria-label="Changed fields">
      {of.map((it) => (
        <li key={it.path}>
          <span class="field">{it.path}</span>{" "}
          {it.before !== undefined && <del><span class="vh">was </span>{brief(it.before)}</del>}{" "}
          {it.after !== undefined && <ins><span class="vh">becomes </span>{brief(it.after)}</ins>}
          {it.after === undefined && <span class="muted"> removed</span>}
          {it.before === undefined && <span class="muted"> new</span>}
        </li>
      ))}
    </ul>
  );

/** A dialog of the browser's own: it keeps the keyboard inside, and gives it back. */
export function Dialog({ title, onClose, wide, isSticky = false, children }: {
  title: string; onClose: () => void; wide?: boolean; isSticky?: boolean; children: ComponentChildren;
}) {
  const dialog = useRef<HTMLDialogElement>(null);
  const id = useId();
  // A stray click outside the dialog must not discard what the user has entered.
  const isEdited = useRef(isSticky);
  // Before anything else is drawn: who types at once types here, and not the keys of the page.
  useLayoutEffect(() => {
    const before = document.activeElement as HTMLElement | null;
    dialog.current?.showModal();
    if (!dialog.current?.querySelector("[autofocus]")) (dialog.current?.querySelector<HTMLElement>(".field-label input") ?? dialog.current?.querySelector<HTMLElement>(".field-label select"))?.focus();
    return () => before?.focus?.();
  }, []);
  return (
    <dialog
      ref={dialog}
      class={wide ? "wide" : ""}
      aria-labelledby={id}
      onCancel={(event) => (event.preventDefault(), onClose())}
      onInput={(event) => (isEdited.current ||= (event.target as Element).closest("form") !== null)}
      onClick={(event) => event.target === dialog.current && !isEdited.current && onClose()}
    >
      <div class="dialog">
        <div class="row">
          <h2 id={id}>{title}</h2>
          <button type="button" class="small end" onClick={onClose}>Close</button>
        </div>
        {children}
      </div>
    </dialog>
  );
}

/** A table that scrolls by itself where it is too wide; then the keyboard can scroll it too. */
export function Scroll({ label, children }: { label: string; children: ComponentChildren }) {
  const box = useRef<HTMLDivElement>(null);
  // In narrow windows, the style sheet shows each cell under its column's title.
  useLayoutEffect(() => {
    box.current?.querySelectorAll("thead tr > *").forEach((it, n) => box.current?.style.setProperty(`--column-${n + 1}`, it.textContent ? JSON.stringify(it.textContent) : "none"));
  });
  return <div ref={box} class="scroll" tabIndex={0} role="group" aria-label={label}>{children}</div>;
}
