// What an app's containers wrote, also those that are gone, and what they write.
import { useEffect, useRef, useState } from "preact/hooks";
import { ApiError } from "../../api/refusal.ts";
import { stream } from "../../api/sse.ts";
import type { App } from "../../api/store.ts";
import type { LogLines, LoggedLine } from "../../api/types.ts";
import { colorRuns } from "../../lib/ansi.ts";
import { cli } from "../../lib/cli.ts";
import { clock, short } from "../../lib/format.ts";
import { type Piece, marked, plain } from "../../lib/lines.ts";
import { Cli } from "../../parts/parts.tsx";
import { parameter, setParameters } from "../../shell/router.ts";
import type { Part } from "./app.tsx";

/** So many lines stay on the page: the newest. */
const KEPT = 2000;
/** So many from before are shown at first. */
const BEFORE = "500";
/** Drawn anew so often, milliseconds: little at a time, so that a log of thousands of lines a second does not stutter. */
const PACE = 100;
/** About as high is a line, pixels, until it was seen. */
const HEIGHT = 20;
/** So many lines are made, and drawn, together: about a screenful. */
const PART = 50;
/** After a stream broke it is opened again, milliseconds. */
const AGAIN = 1000;
/** While somebody types, milliseconds. */
const TYPING = 400;

/** What is asked for, by the page's address. */
export function question(app: App): Record<string, string> {
  const asked: Record<string, string> = { app: app.id };
  for (const name of ["grep", "stream", "instance", "since"]) if (parameter(name)) asked[name] = parameter(name);
  if (parameter("literal") && asked.grep) asked.grep = asked.grep.replace(/[\\.+*?()|[\]{}^$]/g, "\\$&");
  if (parameter("invert") && asked.grep) asked.invert = "true";
  return asked;
}

