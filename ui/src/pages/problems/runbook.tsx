// Shows the runbook of a problem.
import { askText } from "../../api/client.ts";
import type { ClusterProblem } from "../../api/types.ts";
import { Loading } from "../../kit/loading.tsx";
import { usePolled } from "../../lib/poll.ts";
import { runbookPieces } from "../../lib/runbook.ts";
import { Message, close, open } from "../../parts/actions.tsx";
import { Dialog } from "../../parts/parts.tsx";

export const showRunbook = (problem: ClusterProblem): void => open(() => <Runbook of={problem} />);

function Runbook({ of: { code, title } }: { of: ClusterProblem }) {
  const { value, error } = usePolled(code, () => askText("GET", `/v3/problems/runbooks/${encodeURIComponent(code)}`, "text/markdown, application/json"), false);
  return (
    <Dialog title={title} onClose={close} wide>
      {value === undefined ? <Loading error={error} /> : (
        <div class="runbook">
          {runbookPieces(value).map((piece, at) => (
            "heading" in piece ? <h3 key={at}>{piece.heading}</h3>
            : "code" in piece ? <code key={at} class="verbatim command">{piece.code}</code>
            : "items" in piece ? <ul key={at} class="plain">{piece.items.map((item) => <li key={item}><Message text={item} /></li>)}</ul>
            : <p key={at}><Message text={piece.line} /></p>
          ))}
        </div>
      )}
    </Dialog>
  );
}
