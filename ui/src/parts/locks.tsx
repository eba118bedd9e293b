// Locks and pins: how they are shown beside what they hold, and taken and ended.
import { useState } from "preact/hooks";
import { ask } from "../api/client.ts";
import { locksOver, touch } from "../api/store.ts";
import type { Lock } from "../api/types.ts";
import { CHARS_MAX, call, who } from "../api/who.ts";
import { cli } from "../lib/cli.ts";
import { clock, now, span } from "../lib/format.ts";
import { Ask, open } from "./actions.tsx";
import { TextInput } from "./input.tsx";
import { Act, Chip, Icon } from "./parts.tsx";

/** For how long, as the API reads it and as people do. */
const LASTS = [["30m", "30 minutes"], ["2h", "2 hours"], ["8h", "8 hours"], ["1d", "1 day"], ["3d", "3 days"], ["7d", "1 week"]] as const;

/** Who has it, and until when. */
export const terms = (it: Lock): string =>
  `${it.kind === "pin" ? `Pinned to version ${clock(it.version ?? it.since)}` : "Locked"} by ${it.owner}${it.until ? ` until ${clock(it.until)}, ${span(Date.parse(it.until) - now.value)} from now` : ""}`;

/** What holds an app, in a word each. */
export function LockChips({ id }: { id: string }) {
  return <>{locksOver(id).map((it) => <span key={it.id} title={`${terms(it)}${it.reason && `: ${it.reason}`}`}><Chip tone="warn" icon="lock">{it.kind === "pin" ? "Pinned" : "Locked"}</Chip></span>)}</>;
}

/** What holds an app, whole, with the way out. */
export function Held({ id }: { id: string }) {
  return (
    <>
      {locksOver(id).map((it) => (
        <div class="notice" role="note" key={it.id}>
          <Icon name="lock" />
          <p><strong>{terms(it)}</strong>{it.path !== id && <>, as part of <code>{it.path}</code></>}{it.reason !== "" && `: ${it.reason}`} <Link of={it} /></p>
          <Act class="small" onClick={() => unlock(it)}>{it.kind === "pin" ? "Unpin" : "Unlock"}</Act>
        </div>
      ))}
    </>
  );
}

/** Where to read more. */
export const Link = ({ of: { link } }: { of: { link?: string } }) =>
  link && /^https?:/.test(link) ? <a href={link} target="_blank" rel="noopener noreferrer">{link.replace(/^https?:\/\//, "")}</a> : null;

/** Locks an app, a pod or a group: this one, or one that is typed. */
export const lock = (path = ""): void => open(() => <Take path={path} />);

function Take({ path: given }: { path: string }) {
  const [path, setPath] = useState(given);
  const [reason, setReason] = useState("");
  const [lasts, setLasts] = useState<string>("2h");
  const [name, setName] = useState(who.peek());
  return (
    <Ask
      title={given ? `Lock ${given}` : "Lock an app, a pod or a group"}
      verb="Lock"
      ready={path.startsWith("/") && reason !== "" && name !== ""}
      line={() => cli.lock(path, reason, lasts)}
      run={async () => {
        call(name);
        await ask<Lock>("POST", "/v3/locks", { path, reason, for: lasts });
        touch();
        return undefined;
      }}
    >
      <p>Other users cannot change it until the lock expires. Failed instances are still replaced.</p>
      {!given && <p><label>Path <TextInput name="path" autofocus autocomplete="off" spellcheck={false} placeholder="/staging" value={path} onValue={setPath} /></label></p>}
      <p><label>Reason <TextInput name="reason" autofocus={!!given} autocomplete="off" value={reason} onValue={setReason} /></label></p>
      <p><label>Duration <select value={lasts} onChange={(event) => setLasts(event.currentTarget.value)}>{LASTS.map(([value, text]) => <option key={value} value={value}>{text}</option>)}</select></label></p>
      <Name name={name} onName={setName} />
    </Ask>
  );
}

/** Others see it: who has typed none yet does so here. */
function Name({ name, onName }: { name: string; onName: (it: string) => void }) {
  return <p><label>Your name <TextInput name="who" autocomplete="username" maxLength={CHARS_MAX} value={name} onValue={onName} /></label></p>;
}

/** Ends a lock or a pin; that of somebody else with a reason. */
export const unlock = (it: Lock): void => open(() => <End of={it} />);

function End({ of: it }: { of: Lock }) {
  const [why, setWhy] = useState("");
  const [name, setName] = useState(who.peek());
  const isPin = it.kind === "pin";
  const isBroken = !isPin && it.owner !== name;
  const verb = isPin ? "Unpin" : isBroken ? "Break the lock" : "Unlock";
  return (
    <Ask
      title={`${isPin ? "Unpin" : "Unlock"} ${it.path}`}
      verb={verb}
      danger={isBroken}
      ready={!isBroken || (why !== "" && name !== "")}
      line={() => (isPin ? cli.unpin(it.path) : cli.unlock(it.path, isBroken ? why : undefined))}
      run={async () => {
        call(name);
        await ask("DELETE", `/v3/locks/${it.id}${isBroken ? `?break=${encodeURIComponent(why)}` : ""}`);
        touch();
        return undefined;
      }}
    >
      <p>{terms(it)}{it.reason !== "" && `: ${it.reason}`}.</p>
      {isPin ? <p>Deployments can change the app again.</p> : <Name name={name} onName={setName} />}
      {isBroken && <p><label>Reason for breaking {it.owner}'s lock <TextInput name="why" autofocus autocomplete="off" value={why} onValue={setWhy} /></label></p>}
    </Ask>
  );
}
