// Shows what is missing after a failure, with the command that gets it back.
import { useResource } from "../../api/resource.ts";
import type { RecoveryList, RecoveryStep } from "../../api/types.ts";
import { Message } from "../../parts/actions.tsx";
import { Card, Cli } from "../../parts/parts.tsx";

/** The recovery steps for the apps at or under `path`. */
export function useRecovery(path: string) {
  const { value, error } = useResource<RecoveryList>(`/v3/recovery?${new URLSearchParams({ app: path })}`);
  return { steps: value?.steps ?? [], error };
}

const sentence = (text: string): string => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;

export const RecoveryAdvice = ({ step }: { step: RecoveryStep }) => (
  <>
    <p><Message text={`${sentence(step.message)} ${sentence(step.advice)}`} /></p>
    {step.command && <Cli line={step.command} />}
  </>
);

export function AppRecovery({ id }: { id: string }) {
  const { steps } = useRecovery(id);
  if (steps.length === 0) return null;
  return <Card title="Recovery needed" tone="evidence">{steps.map((step) => <RecoveryAdvice key={step.advice} step={step} />)}</Card>;
}
