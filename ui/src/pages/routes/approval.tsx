// Approves an edge gateway for the certificates of all routes, or withdraws the approval.
import { mutate } from "../../api/resource.ts";
import { mayEverywhere } from "../../api/session.ts";
import type { Gateway } from "../../api/types.ts";
import { word } from "../../lib/cli.ts";
import { Ask, open } from "../../parts/actions.tsx";

export const AWAITS_APPROVAL = "It serves no HTTPS until an admin approves it as an edge.";

export function Approval({ of: { node, edge, awaitsApproval } }: { of: Gateway }) {
  if (!edge || !mayEverywhere("admin")) return null;
  return (
    <button type="button" class={awaitsApproval ? "small" : "small danger"} aria-label={titleOf(node, !!awaitsApproval)} onClick={() => confirmApproval(node, !!awaitsApproval)}>
      {awaitsApproval ? "Approve" : "Revoke approval"}
    </button>
  );
}

export function confirmApproval(node: string, approves: boolean): void {
  const verb = approves ? "Approve" : "Revoke";
  const send = async (): Promise<undefined> => void await mutate(approves ? "PUT" : "DELETE", `/v3/gateways/${encodeURIComponent(node)}/approval`);
  open(() => (
    <Ask title={titleOf(node, approves)} verb={verb} danger={!approves} line={() => `ekiden route ${verb.toLowerCase()}-edge ${word(node)}`} run={send}>
      <p>
        {approves
          ? "The node's gateway receives the certificates and private keys of all routes. Approve only a node that you trust."
          : "The node's gateway deletes its certificates and stops serving HTTPS. If you no longer trust the node, also renew the certificates."}
      </p>
    </Ask>
  ));
}

const titleOf = (node: string, approves: boolean): string => (approves ? `Approve ${node} as an edge` : `Revoke approval of ${node}`);
