// Closing a node, emptying it, and opening it again: what goes where is said before.
import { useState } from "preact/hooks";
import { ask } from "../../api/client.ts";
import { mayEverywhere } from "../../api/session.ts";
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
export const NodeActions = ({ of }: { of: Node }) => mayEverywhere("operator") && (
  <span class="row end">
    {of.cordon && <Act needs="operator" onClick={() => uncordon(of)}>Uncordon</Act>}
    {!of.cordon && <Act needs="operator" onClick={() => open(() => <Close of={of} drain={false} />)}>Cordon</Act>}
    {!of.cordon?.drain && of.status !== "lost" && <Act needs="operator" onClick={() => open(() => <Close of={of} drain />)}>Drain</Act>}
    {of.status === "lost" && <Act needs="operator" class="danger" onClick={() => forget(of)}>Remove</Act>}
  </span>
);

const uncordon = ({ name }: Node): void => open(() => (
  <Ask title={`Uncordon ${name}`} verb="Uncordon" line={() => cli.uncordon(name)} run={async () => void await ask("DELETE", `${path(name)}/cordon`)}>
    <p>The node accepts new instances again. Instances that were moved away do not return automatically.</p>
  </Ask>
));

const forget = ({ name }: Node): void => open(() => <Forget name={name} />);

function Forget({ name }: { name: string }) {
  const [typed, setTyped] = useState("");
  return (
    <Ask title={`Remove ${name}`} verb="Remove" danger ready={typed === name} line={() => `ekiden node remove ${name}`} run={async () => void (await ask("DELETE", path(name)), go(href("/nodes")))}>
      <p>Remove a node only if it is permanently gone. Its agent can no longer connect, and a new node with this name needs a join token.</p>
      <p>Any persistent volumes on it are lost, and their apps start elsewhere with empty ones.</p>
      <DestroyedVolumes filter={{ node: name }} />
      <Typed name={name} typed={typed} onTyped={setTyped} />
    </Ask>
  );
}

/** Nodes that are silent together are lost indeed. */
export const force = (names: string[]): void => open(() => (
  <Ask title={`Mark ${count(names.length, "node")} as lost`} verb="Mark as lost" danger line={() => "ekiden breaker force"} run={async () => void await ask("POST", "/v3/breaker/force")}>
    <p>Continue only if you know that these nodes are down: {names.join(", ")}. Their instances are replaced on other nodes as capacity allows. If the cause is a network partition, duplicates run until it heals.</p>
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
      {drain ? <Forecast of={of} /> : <p>The node stops accepting new instances. Its {count(of.nInstances, "instance")} {of.nInstances === 1 ? "keeps" : "keep"} running.</p>}
      <p><label>Reason <TextInput name="reason" autofocus value={reason} onValue={setReason} /></label></p>
      <p><label>Uncordon after <TextInput name="for" size={8} placeholder="2h" value={lasts} onValue={setLasts} /></label></p>
    </Ask>
  );
}

/** Where everything goes, and what cannot. */
function Forecast({ of }: { of: Node }) {
  const { value, error } = usePolled(`drain ${of.name}`, () => ask<Drain>("GET", `${path(of.name)}/drain`), false);
  if (error) return <p role="alert">{error.message}</p>;
  if (!value) return <p class="muted" aria-busy="true">Running a dry run…</p>;
  return value.moves.length + value.stays.length === 0 ? <p>No instances need to move.</p> : <Moves of={value} />;
}

const Moves = ({ of }: { of: Drain }) => (
  <Scroll label="Instance moves">
    <table>
      <thead><tr><th scope="col">App</th><th scope="col">Destination</th></tr></thead>
      <tbody>
        {of.moves.map((it) => (
          <tr key={it.app}><th scope="row"><a href={appHref(it.app)}>{it.app}</a></th><td>{Object.entries(it.to).map(([node, n]) => (n === 1 ? node : `${node} (${n})`)).join(", ")}</td></tr>
        ))}
        {of.stays.map((it) => (
          <tr key={`${it.app} stays`}>
            <th scope="row"><a href={appHref(it.app)}>{it.app}</a></th>
            <td><strong>{count(it.instances, "instance")} cannot move</strong>: {it.why}{it.suggestions?.[0] && <div class="hint">Suggested change: {it.suggestions[0].what}.</div>}</td>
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
    <Card title="Drain in progress" aside={`${count(of.nInstances, "instance")} left`}>
      {of.nInstances === 0 ? <Empty>No instances remain.</Empty> : value && <Moves of={value} />}
    </Card>
  );
}
