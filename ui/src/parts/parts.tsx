// What all pages are made of.
import type { ButtonHTMLAttributes, ComponentChildren } from "preact";
import { useEffect, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { problems } from "../api/problems.ts";
import { type Role, may } from "../api/session.ts";
import type { AppInstances, ProblemSubject } from "../api/types.ts";
import { type Said, type Tone, said, tone } from "../status.ts";
import { brief, type Difference } from "../lib/diff.ts";
import { withoutWholeFiles } from "../lib/file-diff.ts";
import { ago } from "../lib/format.ts";
import { appSubject, badgeOf } from "../lib/problems.ts";
import { Icon, type IconName } from "../kit/icon.tsx";

export { Icon };

/** A state: colour, sign and word. */
export const Chip = ({ tone, icon, children }: { tone: Tone; icon?: IconName; children: ComponentChildren }) => (
  <span class={`chip ${tone}`}>
    <Icon name={icon ?? tone} />
    <span>{children}</span>
  </span>
);

/** A subject's status, with the badge of its problems. It is green only if the problem list has nothing against it. */
export function CheckedChip({ subject, check, tone, children }: { subject: ProblemSubject; check?: string; tone: Tone; children: ComponentChildren }) {
  const found = problems.value.about([subject], check);
  const badge = badgeOf(found);
  return (
    <span class="chips">
      {badge && tone === "ok" ? <Chip tone="mute" icon="dot">{children}</Chip> : <Chip tone={tone}>{children}</Chip>}
      {badge && found.freshness !== "loading" && <span title={found.attention.map((problem) => problem.title).join("\n")}><Chip tone={badge.tone}>{badge.text}</Chip></span>}
    </span>
  );
}

/** How an app is, in the server's words. */
export const StatusChip = ({ of }: { of: Said & { id: string } }) => <CheckedChip subject={appSubject(of)} tone={tone(of.status)}>{said(of)}</CheckedChip>;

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
    <button type="button" class="small quiet" aria-label={said === "Copy" ? `Copy ${what}` : said} onClick={() => void copy()}>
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

/** Text that wraps between words, and within a word only if it is longer than a line. */
export const Words = ({ text }: { text: string }) => <>{text.split(/(\S*[-/]\S*)/).map((it, n) => (n % 2 ? <span key={n} class="word">{it}</span> : it))}</>;

/** The same on the command line. */
export const Cli = ({ line }: { line: string }) => (
  <p class="cli">
    <code><Words text={line} /></code>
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
      {of.flatMap(withoutWholeFiles).map((it) => (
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
          <button type="button" class="small square quiet end" aria-label="Close" onClick={onClose}><Icon name="close" /></button>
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
