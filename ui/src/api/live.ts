// How everything is, as it changes: one stream for all tabs of this browser.
//
// Over HTTP/1.1 a browser opens six connections to a server, so a stream per tab would stop the seventh tab. One tab
// reads (`lock.ts`), and tells the others over a BroadcastChannel, a new one all that is known by then; when it closes the
// next one goes on behind what all have heard of.
import { signal } from "@preact/signals";
import { ask, heardAt } from "./client.ts";
import { takeTurn } from "./lock.ts";
import { ApiError } from "./refusal.ts";
import { turnAway } from "./session.ts";
import { stream } from "./sse.ts";
import type { Session, StreamPart } from "./types.ts";

/** How the stream is. */
export type Link = "connecting" | "live" | "lost";

/** How it is, and since when. */
export const link = signal<{ how: Link; since: number }>({ how: "connecting", since: Date.now() });

/** The server sends a sign of life each 10 s; after so long it is taken for gone, milliseconds. */
const SILENCE = 25_000;
/** The tab that reads is asked how it is after so long. */
const LOOK = 2000;
/** From one try to the next, milliseconds: soon at first, and never so seldom that a healed server waits for us. */
const RETRY = [500, 1000, 2000, 4000];

type Message =
  | { kind: "part"; part: StreamPart; id: string; to?: string }
  | { kind: "link"; how: Link; since: number; heard: number }
  | { kind: "stranger" }
  | { kind: "ask"; from: string };

const channel = new BroadcastChannel("ekiden");
const me = `${Math.random()}`;
const readers = new Set<(part: StreamPart) => void>();
let known: () => StreamPart | undefined = () => undefined;
let lastId = "";
let leads = false;
/** When the stream was heard of last, by this tab or through another one. */
let streamAt = Date.now();
let connection: AbortController | undefined;

/** Has `reader` told of every part; returns how that ends. */
export function onPart(reader: (part: StreamPart) => void): () => void {
  readers.add(reader);
  return () => readers.delete(reader);
}

/** Says where all that is known is to be had, for tabs that come later. */
export function provide(it: () => StreamPart | undefined): void {
  known = it;
}

function tell(part: StreamPart, id: string): void {
  lastId = id;
  for (const reader of readers) reader(part);
}

function become(how: Link): void {
  if (link.peek().how !== how) link.value = { how, since: Date.now() };
  announce();
}

function announce(): void {
  if (leads) channel.postMessage({ kind: "link", ...link.peek(), heard: heardAt.peek() } satisfies Message);
}

function heard(): void {
  const now = Date.now();
  streamAt = now;
  // Often enough for an age in seconds.
  if (now - heardAt.peek() < 500 && link.peek().how === "live") return;
  heardAt.value = now;
  become("live");
}

/** Tries at once. */
export function tryNow(): void {
  connection?.abort();
  channel.postMessage({ kind: "ask", from: me } satisfies Message);
}

/** Follows the stream from now on. */
export function follow(): void {
  channel.onmessage = ({ data }: MessageEvent<Message>) => {
    if (data.kind === "stranger") return turnAway();
    if (data.kind !== "ask") streamAt = Date.now();
    if (data.kind === "part") return data.to === undefined || data.to === me ? tell(data.part, data.id) : undefined;
    if (data.kind === "ask") {
      if (!leads) return;
      if (link.peek().how === "lost") connection?.abort();
      const part = known();
      if (part) channel.postMessage({ kind: "part", part, id: lastId, to: data.from } satisfies Message);
      return announce();
    }
    heardAt.value = Math.max(heardAt.peek(), data.heard);
    if (link.peek().how !== data.how) link.value = { how: data.how, since: data.since };
  };
  channel.postMessage({ kind: "ask", from: me } satisfies Message);
  setInterval(() => {
    if (Date.now() - streamAt < SILENCE) return;
    if (leads) return connection?.abort();
    if (link.peek().how === "live") become("lost");
    // The tab that should read sleeps, or was forgotten: two that read do no harm.
    if (!document.hidden) begin();
  }, LOOK);
  takeTurn(begin, () => {
    leads = false;
    connection?.abort();
  });
}

function begin(): void {
  if (leads) return;
  leads = true;
  void lead();
}

async function lead(): Promise<void> {
  let isDenied = false;
  for (let failures = 0; leads; ) {
    connection = new AbortController();
    const opened = (streamAt = Date.now());
    try {
      // Each denied request is an audit log entry, so wait until a tab has logged in.
      if (isDenied && (await ask<Session>("GET", "/v3/session")).role === undefined) throw new Error("not logged in");
      isDenied = false;
      // Whoever knows nothing yet has nothing to go on behind.
      await stream("/v3/stream", known() ? lastId : undefined, connection.signal, heard, ({ data, id }) => {
        const part = JSON.parse(data) as StreamPart;
        channel.postMessage({ kind: "part", part, id } satisfies Message);
        tell(part, id);
      });
    } catch (error) {
      // All else is said by the state of the link.
      if (error instanceof ApiError && error.status === 401) {
        isDenied = true;
        channel.postMessage({ kind: "stranger" } satisfies Message);
        turnAway();
      }
    }
    if (!leads) return;
    // One that held for a while was a good one.
    failures = Date.now() - opened > SILENCE ? 0 : failures + 1;
    become("lost");
    connection = new AbortController();
    await pause(RETRY[Math.min(failures, RETRY.length) - 1] ?? 500, connection.signal);
  }
}

function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((done) => {
    const timer = setTimeout(done, ms);
    signal.addEventListener("abort", () => (clearTimeout(timer), done()));
  });
}
