// Reads the Markdown of a runbook.
import { type Piece, pieces } from "./notes.ts";

/** Splits it into headings, lists, lines and code blocks. The server has no other docs, so a link becomes its file's name. */
export const runbookPieces = (markdown: string): (Piece | { code: string })[] =>
  markdown.split(/^ *```.*$/m).flatMap<Piece | { code: string }>((part, at) => (at % 2 ? { code: part.trim() } : pieces(withoutLinks(part))));

const withoutLinks = (text: string): string =>
  text.replace(/\[([^\]]+)\]\(([^)#]*)[^)]*\)/g, (_, label: string, file: string) => (file.includes("/") ? `${label} (\`${file.replace("../", "docs/")}\`)` : label));
