// The dialogs that take, restore and remove data snapshots.
import { useRef, useState } from "preact/hooks";
import { ask, encodeId } from "../../api/client.ts";
import { mutate, useResource } from "../../api/resource.ts";
import { everything, ids, touch } from "../../api/store.ts";
import type { DataList, DataSnapshot, Import, RecoveryList, VolumeList } from "../../api/types.ts";
import { Check, Choice, Field } from "../../kit/fields.tsx";
import { Loading } from "../../kit/loading.tsx";
import { word } from "../../lib/cli.ts";
import { clock } from "../../lib/format.ts";
import { absolute, isWithin, parentOf } from "../../lib/paths.ts";
import { retention, volumeName } from "../../lib/volumes.ts";
import { Ask, Typed, open } from "../../parts/actions.tsx";
import { appHref, go, href } from "../../shell/router.ts";
import { type SettingName, hasSetting } from "../../lib/settings.ts";
import { type Outcome, outcomeOf } from "../../lib/notices.ts";

const importPath = (app: string): string => `/v3/imports${encodeId(app)}`;

const pairs = (values: string[]): (readonly [string, string])[] => [["", "Choose…"], ...values.map((it) => [it, it] as const)];

/** The apps that have a persistent volume or the given dump or restore command. */
export const appsWithData = (list: VolumeList, command: SettingName): string[] => [...new Set([
  ...list.volumes.map((it) => it.app).filter((it) => ids.value.includes(it)),
  ...everything.value.filter((it) => hasSetting(it, command)).map((it) => it.id),
])].sort();

export const takeSnapshot = (app = ""): void => open(() => <Take given={app} />);

function Take({ given }: { given: string }) {
  const { value, error } = useResource<VolumeList>("/v3/volumes");
  const [chosen, choose] = useState(given);
  const [name, setName] = useState("");
  const [keep, setKeep] = useState("5");
  const [instance, setInstance] = useState("");
  const apps = value ? appsWithData(value, "dataDump") : [];
  const app = chosen || (apps.length === 1 ? apps[0]! : "");
  const volumes = value?.volumes.filter((it) => it.app === app && it.status === "in-use") ?? [];
  const isKeepValid = /^[1-9]\d{0,3}$/.test(keep);
  const started = useRef<DataSnapshot>(undefined);
  const follow = async (): Promise<Outcome> => {
    const it = (await ask<DataList>("GET", `/v3/data?name=${started.current?.name}`)).snapshots.find(({ id }) => id === started.current?.id);
    return outcomeOf(it?.status ?? "cancelled", it?.reason);
  };
  return (
    <Ask
      title={app ? `Take a snapshot of ${app}` : "Take a snapshot"}
      verb="Take snapshot"
      follow={follow}
      ready={app !== "" && isKeepValid && (volumes.length < 2 || instance !== "")}
      line={() => `ekiden data snapshot ${word(app || "APP")}${name && ` --name ${word(name)}`} --keep ${word(keep)}${instance && ` --instance ${word(instance)}`}`}
      run={async () => {
        started.current = await mutate<DataSnapshot>("POST", "/v3/data", { app, keep: Number(keep), ...(name && { name: absolute(name) }), ...(instance && { instance }) });
        go(href("/data"));
        return undefined;
      }}
    >
      {!value ? <Loading error={error} /> : apps.length === 0 && !given ? <p>No app has a persistent volume or a dump command.</p> : (
        <div class="stack">
          {!given && <Choice label="App" value={app} options={pairs(apps)} onValue={(it) => { choose(it); setInstance(""); }} />}
          {volumes.length > 1 && <Choice label="Volume" value={instance} onValue={setInstance} options={[["", "Choose…"], ...volumes.map((it) => [it.instance ?? "", `${volumeName(it.id)} on ${it.node}`] as const)]} />}
          <Field label="Name" value={name} onValue={setName} placeholder={app} hint="Apps in the name's group can be restored from the snapshot. The default is the app's path." />
          <Field label="Snapshots to keep" value={keep} onValue={setKeep} hint="Older snapshots with this name are removed." error={isKeepValid ? undefined : "Enter a number from 1 to 1000."} />
        </div>
      )}
    </Ask>
  );
}

export const restoreSnapshot = (snapshot: DataSnapshot): void => open(() => <Restore snapshot={snapshot} />);

function Restore({ snapshot }: { snapshot: DataSnapshot }) {
  const { value, error } = useResource<VolumeList>("/v3/volumes");
  const [chosen, choose] = useState(snapshot.app);
  const [typed, setTyped] = useState("");
  const [isOff, setOff] = useState(false);
  const lacking = useResource<RecoveryList>("/v3/recovery").value?.steps.filter((it) => it.kind.startsWith("data-")) ?? [];
  const withData = value ? new Set([...appsWithData(value, "dataRestore"), ...lacking.map((it) => it.id)]) : [];
  const apps = [...withData].filter((it) => isWithin(it, parentOf(snapshot.name)));
  const app = apps.includes(chosen) ? chosen : "";
  const isUnreachable = lacking.some((it) => it.id === app && it.kind === "data-unreachable");
  const force = isUnreachable && isOff;
  return (
    <Ask
      title={`Restore ${snapshot.name}`}
      verb="Replace data"
      follow={() => ask<Import>("GET", importPath(app)).then((it) => outcomeOf(it.status, it.error))}
      danger
      ready={app !== "" && typed === app}
      line={() => `ekiden data import ${word(app || "APP")} ${word(snapshot.id)}${force ? " --force" : ""}`}
      run={async () => {
        await mutate("POST", importPath(app), { snapshot: snapshot.id, ...(force && { force }) });
        touch(app);
        go(appHref(app));
        return undefined;
      }}
    >
      <p>The snapshot was taken from {snapshot.app} at {clock(snapshot.taken)}.</p>
      {!value ? <Loading error={error} /> : <Choice label="Restore to app" value={app} onValue={choose} options={pairs(apps)} hint={`Apps with data in ${parentOf(snapshot.name)} can use this snapshot.`} />}
      {value && app && (
        <>
          <div class="hit">
            <p><strong>{app} is unavailable while its data is replaced.</strong> If the restore fails, the app restarts on its current volumes.</p>
            <p>{value.retentionSeconds > 0 ? `If it succeeds, the current volumes are retained for ${retention(value.retentionSeconds)}.` : <strong>If it succeeds, the current data is destroyed.</strong>}</p>
          </div>
          {isUnreachable && <Check label="Its node is lost. I have made sure that the old instance accepts no writes." checked={isOff} onChecked={setOff} />}
          <Typed name={app} typed={typed} onTyped={setTyped} />
        </>
      )}
    </Ask>
  );
}

export const removeSnapshot = (snapshot: DataSnapshot): void => open(() => <Remove snapshot={snapshot} />);

function Remove({ snapshot: { id, name, taken } }: { snapshot: DataSnapshot }) {
  const [typed, setTyped] = useState("");
  return (
    <Ask title={`Remove snapshot ${name}`} verb="Remove" danger ready={typed === name} line={() => `ekiden data rm ${word(id)}`} run={() => mutate<undefined>("DELETE", `/v3/data${encodeId(name)}?${new URLSearchParams({ taken })}`)}>
      <p>This removes the snapshot from {clock(taken)} from every node. Apps that were restored from it keep their data.</p>
      <Typed name={name} typed={typed} onTyped={setTyped} />
    </Ask>
  );
}
