// Runs in the browser's network namespace. Forwards connections from PORT to SOCKET until stdin closes.
import { connect, createServer } from "node:net";
import { pass } from "./pass.mjs";

createServer((from) => pass(from, connect(process.env.SOCKET))).listen(Number(process.env.PORT), "127.0.0.1");
process.stdin.resume().on("end", () => process.exit());
