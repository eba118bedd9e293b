// The notices that report the progress and the result of the user's actions.
import { useEffect, useState } from "preact/hooks";
import { Icon } from "../kit/icon.tsx";
import { withUnits } from "../lib/format.ts";
import { lifetimeMs, outcomeOf } from "../lib/notices.ts";
import { usePolled } from "../lib/poll.ts";
import { type Deed, Message, deeds, dismiss, outcome } from "../parts/actions.tsx";
import { href } from "./router.ts";

export const Notices = () => (
  <section class="deeds" aria-label="Recent actions" aria-live="polite">
    {deeds.value.map((it) => <Notice key={it.key} deed={it} />)}
  </section>
);

function Notice({ deed }: { deed: Deed }) {
  const deployment = outcome(deed);
  const [result, setResult] = useState(deed.result);
  const followed = usePolled("", async () => result ?? deed.follow?.(), deed.follow !== undefined && !result);
  useEffect(() => {
    if (followed.value && followed.value.tone !== "info") setResult(followed.value);
    else if (followed.error?.status === 404) setResult(outcomeOf("cancelled"));
  }, [followed.value, followed.error]);
  const shown = result ?? outcomeOf(deployment?.status);
  const isPending = shown.tone === "info";
  const [isHidden, setHidden] = useState(false);
  const [isHeld, setHeld] = useState(false);
  useEffect(() => {
    if (isHeld) return undefined;
    let timer: number | undefined;
    // The time counts only while the user can see the page.
    const restart = (): void => {
      clearTimeout(timer);
      if (!document.hidden) timer = setTimeout(() => (isPending ? setHidden(true) : dismiss(deed.key)), lifetimeMs(shown));
    };
    restart();
    document.addEventListener("visibilitychange", restart);
    return () => {
      clearTimeout(timer);
      document.removeEventListener("visibilitychange", restart);
    };
  }, [shown.tone, isHeld]);
  if (isPending && isHidden) return null;
  const [hold, release] = [() => setHeld(true), () => setHeld(false)];
  return (
    <div class={`deed ${shown.tone}`} onPointerMove={hold} onPointerLeave={release} onFocusIn={hold} onFocusOut={release}>
      <Icon name={shown.tone} />
      <p>
        {deed.deployment ? <a href={href(`/deployment/${deed.deployment}`)}>{deed.what}</a> : deed.what}: <Message text={shown.word} />
        {isPending && deployment?.waiting[0] && <span class="hint">{withUnits(deployment.waiting[0])}</span>}
      </p>
      <button type="button" class="small square quiet" aria-label={`Dismiss: ${deed.what}`} onClick={() => dismiss(deed.key)}><Icon name="close" /></button>
    </div>
  );
}
