// Actions on a whole group, and the list of pods.
import { useState } from "preact/hooks";
import { ask, encodeId } from "../../api/client.ts";
import { everything } from "../../api/store.ts";
import type { AppSummary, DeploymentResult } from "../../api/types.ts";
import { Field } from "../../kit/fields.tsx";
import { Table } from "../../kit/table.tsx";
import { word } from "../../lib/cli.ts";
import { scaledText } from "../../lib/group-scale.ts";
import { count } from "../../lib/format.ts";
import { isWithin } from "../../lib/paths.ts";
import { Ask, Typed, open } from "../../parts/actions.tsx";
import { VolumesOfDeleted } from "../../parts/data-loss.tsx";
import { lock } from "../../parts/locks.tsx";
import { Act, Card, Cli, HealthBar, StatusChip } from "../../parts/parts.tsx";
import { setParameters } from "../../shell/router.ts";
import { PodActions } from "./pods.tsx";

/** A dialog lists at most this many apps. */
const LISTED_MAX = 10;

const groupPath = (group: string, force: boolean): string => `/v2/groups${encodeId(group)}?force=${force}`;
const forced = (force: boolean): string => (force ? " --force" : "");
const membersOf = (group: string): AppSummary[] => everything.value.filter((it) => isWithin(it.id, group));

export const GroupActions = ({ group }: { group: string }) => (
  <section class="card row slim" aria-label={`Group ${group}`}>
    <span>Group <strong>{group}</strong> <span class="muted">{count(membersOf(group).length, "app")}</span></span>
    <span class="row end">
      <Act class="small" onClick={() => open(() => <Scale group={group} />)}>Scale group</Act>
      <Act class="small" onClick={() => void import("../../parts/planned-rollback.tsx").then((it) => it.rollBack(`Roll back group ${group}`, [{ id: group }]))}>Roll back group</Act>
      <Act class="small" onClick={() => lock(group)}>Lock group</Act>
      <Act class="small danger" onClick={() => open(() => <Delete group={group} />)}>Delete group</Act>
    </span>
  </section>
);

function Members({ group, text }: { group: string; text: (app: AppSummary) => string }) {
  const all = membersOf(group);
  return (
    <div class="hit">
      <ul>{all.slice(0, LISTED_MAX).map((it) => <li key={it.id}>{it.id}: {text(it)}</li>)}</ul>
      {all.length > LISTED_MAX && <p>and {all.length - LISTED_MAX} more.</p>}
    </div>
  );
}

function Scale({ group }: { group: string }) {
  const [text, setText] = useState("");
  const factor = /^\d{1,6}(\.\d+)?$/.test(text) ? Number(text) : undefined;
  return (
    <Ask
      title={`Scale group ${group}`} verb="Scale" danger={factor === 0} ready={factor !== undefined && factor !== 1}
      line={(force) => `ekiden group scale ${word(group)} ${factor ?? "FACTOR"}${forced(force)}`}
      run={async (force) => (await ask<DeploymentResult>("PUT", groupPath(group, force), { scaleBy: factor })).deploymentId}
    >
      <Field label="Factor" value={text} onValue={setText} hint="2 doubles, 0.5 halves and 0 stops all instances. Counts are rounded up." error={text && factor === undefined ? "Enter a number, such as 2 or 0.5." : undefined} />
      <Members group={group} text={(app) => scaledText(app, factor ?? 1)} />
      <p class="hint">Instances do not share persistent volumes. Each new instance of an app with a volume starts empty.</p>
    </Ask>
  );
}

function Delete({ group }: { group: string }) {
  const [typed, setTyped] = useState("");
  return (
    <Ask
      title={`Delete group ${group}`} verb="Delete" danger ready={typed === group}
      line={(force) => `ekiden group remove ${word(group)}${forced(force)}`}
      run={async (force) => {
        const { deploymentId } = await ask<DeploymentResult>("DELETE", groupPath(group, force));
        setParameters({ filter: "" });
        return deploymentId;
      }}
    >
      <p>This deletes {count(membersOf(group).length, "app")} and the stored versions.</p>
      <Members group={group} text={(it) => count(it.instances.running, "running instance")} />
      <VolumesOfDeleted apps={membersOf(group).map((it) => it.id)} />
      <Typed name={group} typed={typed} onTyped={setTyped} />
    </Ask>
  );
}

export const Pods = ({ pods }: { pods: AppSummary[] }) => (
  <Card title="Pods" aside={`${pods.length}`}>
    <Table label="Pods" rows={pods} keyOf={(it) => it.id} columns={[
      { title: "Pod", cell: (it) => it.id },
      { title: "Status", cell: (it) => <><StatusChip of={it} />{it.waits && it.lastFailure && <div class="hint">{it.lastFailure.message}</div>}</> },
      { title: "Health", cell: (it) => <HealthBar of={it.instances} /> },
      { title: "Instances", class: "num", cell: (it) => `${it.instances.running} / ${it.instances.wanted}` },
      { title: "First image", cell: (it) => <code>{it.image ?? "–"}</code> },
      { title: "", cell: (it) => <PodActions of={it} /> },
    ]} />
    <Cli line="ekiden pod list" />
  </Card>
);
