// Run policies: what the apps of a group may use, and their quotas.
import { useState } from "preact/hooks";
import { encodeId } from "../../api/client.ts";
import { mutate, useResource } from "../../api/resource.ts";
import { may, session } from "../../api/session.ts";
import { ids } from "../../api/store.ts";
import type { RunPolicy, RunPolicyList } from "../../api/types.ts";
import { Check, Field } from "../../kit/fields.tsx";
import { Loading } from "../../kit/loading.tsx";
import { word } from "../../lib/cli.ts";
import { figure, mib } from "../../lib/format.ts";
import { absolute, groupsOf, isWithin, pathError } from "../../lib/paths.ts";
import { LIMITS, LISTS, type Policy, applyPolicy, listText, parseList, policyCommand, policyTexts } from "../../lib/policy.ts";
import { Ask, open } from "../../parts/actions.tsx";
import { Act, Bar, Card, Cli, Heading } from "../../parts/parts.tsx";
import { AccessTabs } from "./tabs.tsx";

const policyPath = (path: string): string => `/v3/policies${path === "/" ? "" : encodeId(path)}`;

/** A group's admin can set the policies of its subgroups, but not that of the group. */
function mayChange(path: string): boolean {
  const scope = session.value?.scope ?? "/";
  return may("admin") && (scope === "/" || (path !== scope && isWithin(path, scope)));
}

export function PoliciesPage() {
  const { value, error } = useResource<RunPolicyList>("/v3/policies");
  const all = value?.policies;
  return (
    <>
      <Heading title="Policies" aside={all && all.length > 0 && `${all.length}`}>
        {all && <Act needs="admin" class="primary" onClick={() => open(() => <Edit taken={all.map((it) => it.path)} />)}>New policy</Act>}
      </Heading>
      <AccessTabs current="/policies" />
      {!all ? <Loading error={error} />
      : all.length === 0 ? <Card title="No policies"><p class="muted">A run policy restricts the images, networks and volumes of a group's apps, and sets their quota. Without one, everything is allowed.</p></Card>
      : <div class="grid">{all.map((it) => <PolicyCard key={it.path} of={it} />)}</div>}
      <Cli line="ekiden auth policy list" />
    </>
  );
}

function PolicyCard({ of: it }: { of: RunPolicy }) {
  const actions = mayChange(it.path) && (
    <>
      <button type="button" class="small" aria-label={`Edit the policy of ${it.path}`} onClick={() => open(() => <Edit existing={it} taken={[]} />)}>Edit</button>
      <button type="button" class="small danger" aria-label={`Remove the policy of ${it.path}`} onClick={() => remove(it.path)}>Remove</button>
    </>
  );
  return (
    <Card title={it.path} aside={it.path === "/" && "all apps"} actions={actions}>
      <dl class="kv">
        {LISTS.map(({ name, label }) => [<dt key={name}>{label}</dt>, <dd key={`${name}=`}>{listText(it[name]) || "any"}</dd>])}
        <dt>Image digests</dt><dd>{it.digests ? "required" : "optional"}</dd>
        <dt>Root user</dt><dd>{it.noRoot ? "forbidden" : "allowed"}</dd>
        <dt>Callers</dt><dd>{it.isolated ? ["this group", ...(it.allowFrom ?? [])].join(", ") : "any app"}</dd>
        {it.budget != null && <><dt>Budget</dt><dd>{it.budget} a month{it.enforceBudget && ", enforced"}</dd></>}
        {LIMITS.map(({ name, label }) => {
          const [limit, used] = [it.quota[name], it.used?.[name]];
          if (limit == null) return null;
          const print = name === "mem" || name === "disk" ? mib : figure;
          const text = used == null ? `at most ${print(limit)}` : `${print(used)} of ${print(limit)}`;
          return [<dt key={name}>{label.replace(", MiB", "")}</dt>, <dd key={`${name}=`}>{text}{used != null && <Bar used={used} of={limit} label={text} />}</dd>];
        })}
      </dl>
    </Card>
  );
}

function Edit({ existing, taken }: { existing?: RunPolicy; taken: string[] }) {
  const [typed, setTyped] = useState(existing?.path ?? "");
  const [base, setBase] = useState<Policy>({ ...existing });
  const [texts, setTexts] = useState(policyTexts(base));
  const path = absolute(typed);
  const [callers, setCallers] = useState((base.allowFrom ?? []).join(", "));
  const { policy, errors } = applyPolicy({ ...base, allowFrom: base.isolated && callers ? parseList(callers) : undefined }, texts);
  const error = typed !== "" && taken.includes(path) ? "This group has a policy. Edit that one." : pathError(path);
  return (
    <Ask
      title={typed ? `Set the policy of ${path}` : "New policy"}
      verb="Save"
      ready={typed !== "" && !error && Object.keys(errors).length === 0}
      line={() => policyCommand(typed ? path : "GROUP", policy)}
      run={async () => void await mutate("PUT", policyPath(path), policy)}
    >
      {!existing && <Field label="Group" value={typed} onValue={setTyped} error={error} suggestions={groupsOf(ids.value)} hint="The policy also applies to subgroups; / is the whole cluster." />}
      <h3>Allowed values</h3>
      <p class="hint">Separate values with commas. An empty field allows any value, and “none” allows none.</p>
      <div class="form">
        {LISTS.map(({ name, label, example }) => <Field key={name} label={label} hint={`For example, ${example}`} value={texts[name] ?? ""} onValue={(it) => setTexts({ ...texts, [name]: it })} />)}
      </div>
      <Check label="Require image digests" checked={base.digests ?? false} onChecked={(digests) => setBase({ ...base, digests })} />
      <Check label="Forbid running as root" checked={base.noRoot ?? false} onChecked={(noRoot) => setBase({ ...base, noRoot })} />
      <Check label="Isolate the group from calls by other apps" checked={base.isolated ?? false} onChecked={(isolated) => setBase({ ...base, isolated: isolated || undefined })} />
      {base.isolated && <Field label="Allow calls from" value={callers} onValue={setCallers} hint="Groups, separated with commas." />}
      <h3>Quota for all apps together</h3>
      <div class="form narrow">
        {LIMITS.map(({ name, label }) => <Field key={name} label={label} placeholder="no limit" error={errors[name]} value={texts[name] ?? ""} onValue={(it) => setTexts({ ...texts, [name]: it })} />)}
      </div>
      <h3>Budget</h3>
      <Field label="Monthly budget" placeholder="none" hint="In the currency of the nodes' prices." error={errors.budget} value={texts.budget ?? ""} onValue={(budget) => setTexts({ ...texts, budget })} />
      {texts.budget && <Check label="Reject changes that raise the cost beyond the budget" checked={base.enforceBudget ?? false} onChecked={(it) => setBase({ ...base, enforceBudget: it || undefined })} />}
      <p class="muted">Isolation applies immediately. The other rules apply to an app at its next change.</p>
    </Ask>
  );
}

const remove = (path: string): void => open(() => (
  <Ask title={`Remove the policy of ${path}`} verb="Remove" danger line={() => `ekiden auth policy rm ${word(path)}`} run={() => mutate<undefined>("DELETE", policyPath(path))}>
    <p>Its restrictions and its quota no longer apply. The policies of parent groups still do.</p>
  </Ask>
));
