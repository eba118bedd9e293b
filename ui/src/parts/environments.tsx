// Environments, as they are made, changed and ended, and as the pages of their apps tell of them.
import { useId, useState } from "preact/hooks";
import { ask, encodeId } from "../api/client.ts";
import { environments, readEnvironments } from "../api/environments.ts";
import { session } from "../api/session.ts";
import { ids, summary } from "../api/store.ts";
import type { CopyRequest, Deployed, Environment, EnvironmentRequest } from "../api/types.ts";
import { cli } from "../lib/cli.ts";
import { below, original, pathOf } from "../lib/environments.ts";
import { clock, count, now, span } from "../lib/format.ts";
import { usePolled } from "../lib/poll.ts";
import { appHref, go, href } from "../shell/router.ts";
import { Ask, Typed, open } from "./actions.tsx";
import { DestroyedVolumes } from "./data-loss.tsx";
import { TextInput } from "./input.tsx";

/** So long a preview is there where nobody says otherwise. */
const LASTS = "72h";

export const environmentHref = (path: string): string => href(`/environment${encodeId(path)}`);

/** Until when it is there. */
export const ends = (it: Environment): string =>
  it.ending ? "being deleted" : it.until ? `${clock(it.until)}, in ${span(Date.parse(it.until) - now.value)}` : "never";

/** The same as a sentence, without the period. */
export const lasts = (it: Environment): string => (it.ending ? "The environment is being deleted" : it.until ? `Expires ${ends(it)}` : "The environment does not expire");

/** In which environment an app is, and in whose stead. */
export function Inside({ id }: { id: string }) {
  usePolled(`environments ${id}`, readEnvironments, false);
  const it = environments.value?.find(({ path }) => id.startsWith(below(path)));
  if (!it) return null;
  const of = original(it, id);
  return (
    <p class="muted">
      {of && summary(of) ? <>Replaces <a href={appHref(of)}>{of}</a> in</> : "Part of"} environment <a href={environmentHref(it.path)}>{it.path}</a>. {lasts(it)}.
    </p>
  );
}

/** Asks for something of an environment; returns what is deployed for it. */
async function change(method: string, path: string, body?: EnvironmentRequest): Promise<string | undefined> {
  const made = await ask<Partial<Deployed> | undefined>(method, `/v3/environments${encodeId(path)}`, body);
  // It was done, also where this is not answered.
  await readEnvironments().catch(() => {});
  return made?.id;
}

interface Copy {
  app: string;
  image: string;
}

const apps = (of: Copy[]): Record<string, CopyRequest> => Object.fromEntries(of.filter((it) => it.app).map(({ app, image }) => [app, { image }]));
const isRepeated = (of: Copy[], n: number): boolean => of[n]!.app !== "" && of.findIndex((it) => it.app === of[n]!.app) < n;
const areWhole = (of: Copy[]): boolean => of.every((it, n) => !it.app === !it.image && !isRepeated(of, n));

/** Apps of a base, and the images that their copies get. */
function Copies({ base, of, onCopies }: { base: string; of: Copy[]; onCopies: (it: Copy[]) => void }) {
  const list = useId();
  const inside = below(base);
  const image = (app: string): string => summary(inside + app)?.peek().image ?? "";
  const set = (at: number, it: Copy): void => onCopies(of.map((old, n) => (n === at ? it : old)));
  return (
    <>
      <datalist id={list}>{base && ids.value.filter((id) => id.startsWith(inside)).map((id) => <option key={id} value={id.slice(inside.length)} />)}</datalist>
      {of.map((it, n) => (
        <div class="form" key={n}>
          <label class="field-label">Base app <TextInput name="app" list={list} autocomplete="off" spellcheck={false} placeholder="pay/api" value={it.app} onValue={(app) => {
            // Mostly only its tag is another one.
            set(n, { app, image: it.image === image(it.app) ? image(app) : it.image });
          }} /></label>
          <label class="field-label">Image <TextInput name="image" autocomplete="off" spellcheck={false} value={it.image} onValue={(image) => set(n, { ...it, image })} /></label>
          {isRepeated(of, n) && <p class="wrong whole" role="alert">{it.app} is listed twice.</p>}
        </div>
      ))}
      <button type="button" class="small" onClick={() => onCopies([...of, { app: "", image: "" }])}>Add app</button>
    </>
  );
}

/** At most one of the two is set. */
type ReleaseChoice = Pick<EnvironmentRequest, "allowBaseMigration" | "skipRelease">;

function ReleaseOptions({ choice, onChoice }: { choice: ReleaseChoice; onChoice: (choice: ReleaseChoice) => void }) {
  const option = (name: keyof ReleaseChoice, label: string) => (
    <p><label><input type="checkbox" checked={choice[name] === true} onChange={(event) => onChoice(event.currentTarget.checked ? { [name]: true } : {})} /> {label}</label></p>
  );
  return <>{option("skipRelease", "Skip the release command")}{option("allowBaseMigration", "Allow jobs and release commands to change the base's data")}</>;
}

/** Runs changed apps beside all others of a base. */
export const preview = (): void => open(() => <Make />);

