// Closing a node, emptying it, and opening it again: what goes where is said before.
import { useState } from "preact/hooks";
import { ask } from "../../api/client.ts";
import type { Drain, Node } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { count } from "../../lib/format.ts";
import { usePolled } from "../../lib/poll.ts";
import { Ask, Typed, open } from "../../parts/actions.tsx";
import { DestroyedVolumes } from "../../parts/data-loss.tsx";
import { TextInput } from "../../parts/input.tsx";
import { Act, Card, Empty, Scroll } from "../../parts/parts.tsx";
import { appHref, go, href } from "../../shell/router.ts";

const path = (name: string): string => `/v3/nodes/${encodeURIComponent(name)}`;

/** The buttons of a node's page. */
export const NodeActions = ({ of }: { of: Node }) => (
  <span class="end">
    {of.cordon && <Act needs="operator" onClick={() => uncordon(of)}>Open</Act>}
    {!of.cordon && <Act needs="operator" onClick={() => open(() => <Close of={of} drain={false} />)}>Cordon</Act>}
    {!of.cordon?.drain && of.status !== "lost" && <Act needs="operator" onClick={() => open(() => <Close of={of} drain />)}>Drain</Act>}
    {of.status === "lost" && <Act needs="operator" class="danger" onClick={() => forget(of)}>Forget</Act>}
  </span>
);

const uncordon = ({ name }: Node): void => open(() => (
  <Ask title={`Open ${name}`} verb="Open" line={() => cli.uncordon(name)} run={async () => void await ask("DELETE", `${path(name)}/cordon`)}>
    <p>It takes new instances again. What has left it does not come back by itself.</p>
  </Ask>
));

const forget = ({ name }: Node): void => open(() => <Forget name={name} />);

function Forget({ name }: { name: string }) {
  const [typed, setTyped] = useState("");
  return (
    <Ask title={`Forget ${name}`} verb="Forget" danger ready={typed === name} line={() => `ekiden node forget ${name}`} run={async () => void (await ask("DELETE", path(name)), go(href("/nodes")))}>
      <p>For a machine that never comes back. Its agent is let in no more; a new one of that name has to be invited.</p>
      <p>Any persistent volumes on it are lost, and their apps start elsewhere with empty ones.</p>
      <DestroyedVolumes filter={{ node: name }} />
      <Typed name={name} typed={typed} onTyped={setTyped} />
    </Ask>
  );
}

/** Nodes that are silent together are lost indeed. */
export const force = (names: string[]): void => open(() => (
  <Ask title={`Give up ${count(names.length, "node")}`} verb="Give up" danger line={() => "ekiden breaker force"} run={async () => void await ask("POST", "/v3/breaker/force")}>
    <p>Only if you know that they are off: {names.join(", ")}. What ran there is started elsewhere, as far as there is room; if it was the network, it runs twice until that is mended.</p>
  </Ask>
));

function Close({ of, drain }: { of: Node; drain: boolean }) {
  const [reason, setReason] = useState("");
  const [lasts, setLasts] = useState("");
  const body = { drain, ...(reason ? { reason } : {}), ...(lasts ? { for: lasts } : {}) };
  return (
    <Ask
      title={`${drain ? "Drain" : "Cordon"} ${of.name}`}
      verb={drain ? "Drain" : "Cordon"}
      danger={drain}
      line={() => (drain ? cli.drain : cli.cordon)(of.name, reason, lasts)}
      run={async () => void await ask("PUT", `${path(of.name)}/cordon`, body)}
    >
      {drain ? <Forecast of={of} /> : <p>It takes no new instances then; {count(of.nInstances, "instance")} on it {of.nInstances === 1 ? "stays" : "stay"}.</p>}
      <p><label>Why <TextInput name="reason" autofocus value={reason} onValue={setReason} /></label></p>
      <p><label>Open it again after <TextInput name="for" size={8} placeholder="2h" value={lasts} onValue={setLasts} /></label></p>
    </Ask>
  );
}

/** Where everything goes, and what cannot. */
function Forecast({ of }: { of: Node }) {
  const { value, error } = usePolled(`drain ${of.name}`, () => ask<Drain>("GET", `${path(of.name)}/drain`), false);
  if (error) return <p role="alert">{error.message}</p>;
  if (!value) return <p class="muted" aria-busy="true">Playing it on a copy of the cluster…</p>;
  return value.moves.length + value.stays.length === 0 ? <p>Nothing is on it that would have to move.</p> : <Moves of={value} />;
}

const Moves = ({ of }: { of: Drain }) => (
  <Scroll label="What becomes of its instances">
    <table>
      <thead><tr><th scope="col">App</th><th scope="col">Goes to</th></tr></thead>
      <tbody>
        {of.moves.map((it) => (
          <tr key={it.app}><th scope="row"><a href={appHref(it.app)}>{it.app}</a></th><td>{Object.entries(it.to).map(([node, n]) => (n === 1 ? node : `${node} (${n})`)).join(", ")}</td></tr>
        ))}
        {of.stays.map((it) => (
          <tr key={`${it.app} stays`}>
            <th scope="row"><a href={appHref(it.app)}>{it.app}</a></th>
            <td><strong>{count(it.instances, "instance")} cannot move</strong>: {it.why}{it.suggestions?.[0] && <div class="hint">It could with {it.suggestions[0].what}.</div>}</td>
          </tr>
        ))}
      </tbody>
    </table>
  </Scroll>
);

/** How far the draining of a node is. */
export function Draining({ of }: { of: Node }) {
  const { value } = usePolled(`drain ${of.name} ${of.nInstances}`, () => ask<Drain>("GET", `${path(of.name)}/drain`), false);
  return (
    <Card title="It is being drained" aside={`${count(of.nInstances, "instance")} left`}>
      {of.nInstances === 0 ? <Empty>It is empty.</Empty> : value && <Moves of={value} />}
    </Card>
  );
}
