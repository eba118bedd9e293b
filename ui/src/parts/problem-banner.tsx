// One line about the whole problem list, for pages that show only a part of the cluster.
import { problemResponse, problems } from "../api/problems.ts";
import { Icon } from "../kit/icon.tsx";
import { count } from "../lib/format.ts";
import { href } from "../shell/router.ts";

export function ProblemBanner() {
  const { attention, notChecked } = problems.value.whole;
  const sentences = [
    problemResponse.value.error && "Cannot check for problems.",
    attention.length > 0 && `${count(attention.length, "problem needs", "problems need")} attention.`,
    notChecked.length > 0 && `${count(notChecked.length, "check")} could not run.`,
  ].filter(Boolean);
  if (sentences.length === 0) return null;
  return <div class="notice"><Icon name="warn" /><p>{sentences.join(" ")} <a href={href("/problems")}>Show the causes</a></p></div>;
}
