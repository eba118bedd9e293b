// What can be done to an app, an instance, a deployment: asked for in a dialog that says what will be hit and how the
// same is typed, done, and followed until its end.
import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { appPath, ask, encodeId, summaryPath } from "../api/client.ts";
import { ApiError } from "../api/refusal.ts";
import { type App, type Deployment, active, app, deployments, touch } from "../api/store.ts";
import type { AppSingle, AppSummary, DeploymentResult, Job, Suggestion, Task, VersionList2 as VersionList } from "../api/types.ts";
import { destroyVolume, readVolumes, useVolumes, volumesOf } from "../api/volumes.ts";
import { cli } from "../lib/cli.ts";
import { discardDraft, keepVariableEdits } from "../lib/drafts.ts";
import { fieldMessage, summarize, withLocalTimes } from "../lib/errors.ts";
import { clock, count, short, withUnits } from "../lib/format.ts";
import { go, href } from "../shell/router.ts";
import { ScalingNote, VolumeFate, hasPersistentVolume } from "./data-loss.tsx";
import { TextInput } from "./input.tsx";
import { Cli, Dialog } from "./parts.tsx";
import { autoscaleRange, hasSetting, withinRange } from "../lib/settings.ts";
import { countBeforeSuspension } from "../lib/versions.ts";
import type { Outcome } from "../lib/notices.ts";

/** Something that was done, and how it goes on. */
export interface Deed {
  key: number;
  what: string;
  deployment?: string;
  /** The result of an action that has no deployment. */
  result?: Outcome;
  /** Reads the outcome of an action that continues without a deployment. */
  follow?: () => Promise<Outcome>;
}

/** What was done on this page. */
export const deeds = signal<Deed[]>([]);
let n = 0;

/** The page follows at most this many actions. */
const DEEDS_MAX = 4;

function notify(deed: Omit<Deed, "key">): void {
  deeds.value = [...deeds.value, { ...deed, key: ++n }].slice(-DEEDS_MAX);
}

/** Reports an action that started a deployment, or that has finished with the result `said`. */
export const done = (what: string, deployment?: string, said = "done"): void => notify(deployment === undefined ? { what, result: { tone: "ok", word: said } } : { what, deployment });

/** Reports an action that failed outside a dialog. */
export const failed = (what: string, error: unknown): void => notify({ what, result: { tone: "bad", word: error instanceof ApiError ? summarize(error) : `${error}` } });

/** Takes a notice away. */
export function dismiss(key: number): void {
  deeds.value = deeds.value.filter((it) => it.key !== key);
}

/** How a deed's deployment is. */
export const outcome = (deed: Deed): Deployment | undefined => deployments.value.find((it) => it.id === deed.deployment);

/** The dialog that is open. */
export const dialog = signal<(() => ComponentChildren) | undefined>(undefined);
export const close = (): void => {
  dialog.value = undefined;
};
export const open = (it: () => ComponentChildren): void => {
  dialog.value = it;
};

/** A dialog that stays open when the login page appears. */
export const lastingDialog = signal<(() => ComponentChildren) | undefined>(undefined);

/** What a dialog asks for before it does something. */
interface Asked {
  title: string;
  verb: string;
  /** The label of the button that closes the dialog. */
  dismiss?: string;
  /** What the notice says if no deployment follows. */
  result?: string;
  /** Reads the outcome, if the action continues without a deployment. */
  follow?: () => Promise<Outcome>;
  danger?: boolean;
  line: (force: boolean) => string;
  run: (force: boolean) => Promise<string | undefined>;
  ready?: boolean;
  /** Whether a deployment in progress is known to block the action. */
  takesOver?: boolean;
  children: ComponentChildren;
}

