// The dialogs that transfer leadership and remove a server.
import { useState } from "preact/hooks";
import { mutate } from "../../api/resource.ts";
import { mayEverywhere } from "../../api/session.ts";
import type { Member } from "../../api/types.ts";
import { Ask, Typed, open } from "../../parts/actions.tsx";

/** Only a server that is down can be removed here, so that a click cannot cost the cluster its quorum. */
export function ServerActions({ of: { id, address, status }, all }: { of: Member; all: Member[] }) {
  if (!mayEverywhere("operator")) return null;
  if (status === "leading" && all.some((it) => it.status === "following")) return <button type="button" class="small" onClick={stepDown}>Step down</button>;
  if (status !== "unreachable" || id === undefined) return null;
  return <button type="button" class="small danger" aria-label={`Remove server ${address}`} onClick={() => open(() => <Remove id={id} address={address} />)}>Remove</button>;
}

const stepDown = (): void => open(() => (
  <Ask title="Transfer leadership" verb="Step down" result="requested" line={() => "ekiden cluster leader step-down"} run={async () => void await mutate("DELETE", "/v2/leader")}>
    <p>Another server becomes the leader. Running instances are not affected.</p>
  </Ask>
));

function Remove({ id, address }: { id: number; address: string }) {
  const [typed, setTyped] = useState("");
  return (
    <Ask title={`Remove server ${address}`} verb="Remove" danger ready={typed === address} line={() => `ekiden server remove ${id}`} run={async () => void await mutate("DELETE", `/v3/members/${id}`)}>
      <p>This removes the server permanently. Its ID is never reused, and its data directory can no longer be used.</p>
      <Typed name={address} typed={typed} onTyped={setTyped} />
    </Ask>
  );
}