export function Logs({ app }: Part) {
  const asked = question(app);
  const key = new URLSearchParams(asked).toString();
  const list = useRef<HTMLDivElement>(null);
  const [state, say] = useState("Loading…");
  const [refusal, refuse] = useState("");
  const [held, setHeld] = useState(0);
  const isHeld = parameter("follow") === "off";
  const isWrapped = parameter("wrap") !== "off";
  const [hasOptions, setOptions] = useState(false);
  const holding = useRef(isHeld);
  holding.current = isHeld;
  const release = useRef(() => {});
  useEffect(() => {
    if (!isHeld) release.current();
  }, [isHeld]);
  // The list takes the space that the page leaves, so a notice above it must not push the newest line out of view.
  useEffect(() => {
    const box = list.current!;
    let height = box.clientHeight;
    const observer = new ResizeObserver(() => {
      box.scrollTop += Math.max(0, height - box.clientHeight);
      height = box.clientHeight;
    });
    observer.observe(box);
    return () => observer.disconnect();
  }, []);

  useEffect(() => {
    const box = list.current!;
    box.replaceChildren();
    refuse("");
    say("Loading…");
    const search = expression(asked.grep, asked.invert === "true");
    const stop = new AbortController();
    let waiting: (LoggedLine | string)[] = [];
    let timer: number | undefined;
    let last: string | undefined;
    let n = 0;
    let shown = 0;
    let parts: Chunk[] = [];
    let idle = 0;
    const fillSome = (deadline: Pick<IdleDeadline, "timeRemaining">): void => {
      idle = 0;
      for (const part of parts) {
        if (part.isFull) continue;
        if (deadline.timeRemaining() < 2) return void (idle = whenIdle(fillSome));
        part.fill();
      }
    };
    const draw = (): void => {
      timer = undefined;
      if (holding.current) return setHeld(waiting.length);
      const isAtEnd = box.scrollHeight - box.scrollTop - box.clientHeight < 40;
      const news = waiting;
      waiting = [];
      setHeld(0);
      for (let at = 0; at < news.length; at += PART) {
        const part = new Chunk(news.slice(at, at + PART), search);
        parts.push(part);
        box.append(part.box);
        shown += part.n;
      }
      // Those that can be seen at once; the others when there is time, or when somebody scrolls to them.
      for (const part of parts.slice(-2)) part.fill();
      while (shown - (parts[0]?.n ?? 0) >= KEPT) {
        const gone = parts.shift()!;
        shown -= gone.n;
        gone.box.remove();
      }
      idle ||= whenIdle(fillSome);
      if (isAtEnd) box.scrollTop = box.scrollHeight;
      say(n === 0 ? "No matching log lines." : "");
    };
    release.current = draw;
    const take = (data: string): void => {
      const told = JSON.parse(data) as LogLines;
      n += told.lines.length;
      // What would be gone before it is seen is not made.
      waiting.push(...told.lines.slice(-KEPT), ...(told.notices ?? []).map((it) => it.message));
      if (waiting.length > KEPT) waiting.splice(0, waiting.length - KEPT);
      timer ??= setTimeout(draw, PACE);
    };
    const run = async (): Promise<void> => {
      while (!stop.signal.aborted) {
        try {
          const path = `/v3/logs?${key}&follow=true&tail=${BEFORE}`;
          await stream(path, last, stop.signal, () => (timer ??= setTimeout(draw, PACE)), (told) => {
            last = told.id || last;
            take(told.data);
          });
        } catch (error) {
          if (stop.signal.aborted) return;
          // To ask the same again would be answered the same.
          if (error instanceof ApiError && error.status >= 400 && error.status < 500) return refuse(error.message.includes("is not a valid regular expression") ? "The search is not a valid regular expression. Select Plain text to search for it as typed." : error.message);
          say("The log stream was interrupted. Retrying…");
        }
        await new Promise((done) => setTimeout(done, AGAIN));
      }
    };
    void run();
    return () => {
      stop.abort();
      clearTimeout(timer);
      parts = [];
    };
  }, [key]);

  const instances = [...new Set([...(app.tasks ?? []).map((it) => it.id), ...(asked.instance ? [asked.instance] : [])])];
  const file = (kind: string): string => `/v3/logs?${key}&download=${kind}`;
  return (
    <section class="logs" aria-label="Logs">
      <div class={`row fields ${hasOptions ? "open" : ""}`}>
        <Search />
        <button type="button" class="narrow-only" aria-expanded={hasOptions} onClick={() => setOptions(!hasOptions)}>Options</button>
        <label><input type="checkbox" checked={parameter("literal") !== ""} onChange={(event) => setParameters({ literal: event.currentTarget.checked ? "yes" : "" })} /> Plain text</label>
        <label><input type="checkbox" checked={parameter("invert") !== ""} disabled={!parameter("grep")} onChange={(event) => setParameters({ invert: event.currentTarget.checked ? "yes" : "" })} /> Invert match</label>
        <label>Stream <select value={parameter("stream")} onChange={(event) => setParameters({ stream: event.currentTarget.value })}>
          <option value="">both</option><option value="stdout">stdout</option><option value="stderr">stderr</option>
        </select></label>
        <label>Instance <select value={parameter("instance")} onChange={(event) => setParameters({ instance: event.currentTarget.value })}>
          <option value="">all</option>{instances.map((it) => <option key={it} value={it}>{short(it)}</option>)}
        </select></label>
        <label>Since <select value={parameter("since")} onChange={(event) => setParameters({ since: event.currentTarget.value })}>
          <option value="">any time</option>{["5m", "1h", "6h", "1d"].map((it) => <option key={it} value={it}>{it}</option>)}
        </select></label>
      </div>
      {refusal && <p key="refusal" class="wrong" role="alert">{refusal}</p>}
      {state && !refusal && <p key="state" class="muted" role="status">{state}</p>}
      {isHeld && held > 0 && <p key="held" class="muted" role="status">Paused. New lines: {held === KEPT ? `${held} or more` : held}</p>}
      <div key="lines" class={`log lines ${isWrapped ? "" : "unwrapped"}`} ref={list} tabIndex={0} role="log" aria-live="off" aria-label={`Logs of ${app.id}`} />
      <div class="row">
        <Cli line={cli.logs(app.id, asked)} />
        <button type="button" class="small" aria-pressed={!isHeld} onClick={() => setParameters({ follow: isHeld ? "" : "off" })}>Follow</button>
        <button type="button" class="small" aria-pressed={isWrapped} onClick={() => setParameters({ wrap: isWrapped ? "off" : "" })}>Wrap</button>
        {document.fullscreenEnabled && <button type="button" class="small" onClick={() => void list.current?.requestFullscreen().catch(() => {})}>Full screen</button>}
        <a class="button small" href={file("plain")} download title="All matching lines">Download</a>
        <a class="button small wide-only" href={file("gz")} download title="All matching lines, compressed">Download .gz</a>
      </div>
    </section>
  );
}