/** Asks, does it, and says what went wrong beside what was asked. */
export function Ask({ title, verb, dismiss = "Cancel", result, follow, danger, line, run, ready = true, takesOver = false, children }: Asked) {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<ApiError>();
  const held = takesOver || (error?.deployments.length ?? 0) > 0;
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (busy || !ready) return;
    setBusy(true);
    try {
      const deployment = await run(held);
      close();
      if (follow) notify({ what: title, follow });
      else done(title, deployment, result);
    } catch (caught) {
      if (!(caught instanceof ApiError)) throw caught;
      setError(caught);
    }
    setBusy(false);
  };
  return (
    <Dialog title={title} onClose={close}>
      <form onSubmit={(event) => void submit(event)} noValidate>
        {children}
        <Cli line={line(held)} />
        {error && <Failure error={error} />}
        <div class="row buttons footer">
          <button type="submit" class={danger || held ? "danger solid" : "primary"} disabled={busy || !ready}>
            {busy ? "Working…" : held ? `Take over and ${verb.toLowerCase()}` : verb}
          </button>
          <button type="button" onClick={close}>{dismiss}</button>
        </div>
      </form>
    </Dialog>
  );
}

/** Shows a server message with its `commands` as code. */
export const Message = ({ text }: { text: string }) => <>{text.split(/`([^`]+)`/).map((part, at) => (at % 2 ? <code key={at}>{part}</code> : part))}</>;

/** Why something was not done. */
export function Failure({ error }: { error: ApiError }) {
  const held = error.deployments.length > 0;
  // These hints are for API clients. The UI shows the invalid fields, a login form or a button instead.
  const hint = held || error.hint?.includes("violations") || error.status === 401 ? undefined : error.hint;
  // In a long dialog, the error may be below the visible part.
  const box = useRef<HTMLDivElement>(null);
  useEffect(() => void (box.current?.closest("dialog") && box.current.scrollIntoView({ block: "nearest" })), [error]);
  return (
    <div class="failure" role="alert" ref={box}>
      <p><strong>{held ? "Another deployment is in progress." : <Message text={summarize(error)} />}</strong>{error.isUnclear && " The change may have been applied. Check before you retry."}</p>
      {error.details.length > 0 && (
        <ul>
          {error.details.map((it) => <li key={it.path}><Message text={fieldMessage(it.path, it.errors.join("; "))} /></li>)}
        </ul>
      )}
      {error.deployments.map((it) => (
        <p key={it.id}>
          Deployment <a href={href(`/deployment/${it.id}`)} onClick={close}>{short(it.id)}</a> is in progress
          {it.waiting && it.waiting.length > 0 ? `: ${withUnits(it.waiting.join("; "))}` : ""}. Taking over cancels it without undoing its changes.
        </p>
      ))}
      {hint && <p><Message text={withLocalTimes(hint)} /></p>}
      {error.code && <p><a href={`/v3/errors/${error.code}`} target="_blank" rel="noreferrer">More about {error.code}</a></p>}
    </div>
  );
}

async function change(method: string, path: string, id: string, body?: unknown): Promise<string | undefined> {
  const result = await ask<Partial<DeploymentResult> | undefined>(method, path, body);
  touch(id);
  return result?.deploymentId;
}

const withForce = (path: string, force: boolean): string => `${path}${path.includes("?") ? "&" : "?"}force=${force}`;

/** The instances of an app that will be hit, by name. */
function Hit({ tasks, verb }: { tasks: Task[]; verb: string }) {
  return (
    <div class="hit">
      <p>{count(tasks.length, "instance")} {tasks.length === 1 ? "is" : "are"} {verb}:</p>
      <ul>
        {tasks.slice(0, 10).map((it) => (
          <li key={it.id}><code>{short(it.id)}</code> on {it.slaveId ?? it.host}{(it.ports ?? []).length > 0 && `, port ${(it.ports ?? []).join(", ")}`}</li>
        ))}
      </ul>
      {tasks.length > 10 && <p>and {tasks.length - 10} more.</p>}
    </div>
  );
}

export const scale = (it: App): void => open(() => <Scale app={it} />);

/** Proposes the number of instances that the app had before it was suspended. */
export function resumeApp(it: App): void {
  const show = (versions: VersionList["versions"]): void => open(() => <Scale app={it} proposed={countBeforeSuspension(versions)} />);
  ask<VersionList>("GET", `${summaryPath(it.id)}/versions`).then((list) => show(list.versions), () => show([]));
}

function Scale({ app, proposed }: { app: App; proposed?: number }) {
  const isReplicated = hasSetting(app, "replicaCommand");
  const range = autoscaleRange(app);
  // Starting a replicated service with one instance would drop its standbys.
  const [text, setText] = useState(String(app.instances || (isReplicated && !proposed ? "" : withinRange(proposed ?? 1, range))));
  const verb = app.instances === 0 ? "Resume" : "Scale";
  const to = /^\d+$/.test(text) ? Number(text) : NaN;
  const tasks = app.tasks ?? [];
  const fewer = app.instances - to;
  const isOutOfRange = to > 0 && withinRange(to, range) !== to;
  const isSecondWriter = hasSetting(app, "backingService") && !isReplicated && to > Math.max(app.instances, 1);
  return (
    <Ask
      title={`${verb} ${app.id}`}
      verb={verb}
      ready={Number.isInteger(to) && to !== app.instances && !isSecondWriter && !isOutOfRange}
      danger={to === 0}
      line={(force) => cli.scale(app.id, Number.isNaN(to) ? "N" : to, force)}
      run={(force) => change("PUT", withForce(appPath(app.id), force), app.id, { instances: to })}
    >
      <p>Desired {app.instances}, running {tasks.filter((it) => it.state === "TASK_RUNNING").length}.</p>
      <p>
        <label>Instances <TextInput name="instances" inputMode="numeric" autofocus value={text} size={6} onValue={setText} /></label>
      </p>
      <p aria-live="polite" class={isOutOfRange ? "wrong" : "muted"}>
        {Number.isNaN(to) ? "Enter a whole number, 0 or more."
        : isOutOfRange ? `Enter a number from ${range?.min} to ${range?.max}, or change autoscale on the Configuration tab.`
        : fewer > 0 ? `${count(fewer, "instance")} will be stopped.` : fewer < 0 ? `${count(-fewer, "instance")} will be started.` : "No change."}
      </p>
      {range && <p class="hint">This app is autoscaled between {range.min} and {range.max} instances. The autoscaler continues from the new count; 0 stops the app.</p>}
      {isSecondWriter ? <p class="wrong">A service has one instance. A second one would have its own data behind the same name.</p> : hasPersistentVolume(app) && <ScalingNote app={app} added={-fewer} />}
    </Ask>
  );
}

export const restart = (it: App): void => open(() => (
  <Ask
    title={`Restart ${it.id}`}
    verb="Restart"
    line={(force) => cli.restart(it.id, force)}
    run={(force) => change("POST", withForce(`${appPath(it.id)}/restart`, force), it.id)}
  >
    <Hit tasks={it.tasks ?? []} verb="restarted with the same version" />
    <p class="muted">At least {Math.ceil(it.instances * it.upgradeStrategy.minimumHealthCapacity)} of {it.instances} will stay healthy during the restart.</p>
  </Ask>
));

/** Has a job run to its end, now. */
export const run = (it: App, { run: other }: Job): void => open(() => (
  <Ask
    title={`Run ${it.id} now`}
    verb="Run now"
    danger={!!other}
    line={(force) => cli.run(it.id, force || !!other)}
    run={(force) => change("POST", withForce(`${appPath(it.id)}/restart`, force || !!other), it.id)}
  >
    {other ? <p>Run {other.number} has been in progress since {clock(other.startedAt)}. This stops it and starts a new run.</p> : <p>This runs the job once.</p>}
  </Ask>
));

/** Has a job run again that was suspended. */
export const resume = (it: App, { schedule }: Job): void => open(() => (
  <Ask title={`Resume ${it.id}`} verb="Resume" line={(force) => cli.start(it.id, 1, force)} run={(force) => change("PUT", withForce(appPath(it.id), force), it.id, { instances: 1 })}>
    <p>{schedule ? "The job next runs at its scheduled time." : "The job runs immediately, and then on each deployment."}</p>
  </Ask>
));

export const suspend = (it: App): void => open(() => (
  <Ask
    title={`Suspend ${it.id}`}
    verb="Suspend"
    danger
    line={(force) => cli.stop(it.id, force)}
    run={(force) => change("PUT", withForce(appPath(it.id), force), it.id, { instances: 0 })}
  >
    <Hit tasks={it.tasks ?? []} verb="stopped" />
    <p class="muted">The definition and its versions are kept, so you can resume it later.{hasPersistentVolume(it) && " Its volumes and their data are kept."}</p>
  </Ask>
));

export const kill = (it: App, tasks: Task[]): void => open(() => <Kill app={it} tasks={tasks} />);

function Kill({ app, tasks }: { app: App; tasks: Task[] }) {
  const [fewer, setFewer] = useState(false);
  const ids = tasks.map((it) => it.id);
  return (
    <Ask
      title={tasks.length === 1 ? `Kill instance ${short(ids[0]!)} of ${app.id}` : `Kill ${count(tasks.length, "instance")} of ${app.id}`}
      verb="Kill"
      danger
      line={(force) => cli.kill(ids, fewer, force)}
      run={(force) => change("POST", withForce(`/v2/tasks/delete?scale=${fewer}`, force), app.id, { ids })}
    >
      <Hit tasks={tasks} verb="killed" />
      <p>
        <label><input type="checkbox" checked={fewer} onChange={(event) => setFewer(event.currentTarget.checked)} /> and scale down: {app.instances} → {Math.max(0, app.instances - tasks.length)} instances</label>
      </p>
      <p class="muted">{fewer ? "Killed instances are not replaced." : "Killed instances are replaced."}</p>
    </Ask>
  );
}

export const remove = (it: App): void => open(() => <Remove app={it} />);

function Remove({ app }: { app: App }) {
  const [typed, setTyped] = useState("");
  const [destroysData, setDestroysData] = useState(false);
  const { value, error } = useVolumes({ app: app.id });
  // Volumes that are already retained keep their own expiry, unless the user destroys them.
  const volumes = volumesOf(app.id, value).filter((it) => destroysData || it.status !== "retained");
  const isWaiting = !value && hasPersistentVolume(app);
  // If destroying a volume fails, another attempt must not delete the app again.
  const deleted = useRef<{ deployment: string | undefined }>(undefined);
  return (
    <Ask
      title={`Delete ${app.id}`}
      verb={destroysData ? "Delete and destroy data" : "Delete"}
      danger
      ready={typed === app.id && !isWaiting}
      line={() => cli.remove(app.id, destroysData)}
      run={async (force) => {
        deleted.current ??= { deployment: await change("DELETE", withForce(appPath(app.id), force), app.id) };
        discardDraft(app.id);
        keepVariableEdits(app.id, new Map());
        try {
          if (destroysData) for (const it of volumesOf(app.id, await readVolumes({ app: app.id }))) await destroyVolume(it.id);
        } catch (caught) {
          if (!(caught instanceof ApiError)) throw caught;
          throw new ApiError(caught.status, `The app was deleted, but some of its data was not destroyed: ${caught.message}`);
        }
        go(href("/apps"));
        return deleted.current.deployment;
      }}
    >
      <Hit tasks={app.tasks ?? []} verb="stopped" />
      <p>This deletes the app <strong>{app.id}</strong> and its stored versions.</p>
      {hasSetting(app, "backingService") && <p class="caution">This is a backing service. Any app that uses it loses its connection.</p>}
      {isWaiting && <p class={error ? "wrong" : "muted"} aria-busy={!error}>{error ? `Cannot list the app's volumes: ${error.message}` : "Looking for volumes…"}</p>}
      {value && <VolumeFate volumes={volumes} keptSeconds={destroysData ? 0 : value.retentionSeconds} />}
      {value && value.retentionSeconds > 0 && volumesOf(app.id, value).length > 0 && (
        <p><label><input type="checkbox" checked={destroysData} onChange={(event) => setDestroysData(event.currentTarget.checked)} /> Destroy the data now</label></p>
      )}
      <Typed name={app.id} typed={typed} onTyped={setTyped} />
    </Ask>
  );
}

