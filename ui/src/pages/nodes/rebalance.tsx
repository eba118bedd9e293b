// Instances go to nodes that are better for them: which and why is said before.
import { ask } from "../../api/client.ts";
import type { Rebalance } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { count } from "../../lib/format.ts";
import { usePolled } from "../../lib/poll.ts";
import { Ask, open } from "../../parts/actions.tsx";
import { Act, Scroll } from "../../parts/parts.tsx";
import { appHref } from "../../shell/router.ts";

const PATH = "/v3/rebalance";

export const RebalanceButton = () => <Act needs="operator" onClick={() => open(() => <Order />)}>Rebalance</Act>;

function Order() {
  const { value, error } = usePolled("rebalance", () => ask<Rebalance>("GET", PATH), false);
  const instances = (value?.moves ?? []).map((it) => it.instance);
  return (
    <Ask title="Rebalance" verb="Move" ready={instances.length > 0} line={() => cli.rebalance()} run={async () => void await ask("POST", PATH, { instances })}>
      {error ? <p role="alert">{error.message}</p>
      : !value ? <p class="muted" aria-busy="true">Running a dry run…</p>
      : value.moving > 0 ? <p>{count(value.moving, "instance")} {value.moving === 1 ? "is" : "are"} still moving after an earlier request.</p>
      : instances.length === 0 ? <p>No move would improve the balance significantly.</p>
      : <p>Each instance stops once its replacement is healthy.</p>}
      {value && value.moves.length + value.stays.length > 0 && <Moves of={value} />}
    </Ask>
  );
}

const Moves = ({ of }: { of: Rebalance }) => (
  <Scroll label="Planned moves">
    <table>
      <thead><tr><th scope="col">App</th><th scope="col">Move</th><th scope="col">Reason</th></tr></thead>
      <tbody>
        {of.moves.map((it) => (
          <tr key={it.instance}><th scope="row"><a href={appHref(it.app)}>{it.app}</a></th><td>from {it.from} to {it.to}</td><td>{it.why}</td></tr>
        ))}
        {of.stays.map((it) => (
          <tr key={`${it.app} stays`}><th scope="row"><a href={appHref(it.app)}>{it.app}</a></th><td><strong>stays</strong></td><td>{it.why}</td></tr>
        ))}
      </tbody>
    </table>
  </Scroll>
);
