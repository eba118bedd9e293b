// Splits a command line into arguments with the quoting rules of a POSIX shell. Nothing is expanded.

/** One piece of an argument: double-quoted text, single-quoted text, an escaped character or bare text. */
const PIECE = /"((?:[^"\\]|\\.)*)"|'([^']*)'|\\(\r\n|.)|([^ \t\r\n"'\\]+)/sy;

/** Returns the arguments in `text`. Throws on an unclosed quote or a trailing backslash. */
export function splitArguments(text: string): string[] {
  const found: string[] = [];
  let current: string | undefined;
  for (let at = 0; at < text.length;) {
    if (" \t\r\n".includes(text[at]!)) {
      if (current !== undefined) found.push(current);
      current = undefined;
      at++;
      continue;
    }
    PIECE.lastIndex = at;
    const match = PIECE.exec(text);
    if (!match) throw new Error(text[at] === "\\" ? "The command ends with a backslash." : `A ${text[at]} quote is not closed.`);
    const [whole, double, single, escaped, bare] = match;
    at += whole.length;
    // A backslash before a line break continues the line.
    if (escaped?.endsWith("\n")) continue;
    current = (current ?? "") + (double?.replace(/\\(?:\n|([$`"\\]))/g, "$1") ?? single ?? escaped ?? bare);
  }
  return current === undefined ? found : [...found, current];
}