/** What destroys wants the name typed of what it destroys. */
export const Typed = ({ name, typed, onTyped }: { name: string; typed: string; onTyped: (it: string) => void }) => (
  <p>
    <label>To confirm, type <code>{name}</code> <TextInput name="confirm" autofocus autocomplete="off" spellcheck={false} value={typed} onValue={onTyped} /></label>
  </p>
);

/** Changes an app as the server suggests it, so that what it misses has a place. */
export const adjust = (id: string, it: Suggestion): void => open(() => (
  <Ask
    title={`Change ${id}`}
    verb="Change"
    line={() => it.command ?? ""}
    run={(force) => change("PATCH", withForce(appPath(id), force), id, it.set)}
  >
    <p>Suggested change: {it.what}. In a dry run with this change, all missing instances were placed.</p>
  </Ask>
));

/** Holds a deployment where it is, or lets it go on. */
export const pause = (it: Deployment): void => open(() => {
  const path = `/v3/deployments/${encodeURIComponent(it.id)}`;
  const paused = it.paused !== undefined;
  return (
    <Ask
      title={`${paused ? "Resume" : "Pause"} deployment ${short(it.id)}`}
      verb={paused ? "Resume" : "Pause"}
      line={() => (paused ? cli.goOn(it.id) : cli.pause(it.id))}
      run={async () => {
        await ask("POST", `${path}/${paused ? "continue" : "pause"}`);
        touch(...it.changes.map((change) => change.app));
        return undefined;
      }}
    >
      <p>
        {paused
          ? "The deployment continues from where it was paused, with the time that it had left."
          : "The deployment starts and stops no instances until you resume it. Running instances stay, and any that exit are replaced with the previous version."}
      </p>
    </Ask>
  );
});