function Make() {
  const [name, setName] = useState("");
  const [base, setBase] = useState(environments.peek()?.find((it) => it.base)?.base ?? "");
  const [copies, setCopies] = useState<Copy[]>([{ app: "", image: "" }]);
  const [full, setFull] = useState(false);
  const [release, setRelease] = useState<ReleaseChoice>({});
  const [ttl, setTtl] = useState(LASTS);
  const [link, setLink] = useState("");
  const list = useId();
  const path = pathOf(name, session.value?.scope);
  const wish: EnvironmentRequest = { base, ttl, apps: apps(copies), ...(full && { full }), ...(link && { link }), ...release };
  const groups = new Set(ids.value.flatMap((id) => id.split("/").slice(1, -1).map((_, n, all) => `/${all.slice(0, n + 1).join("/")}`)));
  return (
    <Ask
      title={name ? `Create ${path}` : "New preview"}
      verb="Create"
      ready={name !== "" && base !== "" && areWhole(copies) && (full || copies.some((it) => it.app))}
      line={(force) => cli.preview(path, wish, force)}
      run={async (force) => {
        const deployment = await change("PUT", path, { ...wish, force });
        go(environmentHref(path));
        return deployment;
      }}
    >
      <p>A preview runs the changed apps. They call each other within the preview, and use the base for all other apps.</p>
      <div class="form">
        <label class="field-label">Pull request or name <TextInput name="name" autofocus autocomplete="off" spellcheck={false} placeholder="1423" value={name} onValue={setName} /></label>
        <label class="field-label">Base <TextInput name="base" list={list} autocomplete="off" spellcheck={false} placeholder="/staging" value={base} onValue={setBase} /></label>
      </div>
      <datalist id={list}>{[...groups].map((it) => <option key={it} value={it} />)}</datalist>
      <Copies base={base} of={copies} onCopies={setCopies} />
      <p><label><input type="checkbox" checked={full} onChange={(event) => setFull(event.currentTarget.checked)} /> Copy all other apps from the base</label></p>
      <ReleaseOptions choice={release} onChoice={setRelease} />
      <div class="form">
        <label class="field-label">Expires after <TextInput name="ttl" value={ttl} onValue={setTtl} /></label>
        <label class="field-label">Link <TextInput name="link" inputMode="url" placeholder="https://…" value={link} onValue={setLink} /></label>
      </div>
    </Ask>
  );
}

/** Gives an app of an environment another image, or the environment one more app of its base. */
export const swap = (of: Environment, app = "", image = ""): void => open(() => <Swap of={of} first={{ app, image }} />);

function Swap({ of: { path, base = "" }, first }: { of: Environment; first: Copy }) {
  const [copies, setCopies] = useState([first]);
  const [release, setRelease] = useState<ReleaseChoice>({});
  const wish: EnvironmentRequest = { apps: apps(copies), ...release };
  return (
    <Ask
      title={first.app ? `Change the image of ${path}/${first.app}` : `Add apps to ${path}`}
      verb={first.app ? "Change image" : "Add"}
      ready={areWhole(copies) && copies.some((it) => it.app)}
      line={(force) => cli.swap(path, wish, force)}
      run={(force) => change("PUT", path, { ...wish, force })}
    >
      <p>Each app is copied again from its current definition in <code>{base}</code>, with the image that you enter.</p>
      <Copies base={base} of={copies} onCopies={setCopies} />
      <ReleaseOptions choice={release} onChoice={setRelease} />
    </Ask>
  );
}

/** Has an environment go on for longer. */
export const extend = (it: Environment): void => open(() => <Extend of={it} />);

function Extend({ of: it }: { of: Environment }) {
  const [ttl, setTtl] = useState(LASTS);
  return (
    <Ask title={`Extend ${it.path}`} verb="Extend" ready={ttl !== ""} line={() => cli.extend(it.path, ttl)} run={() => change("PUT", it.path, { ttl })}>
      <p>{lasts(it)}.</p>
      <p><label>New lifetime, from now <TextInput name="ttl" size={8} autofocus value={ttl} onValue={setTtl} /></label></p>
    </Ask>
  );
}

/** Has an environment run nothing for a while, or wakes it. */
export const rest = ({ path, apps, asleep }: Environment): void => open(() => (
  <Ask
    title={`${asleep ? "Resume" : "Suspend"} ${path}`}
    verb={asleep ? "Resume" : "Suspend"}
    line={(force) => cli.rest(path, !asleep, force)}
    run={(force) => change("PUT", path, { asleep: !asleep, force })}
  >
    {asleep
      ? <p>The apps start again with their previous instance counts and data.</p>
      : <p>This stops all instances of {count(apps.length, "app")} until you resume the environment. Data, names and the expiry time do not change.</p>}
  </Ask>
));

/** Ends an environment, with all that is in it. */
export const end = (it: Environment): void => open(() => <End of={it} />);

function End({ of: it }: { of: Environment }) {
  const [typed, setTyped] = useState("");
  return (
    <Ask
      title={`Delete ${it.path}`}
      verb="Delete"
      danger
      ready={typed === it.path}
      line={() => cli.end(it.path)}
      run={async () => {
        const deployment = await change("DELETE", it.path);
        go(href("/environments"));
        return deployment;
      }}
    >
      <div class="hit">
        <p>{count(it.apps.length, "app")} {it.apps.length === 1 ? "is" : "are"} deleted:</p>
        <ul>{it.apps.map(({ id, addresses }) => <li key={id}>{id}, {count(addresses.length, "instance")}</li>)}</ul>
      </div>
      <p>This also deletes their volume data and the secrets, locks and run policies of <strong>{it.path}</strong>. You cannot undo this.</p>
      <DestroyedVolumes filter={{ app: it.path }} />
      <Typed name={it.path} typed={typed} onTyped={setTyped} />
    </Ask>
  );
}
