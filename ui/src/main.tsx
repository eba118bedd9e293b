// The web UI begins here.
import { render } from "preact";
import { follow } from "./api/live.ts";
import { followProblems } from "./api/problems.ts";
import { keep } from "./api/store.ts";
import { guardDrafts } from "./lib/drafts.ts";
import { tick } from "./lib/format.ts";
import { start } from "./shell/router.ts";
import { meet } from "./shell/login.tsx";
import { Shell } from "./shell/shell.tsx";
import "./tokens.css";
import "./ui.css";

start();
tick();
guardDrafts();
keep();
follow();
followProblems();
void meet();
const root = document.getElementById("root");
if (root) render(<Shell />, root);