/** Tries an app's launches at once. */
export async function resetDelay(id: string): Promise<void> {
  try {
    await ask("DELETE", `/v2/queue${encodeId(id)}/delay`);
    done(`Retry ${id}`, undefined, "backoff reset");
    touch(id);
  } catch (error) {
    if (error instanceof ApiError) failed(`Retry ${id}`, error);
    else throw error;
  }
}

/** Has a container that nobody speaks of ended and removed. */
export const removeOrphan = (orphan: { id: string; node: string; app: string; running: boolean }): void => open(() => (
  <Ask
    title={`Remove orphan ${short(orphan.id)}`}
    verb="Remove"
    danger
    line={() => cli.removeOrphan(orphan.id)}
    run={async () => {
      await ask("DELETE", `/v3/orphans/${encodeURIComponent(orphan.id)}`);
      return undefined;
    }}
  >
    <p>This {orphan.running ? "stops and " : ""}removes a container of {orphan.app} on {orphan.node}.</p>
  </Ask>
));

/** An app with its instances: of those that nobody looks at little more is known than how they are. */
const whole = async (id: string): Promise<App> => app(id) ?? (await ask<AppSingle>("GET", appPath(id))).app;

/** What can be done to an app now, in the CLI's words. */
export function verbs({ id, instances, job }: AppSummary): { name: string; line: string; run: () => void }[] {
  const on = (act: (it: App) => void) => (): void => {
    whole(id).then(act, (error: unknown) => failed(id, error));
  };
  return [
    ...(job || instances.wanted === 0 ? [] : [{ name: "Scale", line: cli.scale(id, "N"), run: on(scale) }, { name: "Restart", line: cli.restart(id), run: on(restart) }]),
    ...(instances.wanted > 0
      ? [...(job ? [{ name: "Run now", line: cli.run(id), run: on((it) => run(it, job)) }] : []), { name: "Suspend", line: cli.stop(id), run: on(suspend) }]
      : [{ name: "Resume", line: job ? cli.start(id, 1) : cli.scale(id, "N"), run: on((it) => (job ? resume(it, job) : resumeApp(it))) }]),
    { name: "Delete", line: cli.remove(id), run: on(remove) },
  ];
}

/** The deployment that changes an app now. */
export const changing = (it: App): Deployment | undefined => it.deployments.map((ref) => active.value.get(ref.id)).find((found) => found !== undefined);