/** Asked for when the typing pauses. */
function Search() {
  const timer = useRef<number>(undefined);
  return (
    <label>Find <input type="search" data-filter size={22} defaultValue={parameter("grep")} placeholder="error|warn" spellcheck={false} onInput={(event) => {
      const { value } = event.currentTarget;
      clearTimeout(timer.current);
      timer.current = setTimeout(() => setParameters({ grep: value }), TYPING);
    }} /></label>
  );
}

/** What is looked for, to show where it stands; the server's expressions are nearly the browser's. */
function expression(text: string | undefined, isInverted: boolean): RegExp | undefined {
  if (!text || isInverted) return undefined;
  try {
    return new RegExp(text, "g");
  } catch {
    return undefined;
  }
}

/** Not all browsers say when they have time. */
const whenIdle = (run: (deadline: Pick<IdleDeadline, "timeRemaining">) => void): number =>
  typeof requestIdleCallback === "function" ? requestIdleCallback(run) : setTimeout(() => run({ timeRemaining: () => 50 }), 200);

/** Some lines that came together. The browser draws only those parts that can be seen, and until then they need not be made. */
class Chunk {
  readonly box = document.createElement("div");
  readonly n: number;
  #lines: (LoggedLine | string)[] | undefined;
  readonly #search: RegExp | undefined;

  constructor(lines: (LoggedLine | string)[], search: RegExp | undefined) {
    [this.n, this.#lines, this.#search] = [lines.length, lines, search];
    this.box.style.containIntrinsicSize = `auto ${this.n * HEIGHT}px`;
    this.box.addEventListener("contentvisibilityautostatechange", () => this.fill(), { once: true });
  }

  get isFull(): boolean {
    return this.#lines === undefined;
  }

  fill(): void {
    this.box.append(...(this.#lines ?? []).map((it) => (typeof it === "string" ? notice(it) : row(it, this.#search))));
    this.#lines = undefined;
  }
}

/** A line without its text: to copy one is faster than to make one. */
const draft = (() => {
  const line = document.createElement("div");
  const [time, name, said] = [document.createElement("time"), document.createElement("span"), document.createElement("span")];
  [name.className, said.className] = ["kind", "said"];
  line.append(time, " ", name, " ", said);
  return line;
})();

/** The last second that was printed: thousands of lines have the same. */
let second = { at: "", printed: "" };

function row(it: LoggedLine, search: RegExp | undefined): HTMLElement {
  const line = draft.cloneNode(true) as HTMLElement;
  const [time, name, said] = line.children as unknown as [HTMLTimeElement, HTMLElement, HTMLElement];
  if (it.stream === "stderr") line.className = "err";
  const at = it.time.slice(0, 19);
  if (at !== second.at) second = { at, printed: clock(it.time) };
  time.dateTime = it.time;
  time.textContent = second.printed;
  name.textContent = short(it.instance) + (it.container ? `/${it.container}` : "");
  name.title = `${it.instance} on ${it.node}`;
  name.dataset.color = instanceColor(it.instance);
  if (search || it.text.length > COLORED_MAX || !it.text.includes("\u001b[")) said.append(...marked(plain(it.text), search).map(piece));
  else {
    for (const { text, color } of colorRuns(it.text)) {
      const run = said.appendChild(document.createElement("span"));
      run.textContent = plain(text);
      if (color !== undefined) run.dataset.color = `${color}`;
    }
  }
  return line;
}

/** Longer lines are shown without their colours. */
const COLORED_MAX = 4000;

/** Instances take the colours from green to cyan in turn; red is left to errors. */
const instanceColors = new Map<string, string>();
function instanceColor(instance: string): string {
  if (!instanceColors.has(instance)) instanceColors.set(instance, "45236"[instanceColors.size % 5]!);
  return instanceColors.get(instance)!;
}

function piece({ text, isFound }: Piece): Node {
  if (!isFound) return document.createTextNode(text);
  const mark = document.createElement("mark");
  mark.textContent = text;
  return mark;
}

function notice(text: string): HTMLElement {
  const line = document.createElement("div");
  line.className = "notice";
  line.textContent = text;
  return line;
}
