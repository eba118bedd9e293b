// The dialogs that scale and delete a pod.
import { useState } from "preact/hooks";
import { ask, encodeId } from "../../api/client.ts";
import { touch } from "../../api/store.ts";
import type { AppSummary, Pod } from "../../api/types.ts";
import { Field } from "../../kit/fields.tsx";
import { word } from "../../lib/cli.ts";
import { count } from "../../lib/format.ts";
import { Ask, Typed, open } from "../../parts/actions.tsx";
import { VolumesOfDeleted } from "../../parts/data-loss.tsx";
import { Act } from "../../parts/parts.tsx";

const podPath = (id: string): string => `/v2/pods${encodeId(id)}`;

export const PodActions = ({ of }: { of: AppSummary }) => (
  <>
    <Act class="small" aria-label={`Scale ${of.id}`} onClick={() => open(() => <Scale of={of} />)}>Scale</Act>
    <Act class="small danger" aria-label={`Delete ${of.id}`} onClick={() => open(() => <Delete of={of} />)}>Delete</Act>
  </>
);

function Scale({ of: { id, instances } }: { of: AppSummary }) {
  const [text, setText] = useState(`${instances.wanted}`);
  const isValid = /^\d{1,6}$/.test(text);
  return (
    <Ask
      title={`Scale ${id}`}
      verb="Scale"
      result="started"
      ready={isValid && Number(text) !== instances.wanted}
      line={(force) => `ekiden pod update ${word(id)} --file pod.json${force ? " --force" : ""}`}
      run={async (force) => {
        const pod = await ask<Pod>("GET", podPath(id));
        await ask("PUT", `${podPath(id)}?force=${force}`, { ...pod, scaling: { ...pod.scaling, instances: Number(text) } });
        touch(id);
        return undefined;
      }}
    >
      <Field label="Instances" value={text} onValue={setText} hint={`Desired ${instances.wanted}, running ${instances.running}.`} error={isValid ? undefined : "Enter a whole number, 0 or more."} />
    </Ask>
  );
}

function Delete({ of: { id, instances } }: { of: AppSummary }) {
  const [typed, setTyped] = useState("");
  return (
    <Ask
      title={`Delete ${id}`}
      verb="Delete"
      result="started"
      danger
      ready={typed === id}
      line={(force) => `ekiden pod remove ${word(id)}${force ? " --force" : ""}`}
      run={async (force) => {
        await ask("DELETE", `${podPath(id)}?force=${force}`);
        touch(id);
        return undefined;
      }}
    >
      <p>This stops {count(instances.running, "instance")} and deletes the pod with its stored versions.</p>
      <VolumesOfDeleted apps={[id]} />
      <Typed name={id} typed={typed} onTyped={setTyped} />
    </Ask>
  );
}
