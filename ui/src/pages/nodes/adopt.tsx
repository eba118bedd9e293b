// Containers that nobody speaks of are managed again: what becomes of their apps is said before.
import { ask } from "../../api/client.ts";
import type { AdoptedApp, Adoption, Orphan } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { count, short } from "../../lib/format.ts";
import { usePolled } from "../../lib/poll.ts";
import { Ask, open } from "../../parts/actions.tsx";
import { Scroll } from "../../parts/parts.tsx";

const path = (of: Orphan[]): string => `/v3/orphans/adoption?${of.map((it) => `id=${encodeURIComponent(it.id)}`).join("&")}`;

/** Has these be instances of their apps again. */
export const adopt = (of: Orphan[]): void => open(() => (
  <Ask
    title={of.length === 1 ? `Adopt orphan ${short(of[0]!.id)}` : `Adopt ${of.length} orphans`}
    verb="Adopt"
    line={() => cli.adoptOrphans(of.map((it) => it.id))}
    run={async () => void await ask("POST", path(of))}
  >
    <Outlook of={of} />
  </Ask>
));

function Outlook({ of }: { of: Orphan[] }) {
  const { value, error } = usePolled(`adoption ${of.map((it) => it.id).join(" ")}`, () => ask<Adoption>("GET", path(of)), false);
  if (error) return <p role="alert">{error.message}</p>;
  if (!value) return <p class="muted" aria-busy="true">Inspecting the containers…</p>;
  return (
    <>
      <p>The containers keep running, and the cluster manages them again.</p>
      <Scroll label="Affected apps">
        <table>
          <thead><tr><th scope="col">App</th><th scope="col">Result</th></tr></thead>
          <tbody>
            {value.apps.map((it) => <tr key={it.id}><th scope="row">{it.id}</th><td>{it.refused ? <><strong>Cannot be adopted</strong>: {it.refused.detail}</> : becomes(it)}</td></tr>)}
            {value.left.map((it) => <tr key={it.node + it.id}><th scope="row">{it.app}</th><td><strong>{short(it.id)} stays an orphan</strong>: {it.why}</td></tr>)}
          </tbody>
        </table>
      </Scroll>
    </>
  );
}

const becomes = (it: AdoptedApp): string =>
  [
    `${it.returns ? "is re-created" : "continues"} with image ${it.image} and ${count(it.instances, "instance")}`,
    ...(it.started > 0 ? [`including ${it.started} new`] : []),
    ...(it.stopped > 0 ? [`stopping ${count(it.stopped, "replacement instance")}`] : []),
  ].join(", ");
